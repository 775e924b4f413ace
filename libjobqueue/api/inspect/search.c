/* SPDX-License-Identifier: MIT
 *
 * Implements the filter `search`: looks for whole words in a job's name, tags, payload, result,
 * errors, logs and steps, and for parts of words in its name and errors. A summary has only digests
 * of its texts, which match a whole value.
 *
 * Frameworks nest their own encodings in a payload's strings: JSON, MessagePack, PHP's serialize(),
 * pickle and Base64. Those are decoded first, because their escapes would hide or split the words.
 */
#include "api/inspect/search.h"

#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "core/record/info.h"
#include "orchestration/flows/parent.h"
#include "payload/arguments.h"
#include "payload/mask.h"
#include "payload/php_value.h"
#include "util/alloc.h"
#include "util/base64.h"
#include "util/error.h"
#include "util/str.h"
#include "util/words.h"

/* Characters that do not end a word if they are inside it. An email address, a host name, a date, a
 * decimal or a UUID is thus one word. */
#define JOINERS ".-+@"
/* In the name of a job or class, a dot separates words. */
#define NAME_JOINERS "-+@"

enum {
    MAX_NESTING = 6, /* encodings within encodings; deeper ones are searched as plain bytes */
    SHORT_NUMBER_DIGITS = 5,
    MIN_BASE64_BYTES = 16, /* a shorter string is not taken for Base64 */
    /* From this size on, Base64 is not also searched as text, since short words occur by chance. */
    OPAQUE_BASE64_BYTES = 1024
};
/* Opcodes of Python's pickle format. */
enum { PICKLE_PROTOCOL = 0x80, PICKLE_SHORT_STRING = 0x8c, PICKLE_MEMOIZE = 0x94 };

typedef struct {
    const char *text; /* the words to find */
    /* False if the text has a digit or "@". It is then probably an id or an address, and must not
     * select the jobs of a longer one. */
    bool matches_parts;
    /* A short number is not searched for in stack traces or in an envelope (core/record/info.h).
     * They are full of time limits, counters and line numbers. */
    bool is_short_number;
    int nesting; /* the number of encodings around the bytes that are being searched */
    /* 0 = not found yet, 1 = found, or an error code. The search_* functions leave their result
     * here, and search no further once it is not 0. */
    int result;
} word_search;

/* Whether the text has only punctuation and a few digits, such as 42 or [1, 2]. */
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

/* Searches the bytes after decoding %XX, because a URL has ada@example.com as ada%40example.com. */
static void search_percent_encoded(word_search *search, const char *bytes, size_t n)
{
    jobq__buf decoded = {0};

    for (size_t i = 0; i < n; i++) {
        const int high = bytes[i] == '%' && i + 2 < n ? jobq__hex_digit(bytes[i + 1]) : -1;
        const int low = high >= 0 ? jobq__hex_digit(bytes[i + 2]) : -1;

        if (low >= 0) {
            jobq__buf_addc(&decoded, (char)(high << 4 | low));
            i += 2;
        } else {
            jobq__buf_addc(&decoded, bytes[i]);
        }
    }
    search->result = decoded.failed
                         ? jobq__error_nomem()
                         : jobq__contains_words(decoded.p, decoded.n, search->text, JOINERS);
    jobq__buf_free(&decoded);
}

static void search_bytes(word_search *search, const char *bytes, size_t n)
{
    if (search->result == 0 && bytes)
        search->result = jobq__contains_words(bytes, n, search->text, JOINERS);
    if (search->result == 0 && bytes && memchr(bytes, '%', n))
        search_percent_encoded(search, bytes, n);
}

static void search_text(word_search *search, const char *text)
{
    search_bytes(search, text, text ? strlen(text) : 0);
}

static void search_name(word_search *search, const char *name)
{
    if (search->result == 0 && name)
        search->result = jobq__contains_words(name, strlen(name), search->text, NAME_JOINERS);
}

static void search_parts(word_search *search, const char *text)
{
    if (search->result == 0 && search->matches_parts && text)
        search->result = jobq__str_icontains(text, strlen(text), search->text);
}

/* ---- nested encodings ------------------------------------------------------------------------ */

static void search_value(word_search *search, int format, const void *bytes, size_t n);

static bool is_json(const char *bytes, size_t n)
{
    return (*bytes == '{' || *bytes == '[' || *bytes == '"') &&
           jobq_payload_check(JOBQ_FORMAT_JSON, bytes, n) == 0;
}

/* Recognises a short map or list by its first byte, 0x80 to 0x9f, with which no UTF-8 text
 * begins. */
static bool is_msgpack(const char *bytes, size_t n)
{
    return ((unsigned char)*bytes & 0xe0) == 0x80 &&
           jobq_payload_check(JOBQ_FORMAT_MSGPACK, bytes, n) == 0;
}

static bool is_pickle(const char *bytes, size_t n)
{
    return (unsigned char)*bytes == PICKLE_PROTOCOL && bytes[n - 1] == '.';
}

/* A short pickled string is an opcode, a length byte, the text and PICKLE_MEMOIZE. This zeroes the
 * bytes on both sides of the text, which could otherwise pass for letters of its words. */
