/* SPDX-License-Identifier: MIT
 *
 * Finds, names, formats and cuts the arguments of every job, whatever has pushed it:
 *
 *     payload                              arguments
 *     {"to": {"zip": 1}, "order": 42}      {"order": 42, "to.zip": 1}
 *     ["a", 7]                             {"0": "a", "1": 7}
 *     {"id": {"$py:uuid": "9f..."}}        {"id": "9f..."}
 *     {"$arguments": {"order": 42}, ...}   {"order": 42}
 *
 * A worker does this for every job that it completes, so values are copied in their encoded form.
 */
#include "payload/arguments.h"

#include <string.h>

#include "payload/entries.h"
#include "payload/json_text.h"
#include "payload/packer.h"

#define ELLIPSIS "\xe2\x80\xa6"

/* ---- finding the arguments ------------------------------------------------------------------- */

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

static bool next_visible_entry(jobq__entry_iterator *entries)
{
    while (jobq__entries_next(entries)) {
        if (entries->value.token.kind == JOBQ_MAP)
            jobq__value_unwrap_python_tag(&entries->value);
        if (entries->name.n <= JOBQ__ARGUMENT_MAX_BYTES &&
            !jobq__entries_is_sensitive(entries, entries->name))
            return true;
    }
    return false;
}

/* Visits the arguments in a map as "PREFIX.KEY". Returns false if `visit` did. */
static bool visit_nested(jobq_slice prefix, jobq_slice map, jobq__argument_visitor visit,
                         void *context)
{
    char name[JOBQ__ARGUMENT_MAX_BYTES + 1];
    jobq__entry_iterator entries = {0};

    memcpy(name, prefix.p, prefix.n);
    name[prefix.n] = '.';
    jobq__entries_begin(&entries, map);
    while (next_visible_entry(&entries)) {
        const jobq_token key = {.kind = JOBQ_STR, .as.text = {entries.name.p, entries.name.n}};
        const size_t n = prefix.n + 1 + entries.name.n;

        if (n > JOBQ__ARGUMENT_MAX_BYTES || jobq__is_python_tag(&key) ||
            !is_argument(&entries.value))
            continue;
        memcpy(name + prefix.n + 1, entries.name.p, entries.name.n);
        if (!visit(context, &(jobq__argument){{name, n}, &entries.value, .is_nested = true}))
            return false;
    }
    return true;
}

/* Nested arguments come last, so that one large map cannot displace the others from a listing. */
static void visit_entries(const jobq__entry_iterator *start, jobq__argument_visitor visit,
                          void *context)
{
    jobq__entry_iterator entries = *start;
    bool has_maps = false;

    while (next_visible_entry(&entries)) {
        has_maps |= entries.value.token.kind == JOBQ_MAP;
        if (is_argument(&entries.value) &&
            !visit(context, &(jobq__argument){entries.name, &entries.value, .is_nested = false}))
            return;
    }
    for (entries = *start; has_maps && next_visible_entry(&entries);)
        if (entries.value.token.kind == JOBQ_MAP &&
            !visit_nested(entries.name, entries.value.encoded, visit, context))
            return;
}

