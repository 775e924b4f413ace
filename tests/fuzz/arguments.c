/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the extraction of arguments. The input is a MessagePack value. It must have the same
 * arguments as a plain payload and as the "$arguments" that an adapter has pushed. Its redacted
 * copies must be valid, and an unchanged edit must restore it.
 */
#include "payload/arguments.h"

#include "core/metrics/summary_arguments.h"
#include "fuzz.h"
#include "payload/php_value.h"
#include "payload/quotes.h"
#include "payload/redact.h"
#include "payload/restore.h"

static const jobq__header plain = {.format = JOBQ_FORMAT_MSGPACK};

static jobq_slice contents_of(const jobq__buf *buf)
{
    return (jobq_slice){buf->p, buf->n};
}

static bool is_valid(jobq_slice body)
{
    return jobq_payload_check(JOBQ_FORMAT_MSGPACK, body.p, body.n) == 0;
}

/* Returns the arguments that a listing shows as JSON, or NULL if they are invalid. */
static char *show(jobq_slice body)
{
    jobq__buf map = {0};
    char *json = NULL;
    size_t n;

    jobq__arguments_encode(&plain, body, &map);
    (void)jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, map.p, map.n, &json, &n);
    jobq__buf_free(&map);
    return json;
}

static bool matches(jobq_slice body)
{
    bool is_match;

    require(jobq__arguments_match(&plain, body, (jobq_slice){"a.b=1", 5}, &is_match) == 0);
    return is_match;
}

static void check_redaction(jobq_slice body)
{
    const jobq__header header = {.format = JOBQ_FORMAT_MSGPACK, .sensitive = {"a.b,c", 5}};
    jobq__buf redacted = {0}, shown = {0}, restored = {0}, summary = {0};
    jobq__arena arena = {0};
    const jobq__hidden_texts hidden = jobq__hidden_texts_of(&header, body, &arena);
    int format = JOBQ_FORMAT_MSGPACK;
    const jobq_slice unquoted = jobq__value_hide_quotes(&hidden, body, &format);

    jobq__payload_redact(&header, body, /* hides_credentials */ true, &redacted);
    jobq__value_redact(header.sensitive.p, "a", body, &shown);
    require(jobq__summary_arguments(&header, body, &summary).n <= 2048);
    if (is_valid(body)) {
        require(is_valid(contents_of(&redacted)) && is_valid(unquoted));
        require(jobq__value_restore(header.sensitive.p, "a", body, contents_of(&shown), &restored));
        require(jobq__text_is(body, restored.p, restored.n));
    }
    jobq__buf_free(&redacted);
    jobq__buf_free(&shown);
    jobq__buf_free(&restored);
    jobq__buf_free(&summary);
    jobq__arena_free(&arena);
}

/* An envelope's strings can be anything that begins like a serialized value. */
static void check_php_value(jobq_slice text)
{
    jobq__buf converted = {0};

    (void)jobq__php_value_to_msgpack(text, &converted);
    jobq__buf_free(&converted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const jobq_slice value = {data, size};
    jobq__buf pushed = {0}, normalized = {0};
    jobq_slice stored;
    char *of_value, *of_stored;

    jobq__buf_adds(&pushed, "\x82\xaa$arguments");
    jobq__buf_add(&pushed, data, size);
    jobq__buf_adds(&pushed, "\xa1x\xa1y");
    stored = contents_of(&pushed);
    if (jobq__arguments_normalize(stored, &normalized))
        stored = contents_of(&normalized);
    of_value = show(value);
    of_stored = show(stored);
    check_redaction(value);
    check_redaction(stored);
    check_php_value(value);

    if (is_valid(value) && is_valid(contents_of(&pushed)) &&
        !jobq__payload_has_envelope(&plain, value)) {
        require(is_valid(stored));
        require(matches(value) == matches(stored));
        require(!of_value || (of_stored && strcmp(of_value, of_stored) == 0));
    }
    jobq_text_free(of_value);
    jobq_text_free(of_stored);
    jobq__buf_free(&pushed);
    jobq__buf_free(&normalized);
    return 0;
}
