/* SPDX-License-Identifier: MIT
 *
 * Reads values from a job's MessagePack payload in place, without copying or validating them.
 *
 * A value is a token with everything nested in it. The functions are inline because a worker uses
 * them for every job that it completes.
 */
#ifndef JOBQ_PAYLOAD_VALUE_H
#define JOBQ_PAYLOAD_VALUE_H

#include <jobqueue/statement.h>

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "payload/reader.h"

enum { JOBQ__INTEGER_TEXT_SIZE = 24 };

typedef struct {
    jobq_token token;   /* the scalar, or the start of the container */
    jobq_slice encoded; /* the whole value */
} jobq__value;

static inline bool jobq__text_is(jobq_slice text, const char *p, size_t n)
{
    return text.n == n && memcmp(text.p, p, n) == 0;
}

static inline bool jobq__token_has_prefix(const jobq_token *token, const char *prefix)
{
    return token->kind == JOBQ_STR && token->as.text.n >= strlen(prefix) &&
           memcmp(token->as.text.p, prefix, strlen(prefix)) == 0;
}

/* The text ends in a NUL. snprintf would take several times as long. */
static inline jobq_slice jobq__token_format_integer(const jobq_token *token,
                                                    char digits[JOBQ__INTEGER_TEXT_SIZE])
{
    const bool is_negative = token->kind == JOBQ_INT && token->as.integer < 0;
    uint64_t rest = is_negative ? 0 - token->as.unsigned_integer : token->as.unsigned_integer;
    char *const end = digits + JOBQ__INTEGER_TEXT_SIZE - 1;
    char *p = end;

    *end = '\0';
    do {
        *--p = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (is_negative)
        *--p = '-';
    return (jobq_slice){p, (size_t)(end - p)};
}

/* Whether the token is an encrypted string, "jq1.KEYID.DATA" (see "Secrets" in
 * doc/reference/payload.md). The shortest one encrypts an empty text. */
static inline bool jobq__token_is_secret(const jobq_token *token)
{
    enum { SHORTEST_CIPHERTEXT = 53 };

    return jobq__token_has_prefix(token, "jq1.") && token->as.text.n >= SHORTEST_CIPHERTEXT;
}

/* Whether a map key notes the Python type of its value, as in {"$py:uuid": "..."}. */
static inline bool jobq__is_python_tag(const jobq_token *key)
{
    return jobq__token_has_prefix(key, "$py:");
}

/* Reads one value with everything nested in it, and advances *input past it. Returns false at the
 * end of the input, or if it is damaged. */
static inline bool jobq__value_take(jobq_slice *input, jobq__value *out)
{
    size_t children;

    out->encoded = *input;
    if (!jobq__msgpack_take(input, &out->token))
        return false;
    children = jobq__token_children(&out->token);
    if (children > 0 && !jobq__msgpack_skip(input, children))
        return false;
    out->encoded.n -= input->n;
    return true;
}

/* Returns the encoded keys and values inside a container. */
static inline jobq_slice jobq__value_contents(const jobq__value *container)
{
    jobq_slice contents = container->encoded;
    jobq_token start;

    jobq__msgpack_take(&contents, &start);
    return contents;
}

/* If the map has the form {"$py:TYPE": X}, replaces it with X. */
static inline void jobq__value_unwrap_python_tag(jobq__value *v)
{
    jobq_slice contents = jobq__value_contents(v);
    jobq_token key;

    if (v->token.as.count == 1 && jobq__msgpack_take(&contents, &key) && jobq__is_python_tag(&key))
        jobq__value_take(&contents, v);
}

/* Like jobq__value_take, but yields X for {"$py:TYPE": X}. */
static inline bool jobq__value_take_unwrapped(jobq_slice *elements, jobq__value *out)
{
    if (!jobq__value_take(elements, out))
        return false;
    if (out->token.kind == JOBQ_MAP)
        jobq__value_unwrap_python_tag(out);
    return true;
}

#endif
