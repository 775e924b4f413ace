/* SPDX-License-Identifier: MIT
 *
 * Searches a job for whole words (rule F8). Frameworks nest their own encodings in a payload's
 * strings. Those are decoded first, because their escapes would hide or split the words.
 */
#include "api/admin/search.h"

#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "core/job/info.h"
#include "orchestration/flows/parent.h"
#include "payload/json_text.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"
#include "util/words.h"

/* With these, an email address, a host name, a date, a decimal or a UUID is one word. */
#define JOINERS ".-+@"
/* In the name of a job or class, a dot separates words. */
#define NAME_JOINERS "-+@"

enum {
    MAX_NESTING = 6,
    SHORT_NUMBER_DIGITS = 5,
    MIN_BASE64_BYTES = 16,
    OPAQUE_BASE64_BYTES = 1024 /* such as an attachment, in which any short word occurs by chance */
};
enum { PICKLE_PROTOCOL = 0x80, PICKLE_SHORT_STRING = 0x8c, PICKLE_MEMOIZE = 0x94 };

typedef struct {
    const char *text;
    /* Envelopes and stack traces are not searched for a short number, because they have many of
     * their own: time limits, counters and line numbers. */
    bool is_short_number;
    int nesting;
    int result; /* 1 or an error code makes all functions return at once */
} search;

static bool is_short_number(const char *text)
{
    size_t digits = 0;

    for (; *text; text++) {
        if (!jobq__is_digit(*text) && !strchr("\"[]{}(),:;. -", *text))
            return false;
        digits += jobq__is_digit(*text);
    }
    return digits <= SHORT_NUMBER_DIGITS;
}

/* A URL has an address as ada%40example.com. */
static void search_percent_encoded(search *s, const char *p, size_t n)
{
    jobq__buf decoded = {0};

    for (size_t i = 0; i < n; i++) {
        const int high = p[i] == '%' && i + 2 < n ? jobq__hex_digit(p[i + 1]) : -1;
        const int low = high >= 0 ? jobq__hex_digit(p[i + 2]) : -1;

        jobq__buf_addc(&decoded, (char)(low >= 0 ? high << 4 | low : p[i]));
        if (low >= 0)
            i += 2;
    }
    s->result = decoded.failed ? jobq__error_nomem()
                               : jobq__contains_words(decoded.p, decoded.n, s->text, JOINERS);
    jobq__buf_free(&decoded);
}

static void search_bytes(search *s, const char *p, size_t n)
{
    if (s->result == 0 && p)
        s->result = jobq__contains_words(p, n, s->text, JOINERS);
    if (s->result == 0 && p && memchr(p, '%', n))
        search_percent_encoded(s, p, n);
}

static void search_text(search *s, const char *text)
{
    search_bytes(s, text, text ? strlen(text) : 0);
}

static void search_name(search *s, const char *name)
{
    if (s->result == 0 && name)
        s->result = jobq__contains_words(name, strlen(name), s->text, NAME_JOINERS);
}

/* ---- nested encodings ------------------------------------------------------------------------ */

static void search_value(search *s, int format, const void *p, size_t n);

static bool is_json(const char *p, size_t n)
{
    return (*p == '{' || *p == '[' || *p == '"') && jobq_payload_check(JOBQ_FORMAT_JSON, p, n) == 0;
}

/* No text begins with the first byte of a short map or list. */
static bool is_msgpack(const char *p, size_t n)
{
    return ((unsigned char)*p & 0xe0) == 0x80 && jobq_payload_check(JOBQ_FORMAT_MSGPACK, p, n) == 0;
}

static bool is_php_value(const char *p, size_t n)
{
    return n > 2 && (*p == 'O' || *p == 'a' || *p == 's') && p[1] == ':' && jobq__is_digit(p[2]);
}

static bool is_pickle(const char *p, size_t n)
{
    return (unsigned char)*p == PICKLE_PROTOCOL && p[n - 1] == '.';
}

/* Symfony applies addslashes() to a serialized message. Returns the new length. */
static size_t strip_slashes(char *p, size_t n)
{
    const char *quote = memchr(p, '"', n);
    size_t length = 0;

    if (!quote || quote[-1] != '\\')
        return n;
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '\\' && i + 1 < n && p[++i] == '0')
            p[i] = '\0';
        p[length++] = p[i];
    }
    return length;
}

