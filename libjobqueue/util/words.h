/* SPDX-License-Identifier: MIT
 *
 * Finds whole words in text, independently of the locale.
 */
#ifndef JOBQ_UTIL_WORDS_H
#define JOBQ_UTIL_WORDS_H

#include <jobqueue/common.h>

/* Whether `words`, which is not empty, occurs in the n bytes without beginning or ending inside a
 * word. A word consists of letters, digits and underscores, and continues across a single character
 * of `joiners`. The case of ASCII letters is ignored. The bytes need not be UTF-8. */
bool jobq__contains_words(const char *p, size_t n, const char *words, const char *joiners);

#endif
