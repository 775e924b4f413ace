/* SPDX-License-Identifier: MIT
 *
 * Extracts a job's arguments from its payload, and encodes them as the small MessagePack map that
 * job listings show (the "argument map"). The arguments are the top-level scalars and lists of
 * scalars, except for encrypted strings (secrets) and the keys in the push option `sensitive`:
 *
 *     payload (the "body")                 argument map
 *     {"order": 42, "address": {...}}      {"order": 42}
 *     ["a", 7]                             {"0": "a", "1": 7}
 *     {"id": {"$py:uuid": "9f..."}}        {"id": "9f..."}    (Python's type tag is "unwrapped")
 *     {"$arguments": {"order": 42}, ...}   {"order": 42}      (the "envelope" of a framework's job)
 *
 * Long strings and lists are cut. A worker builds the map for every job that it completes, so
 * values are copied in their encoded form.
 */
#include "payload/arguments.h"

#include <string.h>

#include "payload/entries.h"
#include "payload/json_text.h"
#include "util/str.h"

#define ELLIPSIS "\xe2\x80\xa6"

enum {
    MSGPACK_FIXMAP = 0x80,
    MSGPACK_FIXSTR = 0xa0,
    MSGPACK_STR8 = 0xd9,
    MSGPACK_ARRAY16 = 0xdc,
    MSGPACK_MAP16 = 0xde
};

static bool is_scalar_argument(const jobq_token *token)
{
    return token->kind != JOBQ_LIST && token->kind != JOBQ_MAP && token->kind != JOBQ_BYTES &&
           !jobq__token_is_secret(token);
}

static bool is_argument(const jobq__value *v)
{
    jobq_slice elements;
    jobq__value element;

    if (v->token.kind != JOBQ_LIST)
        return is_scalar_argument(&v->token);

    elements = jobq__value_contents(v);
    while (jobq__value_take_unwrapped(&elements, &element))
        if (!is_scalar_argument(&element.token))
            return false;
    return true;
}

bool jobq__arguments_next(jobq__entry_iterator *entries)
{
    while (jobq__entries_next(entries)) {
        if (entries->value.token.kind == JOBQ_MAP)
            jobq__value_unwrap_python_tag(&entries->value);
        if (entries->name.n <= JOBQ__ARGUMENT_MAX_BYTES &&
            !jobq__entries_is_sensitive(entries, entries->name) && is_argument(&entries->value))
            return true;
    }
    return false;
}

/* Appends the n bytes and `suffix` as one MessagePack string, which must have fewer than 256
 * bytes. */
static inline void add_string(jobq__buf *out, const char *p, size_t n, const char *suffix)
{
    const size_t length = n + strlen(suffix);
    char *end;

    if (!jobq__buf_reserve(out, 2 + length))
        return;
    end = out->p + out->n;
    end[0] = (char)MSGPACK_STR8;
    end[1] = (char)length;
    memcpy(end + 2, p, n);
    memcpy(end + 2 + n, suffix, length - n);
    out->n += 2 + length;
}

/* Truncates a long string. The result stays longer than JOBQ__ARGUMENT_MAX_BYTES, the most that a
 * filter accepts, so that it cannot match by accident. The cut is one byte past that limit. It may
 * move back by up to 3 bytes to keep a character whole, but the ellipsis adds 3. */
static void add_truncated_string(jobq__buf *out, const char *p, size_t n)
{
    if (n > JOBQ__ARGUMENT_MAX_BYTES)
        add_string(out, p, jobq__utf8_truncate(p, n, JOBQ__ARGUMENT_MAX_BYTES + 1), ELLIPSIS);
    else
        add_string(out, p, n, "");
}

/* A time becomes a string, which every language can decode whatever its year. */
static void add_time(jobq__buf *out, const jobq_timestamp *time)
{
    jobq__buf text = {0};

    jobq__rfc3339_add(&text, time);
    if (text.failed)
        out->failed = true;
    else
        add_truncated_string(out, text.p, text.n);
    jobq__buf_free(&text);
}

static void add_scalar(jobq__buf *out, const jobq__value *v)
{
    if (v->token.kind == JOBQ_STR)
        add_truncated_string(out, v->token.as.text.p, v->token.as.text.n);
    else if (v->token.kind == JOBQ_TIME)
        add_time(out, &v->token.as.time);
    else
        jobq__buf_add(out, v->encoded.p, v->encoded.n);
}

/* Appends the first JOBQ__ARGUMENTS_MAX elements of a list, and an ellipsis if it has more. */
static void add_list(jobq__buf *out, const jobq__value *list)
{
    const bool is_cut = list->token.as.count > JOBQ__ARGUMENTS_MAX;
    const size_t count = is_cut ? JOBQ__ARGUMENTS_MAX : list->token.as.count;
    const size_t length = is_cut ? count + 1 : count;
    const uint8_t start[] = {MSGPACK_ARRAY16, /* high byte */ 0, (uint8_t)length};
    jobq_slice elements = jobq__value_contents(list);
    jobq__value element;

    jobq__buf_add(out, start, sizeof(start));
    for (size_t i = 0; i < count && jobq__value_take_unwrapped(&elements, &element); i++)
        add_scalar(out, &element);
    if (is_cut)
        add_string(out, ELLIPSIS, strlen(ELLIPSIS), "");
}

