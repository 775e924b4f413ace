/* SPDX-License-Identifier: MIT
 *
 * A streaming JSON writer. To keep the output safe on a terminal, it escapes all control
 * characters, including C1 (U+0080 to U+009F), and replaces invalid UTF-8 with U+FFFD.
 */
#include "payload/json_writer.h"

#include <math.h>
#include <string.h>
#include <time.h>

#include "payload/arguments.h"
#include "payload/json_text.h"
#include "util/str.h"

jobq__json jobq__json_begin(FILE *out)
{
    fputc('{', out);
    return (jobq__json){.out = out, .depth = 1};
}

static void put_string(FILE *out, const char *p, size_t n)
{
    fputc('"', out);
    for (size_t i = 0; i < n;) {
        char text[JOBQ__JSON_ESCAPE_SIZE];

        i += jobq__json_escape(p + i, n - i, text);
        fputs(text, out);
    }
    fputc('"', out);
}

/* Writes what precedes a value: a comma if needed, and the key unless it is NULL. The first key
 * also opens the outermost object. Returns false if the writer has no output stream. */
static bool begin_value(jobq__json *j, const char *key)
{
    if (!j->out)
        return false;
    if (j->depth == 0 && key)
        *j = jobq__json_begin(j->out);
    if (j->needs_comma[j->depth])
        fputc(',', j->out);
    j->needs_comma[j->depth] = true;
    if (key) {
        put_string(j->out, key, strlen(key));
        fputc(':', j->out);
    }
    return true;
}

void jobq__json_open(jobq__json *j, const char *key, char bracket)
{
    if (!begin_value(j, key))
        return;
    fputc(bracket, j->out);
    j->depth++;
    j->needs_comma[j->depth] = false;
}

void jobq__json_close(jobq__json *j, char bracket)
{
    if (!j->out)
        return;
    fputc(bracket, j->out);
    if (--j->depth == 0)
        fputc('\n', j->out);
}

void jobq__json_end(jobq__json *j)
{
    if (j->depth == 1)
        jobq__json_close(j, '}');
}

void jobq__json_string_n(jobq__json *j, const char *key, const char *p, size_t n)
{
    if (!p)
        jobq__json_null(j, key);
    else if (begin_value(j, key))
        put_string(j->out, p, n);
}

void jobq__json_string(jobq__json *j, const char *key, const char *string)
{
    jobq__json_string_n(j, key, string, string ? strlen(string) : 0);
}

void jobq__json_int(jobq__json *j, const char *key, int64_t value)
{
    if (begin_value(j, key))
        fprintf(j->out, "%lld", (long long)value);
}

/* Writes 0 if the value is not finite. */
void jobq__json_real(jobq__json *j, const char *key, double value)
{
    char text[40];

    jobq__str_put_double(text, /* digits */ 15, isfinite(value) ? value : 0.0);
    jobq__json_raw(j, key, text, strlen(text));
}

void jobq__json_bool(jobq__json *j, const char *key, bool value)
{
    if (begin_value(j, key))
        fputs(value ? "true" : "false", j->out);
}

void jobq__json_null(jobq__json *j, const char *key)
{
    jobq__json_raw(j, key, "null", strlen("null"));
}

void jobq__json_limit(jobq__json *j, const char *key, int64_t value)
{
    if (value)
        jobq__json_int(j, key, value);
    else
        jobq__json_null(j, key);
}

void jobq__json_seconds(jobq__json *j, const char *key, int64_t ms)
{
    if (ms >= 0)
        jobq__json_real(j, key, (double)ms / 1000);
    else
        jobq__json_null(j, key);
}

void jobq__json_time(jobq__json *j, const char *key, int64_t at_ms)
{
    time_t seconds = (time_t)(at_ms / 1000);
    struct tm tm;
    char date_time[40], text[48];

    if (at_ms <= 0 || !gmtime_r(&seconds, &tm) ||
        !strftime(date_time, sizeof(date_time), "%Y-%m-%dT%H:%M:%S", &tm)) {
        jobq__json_null(j, key);
        return;
    }
    snprintf(text, sizeof(text), "%s.%03dZ", date_time, (int)(at_ms % 1000));
    jobq__json_string(j, key, text);
}

void jobq__json_raw(jobq__json *j, const char *key, const char *p, size_t n)
{
    if (begin_value(j, key))
        fwrite(p, 1, n, j->out);
}

/* ---- whole structs --------------------------------------------------------------------------- */

/* Writes a field that holds encoded application data, whose format is in field->integer. Data that
 * cannot be decoded becomes null. The reason goes into a second member, named field->error_name. */
static void put_payload_field(jobq__json *j, const jobq_field *field)
{
    const char *error = field->error;
    char *text = NULL;
    size_t n = 0;

    if (j->out && field->string &&
        jobq_payload_to_json((int)field->integer, field->string, field->length, &text, &n) < 0)
        error = jobq_error_message(jobq_error_last());
    jobq__json_raw(j, field->name, text ? text : "null", text ? n : strlen("null"));
    jobq_text_free(text);
    if (field->error_name)
        jobq__json_string(j, field->error_name, error);
}

static bool is_hidden(const jobq__json *j, const jobq_field *field)
{
    if (!field->name)
        return false;
    if (j->hides_credentials && field->type == JOBQ_FIELD_STRING &&
        strcmp(field->name, "arg") == 0 &&
        jobq__argument_is_credential((jobq_slice){field->string, strcspn(field->string, "=")}))
        return true;
    return j->hidden_fields &&
           jobq__str_list_contains(j->hidden_fields, field->name, strlen(field->name));
}

static void put_hidden_field(jobq__json *j, const jobq_field *field)
{
    char hidden[JOBQ__HIDDEN_SELECTOR_SIZE];

    /* A limit or pause whose "arg" is null would seem to be that of the whole queue. */
    if (strcmp(field->name, "arg") == 0)
        jobq__json_string(j, field->name, jobq__hide_selector_value(field->string, hidden));
    else
        jobq__json_null(j, field->name);
    if (field->error_name) /* that error can quote the value */
        jobq__json_null(j, field->error_name);
}

void jobq__json_field(void *j, const jobq_field *field)
{
    if (is_hidden(j, field)) {
        put_hidden_field(j, field);
        return;
    }
    switch (field->type) {
    case JOBQ_FIELD_NULL:
    case JOBQ_FIELD_STRING:
    case JOBQ_FIELD_STATE:
        jobq__json_string_n(j, field->name, field->string, field->length);
        break;
    case JOBQ_FIELD_VALUE:
        put_payload_field(j, field);
        break;
    case JOBQ_FIELD_BOOL:
        jobq__json_bool(j, field->name, field->integer);
        break;
    case JOBQ_FIELD_INT:
        jobq__json_int(j, field->name, field->integer);
        break;
    case JOBQ_FIELD_LIMIT:
        jobq__json_limit(j, field->name, field->integer);
        break;
    case JOBQ_FIELD_TIME:
        jobq__json_time(j, field->name, field->integer);
        break;
    case JOBQ_FIELD_REAL:
        jobq__json_real(j, field->name, field->real);
        break;
    case JOBQ_FIELD_LIST:
    case JOBQ_FIELD_MAP:
        jobq__json_open(j, field->name, field->type == JOBQ_FIELD_LIST ? '[' : '{');
        break;
    case JOBQ_FIELD_LIST_END:
    case JOBQ_FIELD_MAP_END:
        jobq__json_close(j, field->type == JOBQ_FIELD_LIST_END ? ']' : '}');
        break;
    }
}
