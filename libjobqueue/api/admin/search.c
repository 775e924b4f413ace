/* SPDX-License-Identifier: MIT
 *
 * Searches a job for text. Nothing here depends on the locale of the host program.
 */
#include "api/admin/search.h"

#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "util/str.h"

static bool is_alphanumeric(char c)
{
    return jobq__is_digit(c) || (jobq__to_lower(c) >= 'a' && jobq__to_lower(c) <= 'z');
}

/* A search for customer 42 must select neither customer 421 nor the UUIDs that contain "42". */
static bool contains(const char *p, size_t n, const char *text)
{
    const size_t length = strlen(text);

    for (size_t start = 0, end = length; end <= n; start++, end++)
        if (jobq__to_lower(p[start]) == jobq__to_lower(*text) &&
            jobq__str_icontains(p + start, length, text) &&
            !(start > 0 && jobq__is_digit(p[start]) && is_alphanumeric(p[start - 1])) &&
            !(end < n && jobq__is_digit(p[end - 1]) && is_alphanumeric(p[end])))
            return true;
    return false;
}

static bool string_contains(const char *string, const char *text)
{
    return string && contains(string, strlen(string), text);
}

static bool token_contains(const jobq_token *token, const char *text)
{
    char digits[24] = "";

    if (token->kind == JOBQ_STR || token->kind == JOBQ_BYTES)
        return contains(token->as.text.p, token->as.text.n, text);
    if (token->kind == JOBQ_INT)
        snprintf(digits, sizeof(digits), "%" PRId64, token->as.integer);
    else if (token->kind == JOBQ_UINT)
        snprintf(digits, sizeof(digits), "%" PRIu64, token->as.unsigned_integer);
    return string_contains(digits, text);
}

static bool json_contains(int format, const void *p, size_t n, const char *text)
{
    char *json = NULL;
    const bool found =
        jobq_payload_to_json(format, p, n, &json, &n) == 0 && contains(json, n, text);

    jobq_text_free(json);
    return found;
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
    return strpbrk(text, "\"[]{},") && json_contains(format, p, n, text);
}

bool jobq__job_contains(const jobq_info *job, const char *text, jobq_reader *reader)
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
        if (contains(body, n, text))
            return true;
    if (jobq_info_error(job, &class_name, &message, NULL, NULL) &&
        (string_contains(class_name, text) || string_contains(message, text)))
        return true;
    if (!reader)
        return false;
    body = jobq_info_visible_body(job, &n, &format);
    if (body_contains(reader, format, body, n, text))
        return true;
    body = jobq_info_result(job, &n, &format, NULL);
    return body_contains(reader, format, body, n, text);
}
