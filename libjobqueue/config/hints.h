/* SPDX-License-Identifier: MIT
 *
 * Hints for names that users try as options, and that no spelling suggestion would correct.
 */
#ifndef JOBQ_CONFIG_HINTS_H
#define JOBQ_CONFIG_HINTS_H

#include <jobqueue/conf.h>
#include <stdbool.h>

enum { JOBQ__OPTION_HINT_SIZE = 160 };

/* Writes what to use instead of `name`, in the naming style of `conf`. Returns false if there is no
 * hint for it. */
bool jobq__conf_hint(const jobq_conf *conf, const char *name, char out[JOBQ__OPTION_HINT_SIZE]);

#endif
