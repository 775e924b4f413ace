/* SPDX-License-Identifier: MIT
 *
 * One walk over the payload serves both purposes: it can write a redacted copy, and it can report
 * the hidden texts.
 */
#include "payload/redact.h"

#include <string.h>

#include "payload/arguments.h"
#include "payload/entries.h"
#include "payload/mask.h"
#include "payload/php_value.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    const char *sensitive;
    bool hides_credentials;
    jobq__buf *out;             /* receives the redacted copy; may be NULL */
    jobq__string_visitor visit; /* NULL if no texts are wanted, or no further ones */
    void *context;

    jobq__buf name; /* of the current value */
    bool has_hidden;
} walk;

/* ---- the walk -------------------------------------------------------------------------------- */

static void copy_bytes(const walk *w, const void *p, size_t n)
{
    if (w->out)
        jobq__buf_add(w->out, p, n);
}

static void report(walk *w, jobq_slice text)
{
    if (w->visit && !w->visit(w->context, text))
        w->visit = NULL;
}

static void report_strings(walk *w, const jobq__value *v, int depth)
{
    const size_t ellipsis_n = strlen(JOBQ__ELLIPSIS);
    jobq_slice contents = jobq__value_contents(v);
    jobq__value child;

    if (v->token.kind == JOBQ_STR || v->token.kind == JOBQ_BYTES) {
        const char *p = v->token.as.text.p;
        const size_t n = v->token.as.text.n;
        /* Of an argument that the push has cut, at least the start is masked. */
        const bool is_cut = n > JOBQ__ARGUMENT_MAX_BYTES &&
                            memcmp(p + n - ellipsis_n, JOBQ__ELLIPSIS, ellipsis_n) == 0;

        report(w, (jobq_slice){p, is_cut ? n - ellipsis_n : n});
    }
    for (size_t i = 0; w->visit && depth < JOBQ_MAX_DEPTH && jobq__value_take(&contents, &child);
         i++)
        if (v->token.kind == JOBQ_LIST || i % 2 == 1)
            report_strings(w, &child, depth + 1);
}

static void hide(walk *w)
{
    w->has_hidden = true;
    if (w->out)
        jobq__pack_mask(w->out);
}

static void walk_value(walk *w, const jobq__value *v, int depth);

/* Walks a value that is named `key` within the current one. */
static void walk_named(walk *w, jobq_slice key, const jobq__value *v, int depth)
{
    const size_t parent_n = w->name.n;

    if (!jobq__is_python_tag(&(jobq_token){.kind = JOBQ_STR, .as.text = {key.p, key.n}})) {
        jobq__buf_add(&w->name, ".", parent_n > 0);
        jobq__buf_add(&w->name, key.p, key.n);
    }
    if (w->name.failed || jobq__is_sensitive(w->sensitive, (jobq_slice){w->name.p, w->name.n})) {
        report_strings(w, v, depth);
        hide(w);
    } else {
        walk_value(w, v, depth);
    }
    w->name.n = parent_n;
}

/* Walks the entries of a map, or of a payload, whose entries have names even if it is a list. */
static void walk_entries(walk *w, jobq_slice encoded, int depth)
{
    jobq__entry_iterator entries = {0};

    jobq__entries_begin(&entries, encoded);
    copy_bytes(w, encoded.p, encoded.n - entries.rest.n);
    for (jobq_slice before = entries.rest; jobq__entries_next(&entries); before = entries.rest) {
        const jobq_slice key = jobq__entries_encoded_key(&entries, before);

        copy_bytes(w, key.p, key.n);
        walk_named(w, entries.name, &entries.value, depth + 1);
    }
}

static bool is_credential(const walk *w, jobq_slice name, const jobq_token *token)
{
    /* An encrypted value is safe, and the dashboard labels it as such. */
    return w->hides_credentials && !jobq__token_is_secret(token) &&
           jobq__argument_is_masked(name, token);
}