/* The byte that has the length of a pickled string could pass for the string's first letter. */
static void clear_pickled_lengths(unsigned char *p, size_t n)
{
    for (size_t i = 0; i + 2 < n; i++) {
        const size_t end = i + 2 + p[i + 1];

        if (p[i] == PICKLE_SHORT_STRING && end < n && p[end] == PICKLE_MEMOIZE) {
            p[i + 1] = p[end] = 0;
            i = end;
        }
    }
}

/* Returns false if the bytes are in none of the known encodings. Otherwise it may change them. */
static bool search_encoded(search *s, char *p, size_t n)
{
    if (is_json(p, n)) {
        search_value(s, JOBQ_FORMAT_JSON, p, n);
    } else if (is_msgpack(p, n)) {
        search_value(s, JOBQ_FORMAT_MSGPACK, p, n);
    } else if (is_php_value(p, n)) {
        search_bytes(s, p, strip_slashes(p, n));
    } else if (is_pickle(p, n)) {
        clear_pickled_lengths((unsigned char *)p, n);
        search_bytes(s, p, n);
    } else {
        return false;
    }
    return true;
}

static void search_string(search *s, const char *p, size_t n)
{
    size_t decoded_n;
    char *copy;

    if (s->result != 0 || n == 0)
        return;
    if (s->nesting == MAX_NESTING) {
        search_bytes(s, p, n);
        return;
    }
    if (!(copy = jobq__zalloc(n))) {
        s->result = jobq__error_nomem();
        return;
    }
    s->nesting++;
    if (n >= MIN_BASE64_BYTES && jobq__base64_decode(copy, p, n, &decoded_n)) {
        search_encoded(s, copy, decoded_n);
        if (n < OPAQUE_BASE64_BYTES)
            search_bytes(s, p, n);
    } else if (!search_encoded(s, memcpy(copy, p, n), n)) {
        search_bytes(s, p, n);
    }
    s->nesting--;
    jobq__free(copy);
}

/* ---- values ---------------------------------------------------------------------------------- */

static void search_token(search *s, const jobq_token *token)
{
    char digits[24] = "";

    if (token->kind == JOBQ_STR || token->kind == JOBQ_BYTES)
        search_string(s, token->as.text.p, token->as.text.n);
    else if (token->kind == JOBQ_INT)
        snprintf(digits, sizeof(digits), "%" PRId64, token->as.integer);
    else if (token->kind == JOBQ_UINT)
        snprintf(digits, sizeof(digits), "%" PRIu64, token->as.unsigned_integer);
    search_text(s, digits);
}

/* A corrupt value is searched up to the first error. */
static void search_value(search *s, int format, const void *p, size_t n)
{
    jobq_reader *reader;
    jobq_token token;
    char *json = NULL;
    int rc = JOBQ_ENOMEM;

    if (s->result != 0 || !p || n == 0)
        return;
    reader = jobq_reader_new();
    if (reader != NULL) {
        jobq_reader_open(reader, format, p, n);
        while ((rc = jobq_reader_next(reader, &token)) == 1 && s->result == 0)
            search_token(s, &token);
    }
    /* Text such as "customer":42 spans several tokens. */
    if (rc == 0 && strpbrk(s->text, "\"[]{},") &&
        (rc = jobq_payload_to_json(format, p, n, &json, &n)) == 0)
        search_bytes(s, json, n);
    if (rc == JOBQ_ENOMEM)
        s->result = jobq__error_nomem();
    jobq_text_free(json);
    jobq_reader_free(reader);
}

/* ---- the fields of a job --------------------------------------------------------------------- */

static void search_error(search *s, const char *message, const char *trace)
{
    search_text(s, message);
    if (!s->is_short_number)
        search_text(s, trace);
}

/* Only a whole id matches, or erasing customer 42 would delete the jobs of process 42. */
static void search_workers(search *s, const jobq_info *job)
{
    jobq_attempt attempt;

    if (s->result != 0 || !strchr(s->text, ':'))
        return;
    s->result = jobq__slice_equal(job->record->reserved_by, jobq__slice_text(s->text));
    for (size_t i = 0; s->result == 0 && jobq_info_attempt(job, i, &attempt); i++)
        s->result = attempt.worker && strcmp(attempt.worker, s->text) == 0;
}