static void clear_pickled_lengths(unsigned char *bytes, size_t n)
{
    for (size_t i = 0; i + 2 < n; i++) {
        const size_t end = i + 2 + bytes[i + 1];

        if (bytes[i] == PICKLE_SHORT_STRING && end < n && bytes[end] == PICKLE_MEMOIZE) {
            bytes[i + 1] = bytes[end] = 0;
            i = end;
        }
    }
}

/* Searches bytes that are in one of the known encodings, and may overwrite them. Returns whether it
 * recognised the encoding, not whether it found the words. */
static bool search_if_encoded(word_search *search, char *bytes, size_t n)
{
    if (is_json(bytes, n)) {
        search_value(search, JOBQ_FORMAT_JSON, bytes, n);
    } else if (is_msgpack(bytes, n)) {
        search_value(search, JOBQ_FORMAT_MSGPACK, bytes, n);
    } else if (jobq__is_php_value(bytes, n)) {
        search_bytes(search, bytes, jobq__php_value_strip_slashes(bytes, n));
    } else if (is_pickle(bytes, n)) {
        clear_pickled_lengths((unsigned char *)bytes, n);
        search_bytes(search, bytes, n);
    } else {
        return false;
    }
    return true;
}

/* Searches a string that may be plain text, an encoded value, or such a value in Base64. */
static void decode_and_search(word_search *search, const char *bytes, size_t n)
{
    size_t decoded_n;
    char *copy;

    if (search->result != 0 || n == 0)
        return;
    if (search->nesting == MAX_NESTING) {
        search_bytes(search, bytes, n);
        return;
    }

    copy = jobq__zalloc(n);
    if (!copy) {
        search->result = jobq__error_nomem();
        return;
    }

    search->nesting++;
    if (n >= MIN_BASE64_BYTES && jobq__base64_decode(copy, bytes, n, &decoded_n)) {
        search_if_encoded(search, copy, decoded_n);
        if (n < OPAQUE_BASE64_BYTES)
            search_bytes(search, bytes, n);
    } else {
        memcpy(copy, bytes, n);
        if (!search_if_encoded(search, copy, n))
            search_bytes(search, bytes, n);
    }
    search->nesting--;
    jobq__free(copy);
}

/* ---- values ---------------------------------------------------------------------------------- */

static void search_token(word_search *search, const jobq_token *token)
{
    char digits[24] = "";

    if (jobq__token_is_mask(token))
        search->result = jobq__mask_has_digest_of(token, jobq__slice_text(search->text));
    else if (token->kind == JOBQ_STR || token->kind == JOBQ_BYTES)
        decode_and_search(search, token->as.text.p, token->as.text.n);
    else if (token->kind == JOBQ_INT)
        snprintf(digits, sizeof(digits), "%" PRId64, token->as.integer);
    else if (token->kind == JOBQ_UINT)
        snprintf(digits, sizeof(digits), "%" PRIu64, token->as.unsigned_integer);
    search_text(search, digits);
}

/* Searches the strings and integers of a JSON or MessagePack value. A corrupt value is searched up
 * to the first error. */
static void search_value(word_search *search, int format, const void *bytes, size_t n)
{
    jobq_reader *reader;
    jobq_token token;
    char *json = NULL;
    int rc = JOBQ_ENOMEM;

    if (search->result != 0 || !bytes || n == 0)
        return;
    reader = jobq_reader_new();
    if (reader != NULL) {
        jobq_reader_open(reader, format, bytes, n);
        while ((rc = jobq_reader_next(reader, &token)) == 1 && search->result == 0)
            search_token(search, &token);
    }

    /* Text such as "customer":42 spans several tokens, so also search the whole value as JSON. */
    if (rc == 0 && strpbrk(search->text, "\"[]{},")) {
        size_t json_n = 0;

        rc = jobq_payload_to_json(format, bytes, n, &json, &json_n);
        if (rc == 0)
            search_bytes(search, json, json_n);
    }
    if (rc == JOBQ_ENOMEM)
        search->result = jobq__error_nomem();
    jobq_text_free(json);
    jobq_reader_free(reader);
}

/* ---- the fields of a job --------------------------------------------------------------------- */

static void search_error_class(word_search *search, const char *class_name)
{
    search_parts(search, class_name);
    search_name(search, class_name);
}

static void search_error(word_search *search, const char *message, const char *trace)
{
    search_parts(search, message);
    search_text(search, message);
    if (!search->is_short_number)
        search_text(search, trace);
}

/* Compares the text with the ids (host:pid:random) of the job's workers. Only a whole id matches,
 * or a deletion that searches for customer 42 would include the jobs of process 42. */
static void search_workers(word_search *search, const jobq_info *job)
{
    jobq_attempt attempt;

    if (search->result != 0 || !strchr(search->text, ':'))
        return;
    search->result = jobq__slice_equal(job->record->reserved_by, jobq__slice_text(search->text));
    for (size_t i = 0; search->result == 0 && jobq_info_attempt(job, i, &attempt); i++)
        search->result = attempt.worker && strcmp(attempt.worker, search->text) == 0;
}