/* Appends the argument map. Returns false if arguments were left out because there are too many.
 * Running out of memory sets out->failed. */
static bool build_map(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    static const uint8_t start[] = {MSGPACK_MAP16, 0, 0};
    const size_t count_offset = out->n + sizeof(start) - 1; /* the low byte, filled in below */
    size_t count = 0;
    bool is_complete = true;
    jobq__entry_iterator entries;

    jobq__buf_add(out, start, sizeof(start));
    jobq__entries_open(&entries, header, body);
    jobq__entries_enter_adapter_arguments(&entries);
    for (; jobq__arguments_next(&entries); count++) {
        if (count == JOBQ__ARGUMENTS_MAX) {
            is_complete = false;
            break;
        }
        add_string(out, entries.name.p, entries.name.n, "");
        if (entries.value.token.kind == JOBQ_LIST)
            add_list(out, &entries.value);
        else
            add_scalar(out, &entries.value);
    }
    jobq__entries_close(&entries);
    out->failed |= entries.is_out_of_memory;
    if (!out->failed)
        out->p[count_offset] = (char)count;
    return is_complete;
}

/* Returns the encoded size of the number, boolean, nil or string of up to 31 bytes at `p`, or 0 for
 * any other value. Such a string is too short to be a secret. The constants are the format bytes of
 * the MessagePack specification. */
static size_t short_scalar_size(const uint8_t *p)
{
    static const uint8_t sizes_from_0xc0[32] = {
        1, 0, 1, 1,       /* nil, unused, false, true */
        0, 0, 0, 0, 0, 0, /* bin and ext */
        5, 9,             /* float 32 and 64 */
        2, 3, 5, 9,       /* uint 8 to 64 */
        2, 3, 5, 9,       /* int 8 to 64 */
    };

    if (*p <= 0x7f || *p >= 0xe0) /* fixint */
        return 1;
    if (*p >= 0xc0)
        return sizes_from_0xc0[*p - 0xc0];
    return *p >= MSGPACK_FIXSTR ? 1 + (size_t)(*p - MSGPACK_FIXSTR) : 0;
}

/* Whether the body is a small map of short scalars, and can serve as its own argument map. Many
 * are, and this check is much faster than building the map. */
static bool is_map_of_arguments(jobq_slice body)
{
    const uint8_t *p = body.p;
    size_t at = 1;

    /* p[0] is the format byte of the map, and p[1] that of its first key. If that key begins with
     * "$" (p[2]), it may be "$arguments", which needs build_map. */
    if (body.n < 3 || (p[0] & 0xf0) != MSGPACK_FIXMAP || p[2] == JOBQ__ARGUMENTS_KEY[0])
        return false;
    while (at < body.n) {
        size_t value_size;

        if ((p[at] & 0xe0) != MSGPACK_FIXSTR)
            return false;
        at += 1 + (size_t)(p[at] - MSGPACK_FIXSTR); /* skips the key */
        value_size = at < body.n ? short_scalar_size(p + at) : 0;
        if (value_size == 0)
            return false;
        at += value_size;
    }
    return at == body.n;
}

bool jobq__arguments_encode(const jobq__header *header, jobq_slice body, jobq__buf *out)
{
    if (header->format == JOBQ_FORMAT_MSGPACK && !header->sensitive.p &&
        is_map_of_arguments(body)) {
        jobq__buf_add(out, body.p, body.n);
        return true;
    }
    return build_map(header, body, out);
}

int jobq__arguments_each(jobq_slice map, jobq__argument_visitor visit, void *context)
{
    char digits[JOBQ__INTEGER_TEXT_SIZE];
    jobq__entry_iterator entries = {0};
    int rc = 0;

    jobq__entries_begin(&entries, map);
    while (rc == 0 && jobq__arguments_next(&entries)) {
        const jobq_token *token = &entries.value.token;
        jobq_slice text = {0};

        if (token->kind == JOBQ_STR)
            text = (jobq_slice){token->as.text.p, token->as.text.n};
        else if (token->kind == JOBQ_INT || token->kind == JOBQ_UINT)
            text = jobq__token_format_integer(token, digits);
        rc = visit(context, entries.name, text);
    }
    return rc;
}

bool jobq__payload_has_envelope(const jobq__header *header, jobq_slice body)
{
    jobq__entry_iterator entries;
    bool has_envelope;

    jobq__entries_open(&entries, header, body);
    has_envelope = jobq__entries_enter_adapter_arguments(&entries);
    jobq__entries_close(&entries);
    return has_envelope;
}