static void report_credential(walk *w, const jobq__value *v, int depth)
{
    char digits[JOBQ__INTEGER_TEXT_SIZE];

    if (v->token.kind == JOBQ_INT || v->token.kind == JOBQ_UINT)
        report(w, jobq__token_format_integer(&v->token, digits));
    report_strings(w, v, depth);
}

static void walk_value(walk *w, const jobq__value *v, int depth)
{
    jobq_slice contents = jobq__value_contents(v);
    jobq__value element;

    if (depth > JOBQ_MAX_DEPTH) { /* only a damaged payload is so deep */
        hide(w);
    } else if (v->token.kind == JOBQ_MAP) {
        walk_entries(w, v->encoded, depth);
    } else if (v->token.kind == JOBQ_LIST) {
        copy_bytes(w, v->encoded.p, v->encoded.n - contents.n);
        while (jobq__value_take(&contents, &element))
            walk_value(w, &element, depth + 1);
    } else if (is_credential(w, (jobq_slice){w->name.p, w->name.n}, &v->token)) {
        report_credential(w, v, depth);
        hide(w);
    } else {
        copy_bytes(w, v->encoded.p, v->encoded.n);
    }
}

/* ---- a framework's job ----------------------------------------------------------------------- */

/* The arguments cover only two levels of plain values, so the envelope is searched for credentials
 * too. Only the nearest key counts there, because the outer ones belong to the framework. */
static void search_envelope(walk *w, jobq_slice name, const jobq__value *v, int depth);

/* Searches a string that holds JSON or a serialized PHP value. */
static void search_encoded(walk *w, jobq_slice text, int depth)
{
    const char *p = text.p;
    jobq__entry_iterator converter = {0};
    jobq__buf unescaped = {0}, converted = {0};
    jobq_slice msgpack = {0};
    jobq__value root;

    if (jobq__is_php_value(p, text.n)) {
        jobq__buf_add(&unescaped, p, text.n);
        if (!unescaped.failed)
            unescaped.n = jobq__php_value_strip_slashes(unescaped.p, unescaped.n);
        if (jobq__php_value_to_msgpack((jobq_slice){unescaped.p, unescaped.n}, &converted))
            msgpack = (jobq_slice){converted.p, converted.n};
    } else if (text.n > 0 && (*p == '{' || *p == '[')) {
        msgpack = jobq__entries_convert_json(&converter, text);
    }
    w->has_hidden |= unescaped.failed || converted.failed || converter.is_out_of_memory;
    if (jobq__value_take(&msgpack, &root))
        search_envelope(w, (jobq_slice){"", 0}, &root, depth + 1);
    jobq__entries_close(&converter);
    jobq__buf_free(&unescaped);
    jobq__buf_free(&converted);
}

static void search_envelope(walk *w, jobq_slice name, const jobq__value *v, int depth)
{
    jobq_slice contents = jobq__value_contents(v);
    jobq__value key = {0}, child;

    if (depth > 2 * JOBQ_MAX_DEPTH)
        return;
    if (is_credential(w, name, &v->token)) {
        report_credential(w, v, depth);
        w->has_hidden = true;
    } else if (v->token.kind == JOBQ_STR || v->token.kind == JOBQ_BYTES) {
        search_encoded(w, (jobq_slice){v->token.as.text.p, v->token.as.text.n}, depth);
    }
    while ((v->token.kind != JOBQ_MAP || jobq__value_take(&contents, &key)) &&
           jobq__value_take(&contents, &child)) {
        const bool is_named = key.token.kind == JOBQ_STR; /* PHP's lists have integer keys */

        search_envelope(w, is_named ? (jobq_slice){key.token.as.text.p, key.token.as.text.n} : name,
                        &child, depth + 1);
    }
}

static bool has_arguments(const jobq__entry_iterator *entries)
{
    return entries->position == 1 ||
           jobq__text_is(entries->name, JOBQ__EDITS_KEY, strlen(JOBQ__EDITS_KEY));
}

