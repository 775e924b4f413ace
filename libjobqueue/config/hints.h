/* SPDX-License-Identifier: MIT
 *
 * Hints for names that users try as options, and that no spelling suggestion would correct.
 */
#ifndef JOBQ_CONFIG_HINTS_H
#define JOBQ_CONFIG_HINTS_H

/* The hint is `text`, followed by `option` in the user's naming style. */
typedef struct {
    const char *name, *text, *option;
} jobq__option_hint;

/* Returns NULL if there is no hint for this name. */
const jobq__option_hint *jobq__option_hint_find(const char *name);

#endif
