/* SPDX-License-Identifier: MIT
 *
 * A streaming JSON writer. To keep the output safe on a terminal, it escapes all control
 * characters, including C1 (U+0080 to U+009F), and replaces invalid UTF-8 with U+FFFD.
 */
#include "payload/json_writer.h"

#include <math.h>
#include <string.h>
#include <time.h>

#include "util/str.h"

jobq__json jobq__json_begin(FILE *out)
{
    fputc('{', out);
    return (jobq__json){.out = out, .depth = 1};
}

static bool is_c1_control(const char *p, size_t length)
{
    return length == 2 && (unsigned char)p[0] == 0xc2 && (unsigned char)p[1] < 0xa0;
}

/* `length` is the length of the UTF-8 sequence, or 0 for an invalid byte. */
static void put_character(FILE *out, const char *p, size_t length)
{
    unsigned char c = (unsigned char)*p;

    if (length == 0)
        fputs("\\ufffd", out);
    else if (c == '"' || c == '\\')
        fprintf(out, "\\%c", c);
    else if (c == '\n')
        fputs("\\n", out);
    else if (c < 0x20 || c == 0x7f)
        fprintf(out, "\\u%04x", c);
    else if (is_c1_control(p, length))
        fprintf(out, "\\u%04x", (unsigned char)p[1]);
    else
        fwrite(p, 1, length, out);
}

static void put_string(FILE *out, const char *p, size_t n)
{
    fputc('"', out);
    for (size_t i = 0; i < n;) {
        size_t length = jobq__utf8_step(p + i, n - i);

        put_character(out, p + i, length);
        i += length ? length : 1;
    }
    fputc('"', out);
}

static void begin_value(jobq__json *j, const char *key)
{
    if (j->needs_comma[j->depth])
        fputc(',', j->out);
    j->needs_comma[j->depth] = true;
    if (key) {
        put_string(j->out, key, strlen(key));
        fputc(':', j->out);
    }
}

void jobq__json_open(jobq__json *j, const char *key, char bracket)
{
    begin_value(j, key);
    fputc(bracket, j->out);
    j->depth++;
    j->needs_comma[j->depth] = false;
}

void jobq__json_close(jobq__json *j, char bracket)
{
    fputc(bracket, j->out);
    if (--j->depth == 0)
        fputc('\n', j->out);
}

void jobq__json_string_n(jobq__json *j, const char *key, const char *p, size_t n)
{
    begin_value(j, key);
    if (p)
        put_string(j->out, p, n);
    else
        fputs("null", j->out);
}

void jobq__json_string(jobq__json *j, const char *key, const char *string)
{
    jobq__json_string_n(j, key, string, string ? strlen(string) : 0);
}

void jobq__json_int(jobq__json *j, const char *key, int64_t value)
{
    begin_value(j, key);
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
    begin_value(j, key);
    fputs(value ? "true" : "false", j->out);
}

void jobq__json_null(jobq__json *j, const char *key)
{
    jobq__json_string_n(j, key, NULL, 0);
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
    char string[48];
    size_t n;

    n = at_ms > 0 && gmtime_r(&seconds, &tm) ? strftime(string, 40, "%Y-%m-%dT%H:%M:%S", &tm) : 0;
    if (n)
        n += (size_t)snprintf(string + n, sizeof(string) - n, ".%03dZ", (int)(at_ms % 1000));
    jobq__json_string_n(j, key, n ? string : NULL, n);
}

void jobq__json_print_safe(FILE *out, const char *p, size_t n)
{
    size_t from = 0;

    for (size_t i = 0; i < n; i++) {
        bool c1 = i + 1 < n && is_c1_control(p + i, 2);

        if (!c1 && (unsigned char)p[i] >= 0x20 && p[i] != 0x7f)
            continue;
        fwrite(p + from, 1, i - from, out);
        if (c1 || p[i] == 0x7f)
            fprintf(out, "\\u%04x", (unsigned char)p[i + c1]);
        else
            fputc(' ', out); /* valid JSON only has these between tokens */
        i += c1;
        from = i + 1;
    }
    fwrite(p + from, 1, n - from, out);
}

void jobq__json_raw(jobq__json *j, const char *key, const char *p, size_t n)
{
    begin_value(j, key);
    jobq__json_print_safe(j->out, p, n);
}

static void put_value(jobq__json *j, const jobq_field *field)
{
    const char *error = field->error;
    char *text = NULL;
    size_t n = 0;

    if (field->string &&
        jobq_payload_to_json((int)field->integer, field->string, field->length, &text, &n) < 0)
        error = jobq_error_message(jobq_error_last());
    jobq__json_raw(j, field->name, text ? text : "null", text ? n : strlen("null"));
    jobq_text_free(text);
    if (field->error_name)
        jobq__json_string(j, field->error_name, error);
}

void jobq__json_field(void *j, const jobq_field *field)
{
    switch (field->type) {
    case JOBQ_FIELD_NULL:
    case JOBQ_FIELD_STRING:
    case JOBQ_FIELD_STATE:
        jobq__json_string_n(j, field->name, field->string, field->length);
        break;
    case JOBQ_FIELD_VALUE:
        put_value(j, field);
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
