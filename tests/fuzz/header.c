/* SPDX-License-Identifier: MIT
 *
 * Fuzzes job header parsing. An accepted header must survive a round trip unchanged.
 */
#include "payload/header.h"

#include <stdlib.h>
#include <string.h>

#include "fuzz.h"

static int same_slice(jobq_slice a, jobq_slice b)
{
    return a.n == b.n && (a.n == 0 || !memcmp(a.p, b.p, a.n));
}

static void compare(const jobq__header *a, const jobq__header *b)
{
#define SAME(key, option, member) \
    require(a->has_##option == b->has_##option && a->member == b->member);
    JOBQ__HEADER_INTEGERS(SAME)
#define SAME_STRING(key, option) require(same_slice(a->option, b->option));
    JOBQ__HEADER_STRINGS(SAME_STRING)
    require(a->format == b->format);
    require(a->has_backoff == b->has_backoff && a->backoff_exponential == b->backoff_exponential);
    require(a->has_retry_until == b->has_retry_until &&
            a->retry_until_relative == b->retry_until_relative);
    require(a->has_expires == b->has_expires && a->expires_relative == b->expires_relative);
    require(a->drop_expired == b->drop_expired && a->backoff_count == b->backoff_count);
    require(a->retry_until_ms == b->retry_until_ms && a->expires_ms == b->expires_ms);
    for (int i = 0; i < (a->backoff_exponential ? 2 : a->backoff_count); i++)
        require(a->backoff_ms[i] == b->backoff_ms[i] && a->backoff_ms[i] >= 0);
    require(a->context_count == b->context_count);
    for (size_t i = 0; i < a->context_count; i++)
        require(same_slice(a->context[i].key, b->context[i].key) &&
                same_slice(a->context[i].value, b->context[i].value));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq_slice bytes = {data, size};
    jobq__arena arena = {0};
    jobq__buf out = {0};
    jobq__header first = {.format = 7}, second;
    int rc = jobq__header_read(bytes, &arena, &first);

    require(rc == 0 || rc == JOBQ_EPAYLOAD || rc == JOBQ_EUNSUPPORTED);
    if (rc == 0) {
        require(jobq__header_write(&out, &first) == 0);
        bytes = (jobq_slice){out.p, out.n};
        require(jobq__header_read(bytes, &arena, &second) == 0);
        compare(&first, &second);
    } else {
        require(jobq_error_code(jobq_error_last()) == rc);
    }
    jobq__buf_free(&out);
    jobq__arena_free(&arena);
    return 0;
}