/* Returns whether the arguments or the envelope have a hidden value. Writes nothing. */
static bool search_framework_job(walk *w, jobq_slice encoded)
{
    jobq__entry_iterator entries = {0};
    jobq__buf *const out = w->out;
    struct jobq_error saved;

    w->out = NULL;
    jobq__error_save(&saved); /* a string may only look like JSON */
    for (jobq__entries_begin(&entries, encoded); jobq__entries_next(&entries);) {
        if (has_arguments(&entries)) {
            w->has_hidden |= jobq__is_sensitive(w->sensitive, entries.name);
            walk_entries(w, entries.value.encoded, 1);
        } else if (w->hides_credentials) {
            search_envelope(w, (jobq_slice){"", 0}, &entries.value, 1);
        }
    }
    jobq__error_restore(&saved);
    w->out = out;
    return w->has_hidden;
}

static void walk_framework_job(walk *w, jobq_slice encoded)
{
    const bool hides_envelope = search_framework_job(w, encoded);
    jobq__entry_iterator entries = {0};

    if (!w->out)
        return;
    jobq__entries_begin(&entries, encoded);
    copy_bytes(w, encoded.p, encoded.n - entries.rest.n);
    for (jobq_slice before = entries.rest; jobq__entries_next(&entries); before = entries.rest) {
        const jobq_slice key = jobq__entries_encoded_key(&entries, before);

        copy_bytes(w, key.p, key.n);
        if (jobq__is_sensitive(w->sensitive, entries.name) ||
            (hides_envelope && !has_arguments(&entries)))
            hide(w);
        else if (has_arguments(&entries))
            walk_entries(w, entries.value.encoded, 1);
        else
            copy_bytes(w, entries.value.encoded.p, entries.value.encoded.n);
    }
}

/* ---- a whole payload ------------------------------------------------------------------------- */

static bool finish_walk(walk *w, bool is_out_of_memory)
{
    const bool has_failed = is_out_of_memory || w->name.failed;

    if (w->out)
        w->out->failed |= has_failed;
    jobq__buf_free(&w->name);
    return w->has_hidden || has_failed;
}

static bool walk_payload(walk *w, const jobq__header *header, jobq_slice body)
{
    jobq__entry_iterator entries;
    const jobq_slice msgpack = jobq__entries_open(&entries, header, body);

    w->sensitive = entries.sensitive;
    if (jobq__entries_enter_adapter_arguments(&entries))
        walk_framework_job(w, msgpack);
    else
        walk_entries(w, msgpack, 0);
    jobq__entries_close(&entries);
    return finish_walk(w, entries.is_out_of_memory);
}

bool jobq__payload_redact(const jobq__header *header, jobq_slice body, bool hides_credentials,
                          jobq__buf *out)
{
    return walk_payload(&(walk){.hides_credentials = hides_credentials, .out = out}, header, body);
}

bool jobq__value_redact(const char *sensitive, const char *name, jobq_slice value, jobq__buf *out)
{
    walk w = {.sensitive = sensitive, .hides_credentials = true, .out = out};
    jobq__value v;

    if (jobq__value_take(&value, &v))
        walk_named(&w, (jobq_slice){name, strlen(name)}, &v, 1);
    return finish_walk(&w, /* is_out_of_memory */ false);
}

void jobq__payload_visit_hidden(const jobq__header *header, jobq_slice body,
                                jobq__string_visitor visit, void *context)
{
    walk w = {.hides_credentials = true, .visit = visit, .context = context};

    for (size_t i = 0; i < header->context_count; i++)
        if (jobq__argument_is_credential(header->context[i].key))
            report(&w, header->context[i].value);
    /* Without a body, the header's copy of the arguments would yield only masks. */
    if (body.n > 0)
        walk_payload(&w, header, body);
}
