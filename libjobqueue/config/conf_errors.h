/* SPDX-License-Identifier: MIT
 *
 * The errors for an option that cannot be set. Each function sets the thread's error and returns
 * its code.
 */
#ifndef JOBQ_CONFIG_CONF_ERRORS_H
#define JOBQ_CONFIG_CONF_ERRORS_H

#include "config/conf_table.h"

/* `name` is the name as it was given, and `snake` is its snake_case form. */
int jobq__conf_fail_unknown_option(jobq_conf *conf, const char *name, const char *snake);
int jobq__conf_fail_wrong_scope(const jobq_conf *conf, const jobq__option *option);
int jobq__conf_fail_invalid_value(const jobq_conf *conf, const jobq__option *option, const char *p,
                                  size_t n);

#endif
