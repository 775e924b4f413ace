/* SPDX-License-Identifier: MIT
 *
 * Padded base64 (RFC 4648 section 4).
 */
#ifndef JOBQ_UTIL_BASE64_H
#define JOBQ_UTIL_BASE64_H

#include "util/buf.h"

/* Returns the length of the encoding of `n` bytes. */
static inline size_t jobq__base64_length(size_t n)
{
    return (n + 2) / 3 * 4;
}

/* Writes jobq__base64_length(n) characters and a NUL. That length must fit in an int. */
void jobq__base64_encode(char *out, const void *p, size_t n);
void jobq__base64_add(jobq__buf *out, const void *p, size_t n);
/* Returns false if the text is invalid. The result has *n_out bytes, at most `n`. `out` may be the
 * same buffer as `p`. */
bool jobq__base64_decode(char *out, const char *p, size_t n, size_t *n_out);

#endif
