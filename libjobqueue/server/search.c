/* SPDX-License-Identifier: MIT
 *
 * Text search in jobs, and failure keys (see search.h). Nothing here depends on the locale of the
 * host program.
 */
#include "server/search.h"

#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "util/hash.h"
#include "util/str.h"

/* ---- text search ----------------------------------------------------------------------------- */

static bool string_contains(const char *string, const char *text)
{
    return string && jobq__str_icontains(string, strlen(string), text);
}

static bool token_contains(const jobq_token *token, const char *text)
{
    char digits[24] = "";

    if (token->kind == JOBQ_STR || token->kind == JOBQ_BYTES)
        return jobq__str_icontains(token->as.text.p, token->as.text.n, text);
    if (token->kind == JOBQ_INT)
        snprintf(digits, sizeof(digits), "%" PRId64, token->as.integer);
    else if (token->kind == JOBQ_UINT)
        snprintf(digits, sizeof(digits), "%" PRIu64, token->as.unsigned_integer);
    return string_contains(digits, text);
}

/* A corrupt body is searched up to the first error. */
static bool body_contains(jobq_reader *reader, int format, const void *p, size_t n,
                          const char *text)
{
    jobq_token token;

    if (!p)
        return false;
    jobq_reader_open(reader, format, p, n);
    while (jobq_reader_next(reader, &token) == 1)
        if (token_contains(&token, text))
            return true;
    return false;
}

bool jobq__search_matches(const jobq_info *job, const char *text, jobq_reader *reader)
{
    static const jobq_info_text_field fields[] = {JOBQ_INFO_ID, JOBQ_INFO_NAME, JOBQ_INFO_GROUP};
    const char *class_name, *message;
    const void *body;
    size_t n;
    int format;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fields); i++)
        if (string_contains(jobq_info_text(job, fields[i], NULL), text))
            return true;
    for (size_t i = 0; (body = jobq_info_tag(job, i, &n)) != NULL; i++)
        if (jobq__str_icontains(body, n, text))
            return true;
    if (jobq_info_error(job, &class_name, &message, NULL, NULL) &&
        (string_contains(class_name, text) || string_contains(message, text)))
        return true;
    if (!reader)
        return false;
    body = jobq_info_body(job, &n, &format);
    if (body_contains(reader, format, body, n, text))
        return true;
    body = jobq_info_result(job, &n, &format, NULL);
    return body_contains(reader, format, body, n, text);
}

/* ---- failure keys ---------------------------------------------------------------------------- */

/* Includes the NUL byte, which separates the string from the next one. */
static uint64_t hash_string(uint64_t hash, const char *string)
{
    return string ? jobq__hash64(hash, string, strlen(string) + 1) : jobq__hash64(hash, "", 1);
}

/* The hyphen keeps a UUID in one word. */
static bool is_word_character(char c)
{
    return jobq__is_digit(c) || c == '-' || (jobq__to_lower(c) >= 'a' && jobq__to_lower(c) <= 'z');
}

static bool introduces_status(const char *word, size_t n)
{
    static const char *const words[] = {"http", "status", "code", "error"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(words); i++)
        if (strlen(words[i]) == n && jobq__str_icontains(word, n, words[i]))
            return true;
    return false;
}

/* The "/" and "." of a URL or a version can be followed by three digits that are no status. */
static bool looks_like_status(const char *word, size_t n)
{
    return n == 3 && strspn(word, "0123456789") == n && word[-1] != '/' && word[-1] != '.';
}

static uint64_t hash_message(uint64_t hash, const char *message)
{
    bool expects_status = false; /* stays set across the version in "HTTP/1.1 404" */

    while (*message) {
        bool has_digit = false;
        size_t n = 0;

        for (; is_word_character(message[n]); n++)
            has_digit |= jobq__is_digit(message[n]);
        if (expects_status && looks_like_status(message, n))
            has_digit = false;
        if (n > 0 && !has_digit)
            expects_status = introduces_status(message, n);
        n = n ? n : 1;
        hash = has_digit ? jobq__hash64(hash, "0", 1) : jobq__hash64(hash, message, n);
        message += n;
    }
    return hash;
}

void jobq__failure_key(const jobq_info *job, char key_out[JOBQ__FAILURE_KEY_SIZE])
{
    const char *name = jobq_display_name(jobq_info_text(job, JOBQ_INFO_NAME, NULL));
    const char *class_name, *message;
    uint64_t hash = hash_string(JOBQ__HASH64_START, name);

    if (jobq_info_error(job, &class_name, &message, NULL, NULL))
        hash = hash_message(hash_string(hash, class_name), message ? message : "");
    else
        hash = hash_string(hash, jobq_info_text(job, JOBQ_INFO_REASON, NULL));
    snprintf(key_out, JOBQ__FAILURE_KEY_SIZE, "%016" PRIx64, hash);
}

bool jobq__failure_key_matches(const jobq_info *job, const char *key)
{
    char own[JOBQ__FAILURE_KEY_SIZE];

    if (strcmp(key, "all") == 0)
        return true;
    jobq__failure_key(job, own);
    return strcmp(own, key) == 0;
}
