/* SPDX-License-Identifier: MIT
 *
 * Every setter converts its value to text and parses that, so all types share one validation.
 */
#include <jobqueue/sys/binding.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "config/conf_errors.h"
#include "config/conf_table.h"
#include "util/error.h"
#include "util/str.h"

static bool accepts_kind(const jobq__option *option, jobq_kind kind)
{
    return jobq__type_info[option->type].kinds & 1 << kind;
}

/* `rc` is the result of parsing the text at `p`, and is returned. */
static int mark_set_or_report(jobq_conf *conf, const jobq__option *option, int rc, const char *p,
                              size_t n)
{
    if (rc == 0)
        jobq__conf_mark_set(conf, option);
    else if (rc == JOBQ_EINVAL)
        jobq__conf_fail_invalid_value(conf, option, p, n);
    return rc;
}

int jobq_conf_set(jobq_conf *conf, const char *name, const char *value, size_t n)
{
    const jobq__option *option = jobq__conf_require_option(conf, name);

    if (!option)
        return jobq__error_code();
    if (!value)
        return jobq__conf_fail_invalid_value(conf, option, "", 0);
    return mark_set_or_report(
        conf, option, jobq__option_parse(option, &conf->s, &conf->strings, value, n), value, n);
}

/* For an option that takes a time, the number is a Unix time, whose text form is "@SECONDS". A
 * boolean option accepts 0 and 1. */
int jobq_conf_set_double(jobq_conf *conf, const char *name, double value)
{
    const jobq__option *option = jobq__conf_require_option(conf, name);
    char text[40];

    if (!option)
        return jobq__error_code();
    if (option->type == JOBQ__TYPE_TIME)
        jobq__format(text, sizeof(text), "@%.15g", value);
    else if (fabs(value) < 1e15 && value == floor(value))
        snprintf(text, sizeof(text), "%lld", (long long)value); /* faster than %g */
    else
        jobq__format(text, sizeof(text), "%.15g", value);

    /* The parser cannot reject a number for a string option, because it sees only the text. */
    if (option->type != JOBQ__TYPE_BOOL && !accepts_kind(option, JOBQ_INT))
        return jobq__conf_fail_invalid_value(conf, option, text, strlen(text));
    return jobq_conf_set(conf, name, text, strlen(text));
}

int jobq_conf_set_int(jobq_conf *conf, const char *name, int64_t value)
{
    return jobq_conf_set_double(conf, name, (double)value);
}

int jobq_conf_set_bool(jobq_conf *conf, const char *name, bool value)
{
    const char *printable = value ? "true" : "false";
    const jobq__option *option = jobq__conf_require_option(conf, name);

    if (!option)
        return jobq__error_code();
    if (option->type != JOBQ__TYPE_BOOL)
        return jobq__conf_fail_invalid_value(conf, option, printable, strlen(printable));
    return jobq_conf_set(conf, name, printable, strlen(printable));
}

/* After an error, the option keeps its value. */
int jobq_conf_add(jobq_conf *conf, const char *name, const char *value, size_t n)
{
    const jobq__option *option = jobq__conf_require_option(conf, name);
    jobq__settings before;
    int rc;

    if (!option)
        return jobq__error_code();
    if (!accepts_kind(option, JOBQ_LIST))
        return jobq__conf_fail_invalid_value(conf, option, "a list", strlen("a list"));
    before = conf->s;
    /* The first delay that is added to `backoff` replaces the default instead of extending it. */
    if (!conf->is_set[option->offset] && option->type == JOBQ__TYPE_BACKOFF)
        conf->s.backoff = (jobq__backoff){0};
    rc = value ? jobq__option_append(option, &conf->s, &conf->strings, value, n) : JOBQ_EINVAL;
    if (rc < 0)
        conf->s = before;
    return mark_set_or_report(conf, option, rc, value ? value : "", value ? n : 0);
}

/* A time before 1970 counts as the start of 1970. */
static int set_time(jobq_conf *conf, const char *name, const jobq_token *value)
{
    const int64_t seconds = value->as.time.seconds, end_of_9999 = 253402300799;
    char text[40];

    if (seconds >= end_of_9999)
        return jobq__error_invalid(name, "%s: the year must be 9999 or earlier", name);
    snprintf(text, sizeof(text), "@%lld.%03u", (long long)(seconds < 0 ? 0 : seconds),
             value->as.time.nanoseconds / 1000000);
    return jobq_conf_set(conf, name, text, strlen(text));
}

int jobq_conf_set_value(jobq_conf *conf, const char *name, const jobq_token *value,
                        bool numeric_strings, const char **expected_out)
{
    const jobq__option *option = jobq__conf_require_option(conf, name);
    bool is_numeric_string;

    *expected_out = NULL;
    if (!option)
        return jobq__error_code();
    if (value->kind == JOBQ_NIL)
        return 0; /* null leaves the option unchanged */

    is_numeric_string =
        numeric_strings && value->kind == JOBQ_STR && accepts_kind(option, JOBQ_INT);
    if (!is_numeric_string)
        *expected_out = jobq__option_expects(option, value);
    if (*expected_out)
        return jobq__error_invalid(name, "%s: expected %s", name, *expected_out);

    switch (value->kind) {
    case JOBQ_BOOL:
        return jobq_conf_set_bool(conf, name, value->as.boolean);
    case JOBQ_INT:
        return jobq_conf_set_int(conf, name, value->as.integer);
    case JOBQ_DOUBLE:
        return jobq_conf_set_double(conf, name, value->as.number);
    case JOBQ_STR:
        return jobq_conf_set(conf, name, value->as.text.p, value->as.text.n);
    case JOBQ_TIME:
        return set_time(conf, name, value);
    default: /* a list, whose elements follow through jobq_conf_add_value */
        /* Only the lists `tags` and `sensitive` may be empty. */
        if (value->as.count > 0 || strcmp(name, "tags") == 0 || strcmp(name, "sensitive") == 0)
            return 0;
        return jobq__error_invalid(
            name, "%s: the list is empty; omit the option to use its default", name);
    }
}

int jobq_conf_add_value(jobq_conf *conf, const char *name, const jobq_token *element,
                        const char **expected_out)
{
    char text[40];

    *expected_out = NULL;
    if (element->kind == JOBQ_STR)
        return jobq_conf_add(conf, name, element->as.text.p, element->as.text.n);
    if (element->kind != JOBQ_INT && element->kind != JOBQ_DOUBLE) {
        *expected_out = "a string or a number as each element";
        return jobq__error_invalid(name, "%s: expected %s", name, *expected_out);
    }
    if (element->kind == JOBQ_INT)
        jobq__format(text, sizeof(text), "%lld", (long long)element->as.integer);
    else
        jobq__str_put_double(text, /* digits */ 15, element->as.number);
    return jobq_conf_add(conf, name, text, strlen(text));
}

/* A positive duration is never rounded to 0, which would mean "off" or "forever". */
int jobq_seconds_to_ms(double seconds, const char *name, int64_t *ms_out)
{
    if (isnan(seconds) || seconds < 0 || seconds > 1e12)
        return jobq__error_set(JOBQ_EINVAL, "%s must be a number of seconds, 0 or more", name);
    *ms_out = (int64_t)(seconds * 1000.0 + 0.5);
    if (*ms_out == 0 && seconds > 0)
        *ms_out = 1;
    return 0;
}
