/* SPDX-License-Identifier: MIT
 *
 * Quotes the values in commands that are printed for a user to copy.
 */
#ifndef JOBQ_UTIL_SHELL_H
#define JOBQ_UTIL_SHELL_H

#include <stddef.h>

/* Fits a name, a selector or a cursor, even if all its characters need an escape. */
enum { JOBQ__SHELL_WORD_SIZE = 4096 };

/* Returns `text` if a shell would take it as one literal word. Otherwise it writes the text to
 * `out` in single quotes, and returns that. A text that does not fit loses its end and its closing
 * quote, so that the command does not run with another value. */
const char *jobq__shell_quote(const char *text, char out[JOBQ__SHELL_WORD_SIZE]);

#endif
