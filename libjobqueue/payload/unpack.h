/* SPDX-License-Identifier: MIT
 *
 * Parses one MessagePack token with msgpack-c. Only reader.c includes this file.
 *
 * msgpack_unpack() builds a tree, allocates whatever length the input declares, and stops at depth
 * 32. We use the template behind it instead, which has a callback for each type. The callbacks for
 * lists and maps stop the parser, so it never nests or allocates.
 */
#ifndef JOBQ_PAYLOAD_UNPACK_H
#define JOBQ_PAYLOAD_UNPACK_H

#define MSGPACK_EMBED_STACK_SIZE 1
#include <msgpack.h>
#include <msgpack/timestamp.h>
#include <msgpack/unpack_define.h>

#include "payload/json_text.h"

/* The parser stops at a callback's negative result, and returns it. It uses -1 and -2 itself. */
enum {
    UNPACK_OK = 1,
    UNPACK_INCOMPLETE = -10,
    UNPACK_UNKNOWN_EXTENSION = -11,
    UNPACK_INVALID_TIME = -12,
    UNPACK_AT_CONTAINER = -13
};

enum { EXT_TIMESTAMP = -1 };

static inline int put_nil(jobq_token *token)
{
    token->kind = JOBQ_NIL;
    return 0;
}

static inline int put_bool(jobq_token *token, bool value)
{
    token->kind = JOBQ_BOOL;
    token->as.boolean = value;
    return 0;
}

static inline int put_int(jobq_token *token, int64_t value)
{
    token->kind = JOBQ_INT;
    token->as.integer = value;
    return 0;
}

static inline int put_uint(jobq_token *token, uint64_t value)
{
    token->kind = value > INT64_MAX ? JOBQ_UINT : JOBQ_INT;
    token->as.unsigned_integer = value;
    return 0;
}

static inline int put_double(jobq_token *token, double value)
{
    token->kind = JOBQ_DOUBLE;
    token->as.number = value;
    return 0;
}

static inline int put_text(jobq_token *token, jobq_kind kind, const char *input, const char *p,
                           size_t n)
{
    token->kind = kind;
    token->as.text.p = n > 0 ? p : input; /* `p` may be NULL for an empty string */
    token->as.text.n = n;
    return 0;
}

static inline int put_container(jobq_token *token, jobq_kind kind, size_t count)
{
    token->kind = kind;
    token->as.count = count;
    return UNPACK_AT_CONTAINER;
}

/* `p` and `n` include the extension's type byte. */
static int put_extension(jobq_token *token, const char *p, size_t n)
{
    msgpack_object object = {.type = MSGPACK_OBJECT_EXT};
    msgpack_timestamp time;

    if (n == 0) /* the type byte made a declared length of 2^32 - 1 wrap around */
        return UNPACK_INCOMPLETE;
    *token = (jobq_token){.kind = JOBQ_TIME, .as.time = {0}};
    if (*p == JOBQ__EXT_ZONED_TIME)
        return jobq__rfc3339_parse(p + 1, n - 1, &token->as.time) ? 0 : UNPACK_INVALID_TIME;
    if ((int8_t)*p != EXT_TIMESTAMP)
        return UNPACK_UNKNOWN_EXTENSION;
    object.via.ext = (msgpack_object_ext){EXT_TIMESTAMP, (uint32_t)(n - 1), p + 1};
    if (!msgpack_object_to_timestamp(&object, &time) || time.tv_nsec > 999999999)
        return UNPACK_INVALID_TIME;
    token->as.time.seconds = time.tv_sec;
    token->as.time.nanoseconds = time.tv_nsec;
    return 0;
}

/* The template's "user data" is the token. Each callback must also produce an "object", which is
 * that token again. */
#define on_root(user) NULL
#define on_nil(user, object) put_nil(*(object) = *(user))
#define on_true(user, object) put_bool(*(object) = *(user), true)
#define on_false(user, object) put_bool(*(object) = *(user), false)
#define on_int8(user, value, object) put_int(*(object) = *(user), value)
#define on_int16(user, value, object) put_int(*(object) = *(user), value)
#define on_int32(user, value, object) put_int(*(object) = *(user), value)
#define on_int64(user, value, object) put_int(*(object) = *(user), value)
#define on_uint8(user, value, object) put_uint(*(object) = *(user), value)
#define on_uint16(user, value, object) put_uint(*(object) = *(user), value)
#define on_uint32(user, value, object) put_uint(*(object) = *(user), value)
#define on_uint64(user, value, object) put_uint(*(object) = *(user), value)
#define on_float(user, value, object) put_double(*(object) = *(user), value)
#define on_double(user, value, object) put_double(*(object) = *(user), value)
#define on_str(user, input, p, n, object) put_text(*(object) = *(user), JOBQ_STR, input, p, n)
#define on_bin(user, input, p, n, object) put_text(*(object) = *(user), JOBQ_BYTES, input, p, n)
#define on_ext(user, input, p, n, object) put_extension(*(object) = *(user), p, n)
#define on_array(user, count, object) put_container(*(user), JOBQ_LIST, count)
#define on_map(user, count, object) put_container(*(user), JOBQ_MAP, count)
#define on_array_item(user, list, value) 0
#define on_map_item(user, map, key, value) 0

/* Inlining lets the compiler drop the parser's code for nesting and resuming. */
#define UNPACK_INLINE static inline __attribute__((always_inline, unused))

#define msgpack_unpack_struct(name) struct unpack##name
#define msgpack_unpack_func(type, name) UNPACK_INLINE type unpack##name
#define msgpack_unpack_callback(name) on##name
#define msgpack_unpack_object jobq_token *
#define msgpack_unpack_user jobq_token *
#include <msgpack/unpack_template.h>

/* Parses the token at offset *at, and advances the offset. Returns UNPACK_OK or an error. */
UNPACK_INLINE int unpack_token(const char *p, size_t n, size_t *at, jobq_token *token)
{
    struct unpack_context context = {.user = token};
    int rc;

    if (*at >= n)
        return UNPACK_INCOMPLETE;
    unpack_init(&context);
    rc = unpack_execute(&context, p, n, at);
    if (rc == UNPACK_AT_CONTAINER) {
        ++*at; /* the parser has stopped on the last byte of the length */
        return UNPACK_OK;
    }
    return rc == 0 ? UNPACK_INCOMPLETE : rc;
}

#endif
