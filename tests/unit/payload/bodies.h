/* SPDX-License-Identifier: MIT
 *
 * Helpers for the payload suites: decode hex payloads and format tokens as comparable strings.
 *
 * A body is an encoded payload. Its decoded tokens are written in this notation:
 *
 *     i5, u5   signed, unsigned integer     s1:a, b1:a   string, bytes (length:content)
 *     d3ff0... double (its bits in hex)     t1.000000000 time (seconds.nanoseconds)
 *     [2], {2} list, map with 2 entries     key          the next token is a map key
 */
#ifndef JOBQ_TESTS_BODIES_H
#define JOBQ_TESTS_BODIES_H

#include <jobqueue/payload.h>

#include "util/buf.h"

/* Decodes a hex string and appends the bytes. */
void body_from_hex(jobq__buf *out, const char *hex, size_t n);

/* Appends a body's tokens as a string such as "[2] i1 s1:a ", with doubles as bit patterns. Returns
 * 0 or a negative error code, with the cause in *problem_out. */
int body_tokens(jobq__buf *out, int format, const void *p, size_t n, jobq_problem *problem_out);

/* Appends a token with the matching writer function. */
int body_write(jobq_writer *w, const jobq_token *t);
/* Resets the writer, then decodes a body and encodes it again. */
int body_rewrite(jobq_writer *w, int format, const void *p, size_t n);

/* Loads a file relative to the source root. Fails the test if the file is missing. */
void body_load(jobq__buf *out, const char *path);

#endif
