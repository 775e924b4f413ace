/* SPDX-License-Identifier: MIT
 *
 * Turns the text that an operator has typed into the new MessagePack value of a job's argument.
 *
 * With NAME=VALUE, the argument keeps its type: "42" becomes a string if the old value was a
 * string, and an integer if it was an integer. With NAME:=JSON, the JSON decides the type.
 */
#include "payload/edit_value.h"

#include <string.h>

#include "payload/json_text.h"
#include "payload/value.h"
#include "util/error.h"
#include "util/str.h"

/* Parses `text` as a value of this kind and writes it. Returns false if it is not such a value.
 * JOBQ_NIL has no type to keep, so it accepts any JSON, and other text as a string. */
static bool write_as_kind(jobq_writer *writer, jobq_kind kind, const char *text)
{
    const size_t n = strlen(text);
    const bool is_json = jobq_payload_check(JOBQ_FORMAT_JSON, text, n) == 0;
    jobq_timestamp time;
    double number;
    bool looks_like_kind = true;

    if (kind == JOBQ_STR || (kind == JOBQ_NIL && !is_json))
        return jobq_writer_str(writer, text, n) == 0;
    switch (kind) {
    case JOBQ_BYTES:
        return jobq_writer_bytes(writer, text, n) == 0;
    case JOBQ_TIME:
        return jobq__rfc3339_parse(text, n, &time) && jobq_writer_time(writer, &time) == 0;
    case JOBQ_DOUBLE:
        return jobq__str_double(text, n, &number) && jobq_writer_double(writer, number) == 0;
    case JOBQ_BOOL:
        looks_like_kind = text[0] == 't' || text[0] == 'f';
        break;
    case JOBQ_LIST:
    case JOBQ_MAP: /* either is accepted, because PHP's empty array can stand for both */
        looks_like_kind = text[0] == '[' || text[0] == '{';
        break;
    default: /* nil or an integer */
        looks_like_kind = kind == JOBQ_NIL || strspn(text, "-0123456789") == n;
    }

    /* The remaining kinds are parsed as JSON, which by itself would accept any type. */
    return looks_like_kind && jobq_payload_from_json(writer, text, n) == 0;
}

/* Writes `text` with the type of the entry's current value. A wrapper that notes a Python type,
 * such as {"$py:uuid": ...}, is kept. */
static int write_with_same_type(jobq_writer *writer, const jobq__entry *entry, const char *text)
{
    static const char *const kinds[] = {
        [JOBQ_NIL] = "UTF-8",         [JOBQ_BOOL] = "true or false",
        [JOBQ_INT] = "an integer",    [JOBQ_UINT] = "an integer",
        [JOBQ_DOUBLE] = "a number",   [JOBQ_STR] = "UTF-8",
        [JOBQ_BYTES] = "bytes",       [JOBQ_LIST] = "a JSON array",
        [JOBQ_MAP] = "a JSON object", [JOBQ_TIME] = "a time such as 2026-11-30T10:00:00Z"};
    jobq_slice rest = entry->value;
    jobq_token old = {0}, tag;

    jobq__msgpack_take(&rest, &old);
    if (old.kind == JOBQ_MAP && old.as.count == 1 && jobq__msgpack_take(&rest, &tag) &&
        jobq__is_python_tag(&tag)) {
        jobq_writer_map(writer, 1);
        jobq_writer_str(writer, tag.as.text.p, tag.as.text.n);
        jobq__msgpack_take(&rest, &old);
    }
    if (write_as_kind(writer, old.kind, text))
        return 0;
    return jobq__error_set(JOBQ_EINVAL,
                           "\"%s\" must be %s, got \"%.128s\"; use %s:=JSON to change its type",
                           entry->name, kinds[old.kind], text, entry->name);
}

int jobq__edit_check_json(const char *name, const char *json, size_t n)
{
    struct jobq_error cause;
    const int rc = jobq_payload_check(JOBQ_FORMAT_JSON, json, n);

    if (rc != JOBQ_EPAYLOAD)
        return rc;
    jobq__error_save(&cause);
    return jobq__error_set(JOBQ_EINVAL, "\"%s\" must be JSON: %s", name, cause.message);
}

static int write_json(jobq_writer *writer, const char *name, const char *json)
{
    const int rc = jobq__edit_check_json(name, json, strlen(json));

    return rc < 0 ? rc : jobq_payload_from_json(writer, json, strlen(json));
}

int jobq__edit_set_value(jobq__arena *arena, jobq__entry *entry, const char *text, bool is_json)
{
    jobq_writer *writer = jobq_writer_new(SIZE_MAX);
    jobq_slice value = {0};
    int rc;

    if (!writer)
        return jobq__error_nomem();
    if (is_json)
        rc = write_json(writer, entry->name, text);
    else
        rc = write_with_same_type(writer, entry, text);
    if (rc >= 0)
        rc = jobq_writer_finish(writer, &value.p, &value.n);
    if (rc == 0) {
        entry->new_value = jobq__arena_slice(arena, value.p, value.n);
        if (!entry->new_value.p)
            rc = jobq__error_nomem();
    }
    jobq_writer_free(writer);
    return rc;
}