int jobq__arguments_visit(const jobq__header *header, jobq_slice body, jobq__argument_visitor visit,
                          void *context)
{
    jobq__entry_iterator entries;

    jobq__entries_open(&entries, header, body);
    jobq__entries_enter_adapter_arguments(&entries);
    visit_entries(&entries, visit, context);
    jobq__entries_close(&entries);
    return entries.is_out_of_memory ? JOBQ_ENOMEM : 0;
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

/* ---- copying them into a map ----------------------------------------------------------------- */

/* A long string is cut at the first character boundary from JOBQ__ARGUMENT_MAX_BYTES on. With its
 * ellipsis, it is then longer than any selector, and cannot match by accident. */
static void add_string(jobq__buf *out, const char *p, size_t n)
{
    char cut[JOBQ__ARGUMENT_MAX_BYTES + 3 + sizeof(ELLIPSIS)];
    size_t kept = JOBQ__ARGUMENT_MAX_BYTES;

    while (kept < n && kept < sizeof(cut) - sizeof(ELLIPSIS) && (p[kept] & 0xc0) == 0x80)
        kept++; /* past one of up to three continuation bytes */
    if (n <= kept) {
        jobq__pack_string(out, p, n);
        return;
    }
    memcpy(cut, p, kept);
    memcpy(cut + kept, ELLIPSIS, sizeof(ELLIPSIS));
    jobq__pack_string(out, cut, kept + strlen(ELLIPSIS));
}

void jobq__argument_format_time(jobq__buf *out, const jobq_timestamp *time)
{
    const jobq_timestamp utc = {.seconds = time->seconds, .nanoseconds = time->nanoseconds};

    jobq__rfc3339_add(out, &utc);
}

/* A time becomes a string, which every language can decode whatever its year. */
static void add_time(jobq__buf *out, const jobq_timestamp *time)
{
    jobq__buf text = {0};

    jobq__argument_format_time(&text, time);
    if (text.failed)
        out->failed = true;
    else
        jobq__pack_string(out, text.p, text.n);
    jobq__buf_free(&text);
}

static void add_scalar(jobq__buf *out, const jobq__value *v)
{
    if (v->token.kind == JOBQ_STR)
        add_string(out, v->token.as.text.p, v->token.as.text.n);
    else if (v->token.kind == JOBQ_TIME)
        add_time(out, &v->token.as.time);
    else
        jobq__buf_add(out, v->encoded.p, v->encoded.n);
}

static void add_list(jobq__buf *out, const jobq__value *list, size_t max_count)
{
    const bool is_cut = list->token.as.count > max_count;
    msgpack_packer packer = jobq__packer(out);
    jobq_slice elements = jobq__value_contents(list);
    jobq__value element;

    msgpack_pack_array(&packer, is_cut ? max_count + 1 : list->token.as.count);
    for (size_t i = 0; i < max_count && jobq__value_take_unwrapped(&elements, &element); i++)
        add_scalar(out, &element);
    if (is_cut)
        jobq__pack_string(out, ELLIPSIS, strlen(ELLIPSIS));
}

typedef struct {
    jobq__map_builder map;
    size_t max_count;
    bool omits_top_level;
} argument_copy;

static bool add_argument(void *context, const jobq__argument *argument)
{
    argument_copy *copy = context;

    if (copy->map.count == copy->max_count) {
        copy->omits_top_level = !argument->is_nested;
        return false;
    }
    jobq__map_add_key(&copy->map, argument->name.p, argument->name.n);
    if (argument->value->token.kind == JOBQ_LIST)
        add_list(&copy->map.pairs, argument->value, copy->max_count);
    else
        add_scalar(&copy->map.pairs, argument->value);
    return true;
}

static inline bool is_copied_unchanged(const jobq_token *token)
{
    if (token->kind == JOBQ_STR && token->as.text.n > JOBQ__ARGUMENT_MAX_BYTES)
        return false;
    return token->kind != JOBQ_TIME && is_scalar_argument(token);
}

/* Returns the size of the map at the start of `encoded` if copying its arguments would change
 * nothing, and otherwise 0. That is the common case, and testing is much faster than copying. */
static size_t measure_finished_map(jobq_slice encoded, size_t max_count)
{
    jobq_slice rest = encoded;
    jobq_token map, key, value;

    if (!jobq__msgpack_take(&rest, &map) || map.kind != JOBQ_MAP || map.as.count > max_count)
        return 0;
    for (size_t i = 0; i < map.as.count; i++) {
        if (!jobq__msgpack_take(&rest, &key) || key.kind != JOBQ_STR ||
            key.as.text.n > JOBQ__ARGUMENT_MAX_BYTES)
            return 0;
        if (!jobq__msgpack_take(&rest, &value) || !is_copied_unchanged(&value))
            return 0;
    }
    return encoded.n - rest.n;
}

bool jobq__arguments_encode(const jobq__header *header, jobq_slice body, size_t max_count,
                            jobq__buf *out)
{
    const bool is_plain = header->format == JOBQ_FORMAT_MSGPACK && !header->sensitive.p;
    const size_t finished_size = is_plain ? measure_finished_map(body, max_count) : 0;
    argument_copy copy = {.max_count = max_count};

    if (finished_size > 0) {
        jobq__buf_add(out, body.p, finished_size);
        return true;
    }
    if (jobq__arguments_visit(header, body, add_argument, &copy) < 0)
        out->failed = true;
    jobq__map_finish(&copy.map, out);
    return !copy.omits_top_level;
}

bool jobq__arguments_normalize(jobq_slice body, jobq__buf *out)
{
    jobq__entry_iterator entries = {0};
    argument_copy copy = {.max_count = SIZE_MAX};
    jobq_slice rest = body;
    jobq_token root;
    jobq__value given;
    size_t start;

    if (!jobq__msgpack_take(&rest, &root) || root.kind != JOBQ_MAP ||
        !jobq__take_arguments_key(&rest) || measure_finished_map(rest, SIZE_MAX) > 0)
        return false;
    start = body.n - rest.n;
    if (!jobq__value_take(&rest, &given))
        return false;
    jobq__entries_begin(&entries, given.encoded);
    visit_entries(&entries, add_argument, &copy);

    jobq__buf_reset(out);
    jobq__buf_add(out, body.p, start);
    jobq__map_finish(&copy.map, out);
    /* The names in {"a.b": 1, "a": {"b": 2}} collide, which must not fail the push. */
    if (!out->failed &&
        jobq_payload_check(JOBQ_FORMAT_MSGPACK, out->p + start, out->n - start) == JOBQ_EPAYLOAD)
        return false;
    jobq__buf_add(out, rest.p, rest.n);
    return true;
}
