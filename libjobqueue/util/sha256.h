/* SPDX-License-Identifier: MIT
 *
 * SHA-256, for fingerprints and keys.
 */
#ifndef JOBQ_UTIL_SHA256_H
#define JOBQ_UTIL_SHA256_H

#include <jobqueue/statement.h>

enum { JOBQ__SHA256_SIZE = 32 };

/* Hashes the concatenation of the parts. */
void jobq__sha256(const jobq_slice *parts, size_t count, unsigned char out[JOBQ__SHA256_SIZE]);

#endif