/* Searches the fields that a user may see even with `hide_payloads`. */
static void search_labels(word_search *search, const jobq_info *job)
{
    static const jobq_info_text_field fields[] = {JOBQ_INFO_ID, JOBQ_INFO_GROUP, JOBQ_INFO_UNIQUE};
    const char *name = jobq_info_text(job, JOBQ_INFO_NAME, NULL), *class_name, *tag;
    size_t n;

    /* A part of a prefix such as "laravel:" would match all of an application's jobs. */
    search_parts(search, name ? jobq_display_name(name) : NULL);
    search_name(search, name);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fields); i++)
        search_text(search, jobq_info_text(job, fields[i], NULL));
    for (size_t i = 0; (tag = jobq_info_tag(job, i, &n)) != NULL; i++)
        search_bytes(search, tag, n);
    if (jobq_info_error(job, &class_name, NULL, NULL, NULL))
        search_error_class(search, class_name);
    search_workers(search, job);
}

static bool search_argument(void *context, const jobq__argument *argument)
{
    word_search *search = context;

    search_value(search, JOBQ_FORMAT_MSGPACK, argument->value->encoded.p,
                 argument->value->encoded.n);
    return search->result == 0;
}

static void search_input(word_search *search, const jobq_info *job)
{
    const char *key, *value;
    size_t key_n, n;
    const jobq__info_value body = jobq__info_searchable_body(job);

    if (body.bytes.n == 0) { /* a done job has no payload any more */
        const void *arguments = jobq_info_arguments(job, &n);

        search_value(search, JOBQ_FORMAT_MSGPACK, arguments, n);
    } else if (search->is_short_number && jobq__info_has_envelope(job)) {
        if (jobq__arguments_visit(&job->header, job->record->body, search_argument, search) < 0)
            search->result = jobq__error_nomem();
    } else {
        search_value(search, body.format, body.bytes.p, body.bytes.n);
    }
    for (size_t i = 0; jobq_info_context(job, i, &key, &key_n, &value, &n); i++) {
        search_bytes(search, key, key_n);
        decode_and_search(search, value, n);
    }
    search_bytes(search, job->header.flow.key.p, job->header.flow.key.n);
}

static void search_output(word_search *search, const jobq_info *job)
{
    const char *message, *trace, *note;
    jobq_attempt attempt;
    size_t n;
    int format;
    const void *result = jobq_info_result(job, &n, &format, &message);

    search_value(search, format, result, n);
    search_text(search, message);
    jobq_info_progress(job, NULL, &note);
    search_text(search, note);
    search_text(search, jobq_info_log(job));
    if (jobq_info_error(job, NULL, &message, NULL, &trace))
        search_error(search, message, trace);
    for (size_t i = 0; search->result == 0 && jobq_info_attempt(job, i, &attempt); i++) {
        search_error_class(search, attempt.class_name);
        search_error(search, attempt.message, attempt.trace);
        search_text(search, attempt.log);
    }
}

static void search_step(word_search *search, jobq_step step)
{
    search_value(search, step.value.format, step.value.body, step.value.n);
    search_error_class(search, step.error_class);
    search_error(search, step.error_message, step.error_trace);
}

static void search_attachment(word_search *search, jobq_kv item)
{
    jobq__step_record record;
    const char *name = NULL;
    int64_t number;
    const char key_type = jobq__step_key_parse(item.key, &name, &number);

    if (key_type == JOBQ__KEY_REPORT) {
        for (jobq__decoder in = jobq__record_open(item.value); in.n > 0 && !in.failed;)
            search_step(search, jobq__child_outcome_decode(&in));
    } else if ((key_type == JOBQ__KEY_STEP || key_type == JOBQ__KEY_SIGNAL ||
                key_type == JOBQ__KEY_UNDO || key_type == JOBQ__KEY_DISCARDED) &&
               jobq__step_record_decode(item.value, &record)) {
        jobq_step step = jobq__step_of_record(&record);

        step.value = record.value; /* include the progress that a failed step has saved */
        search_text(search, name);
        search_step(search, step);
    }
}

static void search_steps(word_search *search, const jobq_record *job, jobq__store *store)
{
    jobq_batch out = {0};
    jobq_attachments all = {.queue = job->queue, .id = job->id, .read = true, .out = &out};

    if (search->result != 0 || !job->has_attachments)
        return;
    search->result = jobq__store_attachments(store, &all);
    for (size_t i = 0; search->result == 0 && i < all.item_count; i++)
        search_attachment(search, all.items[i]);
    jobq__batch_free(&out);
}

int jobq__job_contains(const jobq_info *job, const jobq_filter *filter, jobq__store *store)
{
    word_search search = {.text = filter->search,
                          .matches_parts = !strpbrk(filter->search, "0123456789@"),
                          .is_short_number = is_short_number(filter->search)};

    search_labels(&search, job);
    if (search.result == 0 && !filter->hide_payloads) {
        search_input(&search, job);
        search_output(&search, job);
        search_steps(&search, job->record, store);
    }
    if (search.result >= 0)
        jobq__error_clear(); /* a string may only have looked like JSON */
    return search.result;
}