/* These are the fields that `hide_payloads` does not hide. */
static void search_labels(search *s, const jobq_info *job)
{
    static const jobq_info_text_field fields[] = {JOBQ_INFO_ID, JOBQ_INFO_GROUP, JOBQ_INFO_UNIQUE};
    const char *class_name, *tag;
    size_t n;

    search_name(s, jobq_info_text(job, JOBQ_INFO_NAME, NULL));
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fields); i++)
        search_text(s, jobq_info_text(job, fields[i], NULL));
    for (size_t i = 0; (tag = jobq_info_tag(job, i, &n)) != NULL; i++)
        search_bytes(s, tag, n);
    if (jobq_info_error(job, &class_name, NULL, NULL, NULL))
        search_name(s, class_name);
    search_workers(s, job);
}

static void search_input(search *s, const jobq_info *job)
{
    const char *key, *value;
    size_t key_n, n;
    int format;
    const void *body = jobq_info_visible_body(job, &n, &format);

    if (n == 0 /* a summary */ || (s->is_short_number && jobq__info_has_envelope(job))) {
        body = jobq_info_arguments(job, &n);
        format = JOBQ_FORMAT_MSGPACK;
    }
    search_value(s, format, body, n);
    for (size_t i = 0; jobq_info_context(job, i, &key, &key_n, &value, &n); i++) {
        search_bytes(s, key, key_n);
        search_string(s, value, n);
    }
    search_bytes(s, job->header.flow.key.p, job->header.flow.key.n);
}

static void search_output(search *s, const jobq_info *job)
{
    const char *message, *trace, *note;
    jobq_attempt attempt;
    size_t n;
    int format;
    const void *result = jobq_info_result(job, &n, &format, &message);

    search_value(s, format, result, n);
    search_text(s, message);
    jobq_info_progress(job, NULL, &note);
    search_text(s, note);
    search_text(s, jobq_info_log(job));
    if (jobq_info_error(job, NULL, &message, NULL, &trace))
        search_error(s, message, trace);
    for (size_t i = 0; s->result == 0 && jobq_info_attempt(job, i, &attempt); i++) {
        search_name(s, attempt.class_name);
        search_error(s, attempt.message, attempt.trace);
        search_text(s, attempt.log);
    }
}

static void search_step(search *s, jobq_step step)
{
    search_value(s, step.value.format, step.value.body, step.value.n);
    search_name(s, step.error_class);
    search_error(s, step.error_message, step.error_trace);
}

static void search_attachment(search *s, jobq_kv item)
{
    jobq__step_record record;
    const char *name = NULL;
    int64_t number;
    const char letter = jobq__step_key_parse(item.key, &name, &number);

    if (letter == JOBQ__KEY_REPORT) {
        for (jobq__decoder in = jobq__record_open(item.value); in.n > 0 && !in.failed;)
            search_step(s, jobq__child_outcome_decode(&in));
    } else if ((letter == JOBQ__KEY_STEP || letter == JOBQ__KEY_SIGNAL ||
                letter == JOBQ__KEY_UNDO || letter == JOBQ__KEY_DISCARDED) &&
               jobq__step_record_decode(item.value, &record)) {
        jobq_step step = jobq__step_of_record(&record);

        step.value = record.value; /* a failed step still has its checkpoint */
        search_text(s, name);
        search_step(s, step);
    }
}

static void search_steps(search *s, const jobq_record *job, jobq__store *store)
{
    jobq_batch out = {0};
    jobq_attachments all = {.queue = job->queue, .id = job->id, .read = true, .out = &out};

    if (s->result != 0 || !job->has_attachments)
        return;
    s->result = jobq__store_attachments(store, &all);
    for (size_t i = 0; s->result == 0 && i < all.item_count; i++)
        search_attachment(s, all.items[i]);
    jobq__batch_free(&out);
}

int jobq__job_contains(const jobq_info *job, const jobq_filter *filter, jobq__store *store)
{
    search s = {.text = filter->search, .is_short_number = is_short_number(filter->search)};

    search_labels(&s, job);
    if (s.result == 0 && !filter->hide_payloads) {
        search_input(&s, job);
        search_output(&s, job);
        search_steps(&s, job->record, store);
    }
    if (s.result >= 0)
        jobq__error_clear(); /* a string may only have looked like JSON */
    return s.result;
}
