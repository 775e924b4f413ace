/* SPDX-License-Identifier: MIT
 *
 * Helpers shared by the two passes that read a JSON payload.
 *
 * A reader reports the length of a list or map before its elements, but JSON does not state
 * lengths. The first pass (json_count.c) therefore counts the elements, and the second
 * (json_reader.c) parses the values.
 */
#ifndef JOBQ_PAYLOAD_JSON_READER_H
#define JOBQ_PAYLOAD_JSON_READER_H

#include "payload/reader.h"

static inline int jobq__json_truncated(jobq_reader *r, const char *message)
{
    return jobq__reader_fail(r, JOBQ_PROBLEM_TRUNCATED, r->n, message);
}

static inline int jobq__json_malformed(jobq_reader *r, size_t at, const char *message)
{
    return jobq__reader_fail(r, JOBQ_PROBLEM_MALFORMED, at, message);
}

static inline bool jobq__json_is_space(char c)
{
    return c == ' ' || c == '\n' || c == '\t' || c == '\r';
}

/* Stores the length of each list and object in r->counts, in the order of their opening brackets:
 * [[7, 8, 9], []] gives 2, 3, 0. Also ensures that all brackets match and all strings are
 * closed. */
int jobq__json_count(jobq_reader *r);
/* Returns the offset after the string literal starting at `at`, or 0 if it is unterminated. */
size_t jobq__json_skip_string(const jobq_reader *r, size_t at);

#endif
