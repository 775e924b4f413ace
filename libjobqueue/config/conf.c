/* SPDX-License-Identifier: MIT
 *
 * Option sets: name lookup, error messages, defaults and merging. conf_table.c defines the options,
 * and conf_parse.c parses their values.
 *
 * An option set (jobq_conf) holds the options of one scope, such as a connection, a worker or a
 * push. Its style is the spelling of its option names: max_time, maxTime or --max-time. A binding
 * is the PHP or Python extension.
 *
 * Every setter converts its value to text and parses that, so all types share one validation.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "config/conf_table.h"
#include "util/alloc.h"
#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

enum { NAME_SIZE = JOBQ__OPTION_NAME_SIZE };

/* ---- names ----------------------------------------------------------------------------------- */

static const char *format_name(int style, const char *snake, char *out, size_t size)
{
    size_t used = 0;
    bool upper = false;

    if (style == JOBQ_STYLE_KEBAB)
        used = (size_t)snprintf(out, size, "--");
    for (; *snake && used + 1 < size; snake++) {
        char c = *snake;

        if (c == '_' && style == JOBQ_STYLE_CAMEL) {
            upper = true;
            continue;
        }
        if (c == '_' && style == JOBQ_STYLE_KEBAB)
            c = '-';
        out[used++] = (char)(upper ? c - 'a' + 'A' : c);
        upper = false;
    }
    out[used] = '\0';
    return out;
}

const char *jobq__conf_format_name(const jobq_conf *conf, const char *snake, char *out, size_t size)
{
    return format_name(conf->style, snake, out, size);
}

const char *jobq__conf_format_merged_name(const jobq_conf *conf, const char *snake, char *out,
                                          size_t size)
{
    return format_name(conf->merged_style, snake, out, size);
}

/* Converts a name in any style to snake_case, truncating it if necessary. */
static void to_snake(const char *name, char out[NAME_SIZE])
{
    size_t used = 0;

    if (strncmp(name, "--", 2) == 0)
        name += 2;
    for (; *name && used + 2 < NAME_SIZE; name++) {
        char c = *name;

        if (c >= 'A' && c <= 'Z') {
            if (used)
                out[used++] = '_';
            c = (char)(c - 'A' + 'a');
        }
        out[used++] = (char)(c == '-' ? '_' : c);
    }
    out[used] = '\0';
}

const jobq__option *jobq__conf_find_option(const char *snake)
{
    for (size_t i = 0; i < jobq__option_count; i++)
        if (strcasecmp(jobq__options[i].name, snake) == 0)
            return &jobq__options[i];
    return NULL;
}

bool jobq__conf_is_option(const char *snake)
{
    return jobq__conf_find_option(snake) != NULL;
}

/* Returns the name of the i-th public option of the set's scope, or NULL past the end. The internal
 * options come last in the table. */
const char *jobq__conf_next_name(void *user_data, size_t i)
{
    const jobq_conf *conf = user_data;

    for (size_t k = 0; k < jobq__option_count && jobq__options[k].category != JOBQ_OPTION_INTERNAL;
         k++)
        if ((jobq__options[k].scopes & conf->scope) && i-- == 0)
            return jobq__options[k].name;
    return NULL;
}

/* Describes the first scope in a mask of JOBQ_SCOPE_* bits. The names are in the order of the
 * bits. */
static const char *scope_name(int scope)
{
    static const char *const names[] = {"the connection", "the worker", "the handler", "push",
                                        "a limit",        "a schedule", "a flow"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(names); i++)
        if (scope & 1 << i)
            return names[i];
    return "no scope";
}

static int fail_wrong_scope(const jobq_conf *conf, const jobq__option *option)
{
    char styled_name[NAME_SIZE];

    jobq__conf_format_name(conf, option->name, styled_name, sizeof(styled_name));
    return jobq__error_set_subject(JOBQ_ECONF, styled_name, strlen(styled_name),
                                   "option \"%s\" belongs to %s, not to %s", styled_name,
                                   scope_name(option->scopes), scope_name(conf->scope));
}

struct name_iterator {
    jobq_conf *conf;
    char last[NAME_SIZE]; /* holds the name that was returned last */
};

static const char *next_styled_name(void *user_data, size_t i)
{
    struct name_iterator *s = user_data;
    const char *name = jobq__conf_next_name(s->conf, i);

    return name ? jobq__conf_format_name(s->conf, name, s->last, sizeof(s->last)) : NULL;
}

/* Reports an unknown option that resembles no known one. Valid names are listed only for the
 * connection scope, because the bindings add options to the other scopes. */
static int fail_without_suggestion(jobq_conf *conf, const char *name)
{
    struct name_iterator name_iterator = {.conf = conf};
    char allowed[700];

    jobq__str_list(allowed, sizeof(allowed), next_styled_name, &name_iterator);
    return conf->scope == JOBQ_SCOPE_CONNECTION
               ? jobq__error_set_subject(JOBQ_ECONF, name, strlen(name),
                                         "unknown option \"%.64s\" (allowed: %s)", name, allowed)
               : jobq__error_set_subject(JOBQ_ECONF, name, strlen(name), "unknown option \"%.64s\"",
                                         name);
}

/* Options that the bindings handle themselves. They are listed here for spelling suggestions. */
static const struct {
    int scope;
    const char *name;
} binding_options[] = {{JOBQ_SCOPE_HANDLER, "failed"},
                       {JOBQ_SCOPE_PUSH | JOBQ_SCOPE_SCHEDULE, "context"},
                       {JOBQ_SCOPE_PUSH, "guard"}};

static const char *next_binding_option(void *user_data, size_t i)
{
    const jobq_conf *conf = user_data;

    for (size_t k = 0; k < JOBQ_ARRAY_LENGTH(binding_options); k++)
        if (conf->scope & binding_options[k].scope && i-- == 0)
            return binding_options[k].name;
    return NULL;
}

/* Reports an unknown option and suggests a similar one. The search uses both the snake_case form
 * and the name as given, because to_snake() garbles upper-case names like READ_TIMOUT. */
static int fail_unknown_option(jobq_conf *conf, const char *name, const char *snake)
{
    char styled_name[NAME_SIZE];
    const jobq__option *in_other_scope = jobq__conf_find_option(name);
    const char *suggestion = jobq__str_nearest(snake, jobq__conf_next_name, conf);

    if (!suggestion)
        suggestion = jobq__str_nearest(name, jobq__conf_next_name, conf);
    if (!suggestion && in_other_scope)
        return fail_wrong_scope(conf, in_other_scope);
    if (!suggestion)
        suggestion = jobq__str_nearest(name, next_binding_option, conf);
    if (!suggestion)
        return fail_without_suggestion(conf, name);
    return jobq__error_set_subject(
        JOBQ_ECONF, name, strlen(name), "unknown option \"%.64s\", did you mean \"%s\"?", name,
        jobq__conf_format_name(conf, suggestion, styled_name, sizeof(styled_name)));
}

/* Remembers the option that was found last. jobq_conf_set_value looks up a name to check the type,
 * and the setter that it calls looks it up again. */
static void cache_lookup(jobq_conf *conf, const jobq__option *option, const char *name)
{
    const size_t n = strlen(name);

    if (n >= sizeof(conf->cached_name))
        return;
    memcpy(conf->cached_name, name, n + 1);
    conf->cached_option = option;
}

/* Finds an option of the set's scope by name, and clears the thread's error. If there is none, it
 * sets the error and returns NULL. */
static const jobq__option *require_option(jobq_conf *conf, const char *name)
{
    char snake[NAME_SIZE], styled_name[NAME_SIZE];
    const jobq__option *option;
    const char *bare_name = name;

    jobq__error_clear();
    if (!conf || !name) {
        jobq__error_set(JOBQ_EINVAL, "conf and name must not be NULL");
        return NULL;
    }
    if (conf->cached_option && strcmp(name, conf->cached_name) == 0)
        return conf->cached_option;
    if (conf->style == JOBQ_STYLE_KEBAB && strncmp(bare_name, "--", 2) == 0)
        bare_name += 2;
    to_snake(name, snake);
    option = jobq__conf_find_option(snake);
    /* Reject a name that is spelled in another style, such as max_time for maxTime. */
    if (option) {
        const char *expected =
            jobq__conf_format_name(conf, option->name, styled_name, sizeof(styled_name));

        if (strcmp(bare_name, expected + (conf->style == JOBQ_STYLE_KEBAB ? strlen("--") : 0)) != 0)
            option = NULL;
    }
    if (!option)
        fail_unknown_option(conf, name, snake);
    else if (!(option->scopes & conf->scope))
        fail_wrong_scope(conf, option);
    else {
        cache_lookup(conf, option, name);
        return option;
    }
    return NULL;
}

/* ---- values ---------------------------------------------------------------------------------- */

static bool accepts_kind(const jobq__option *option, jobq_kind kind)
{
    return jobq__type_info[option->type].kinds & 1 << kind;
}

static int fail_invalid_value(const jobq_conf *conf, const jobq__option *option, const char *p,
                              size_t n)
{
    char styled_name[NAME_SIZE], printable[80];
    bool truncated = n >= sizeof(printable);
    const bool suggests_units =
        option->type == JOBQ__TYPE_SECONDS && conf->style == JOBQ_STYLE_KEBAB;
    /* A range such as "auto, or 0 to 100" cannot follow the words "an integer from". */
    const bool range_has_keyword = option->keywords && option->type == JOBQ__TYPE_INT;

    jobq__conf_format_name(conf, option->name, styled_name, sizeof(styled_name));
    jobq__str_one_line(printable, sizeof(printable), p, n);
    return jobq__error_invalid(
        styled_name, "option \"%s\" must be %s%s%s, got \"%s%s\"", styled_name,
        range_has_keyword ? "" : jobq__type_info[option->type].range_prefix, option->range,
        suggests_units ? ", or " JOBQ__DURATION_FORMAT : "", printable, truncated ? "..." : "");
}

/* Notes that the option was given explicitly, so that merging copies it and a reset restores it. */
static void mark_set(jobq_conf *conf, const jobq__option *option)
{
    if (!conf->is_set[option->offset])
        conf->set_rows[conf->set_count++] = (uint8_t)(option - jobq__options);
    conf->is_set[option->offset] = 1;
}

/* Handles `rc`, the result of parsing the text at `p`, and returns it. */
static int mark_set_or_report(jobq_conf *conf, const jobq__option *option, int rc, const char *p,
                              size_t n)
{
    if (rc == 0)
        mark_set(conf, option);
    else if (rc == JOBQ_EINVAL)
        fail_invalid_value(conf, option, p, n);
    return rc;
}

int jobq_conf_check(jobq_conf *conf, const char *name)
{
    return require_option(conf, name) ? 0 : jobq__error_code();
}

int jobq_conf_set(jobq_conf *conf, const char *name, const char *value, size_t n)
{
    const jobq__option *option = require_option(conf, name);

    if (!option)
        return jobq__error_code();
    if (!value)
        return fail_invalid_value(conf, option, "", 0);
    return mark_set_or_report(
        conf, option, jobq__option_parse(option, &conf->s, &conf->strings, value, n), value, n);
}

/* For an option that takes a time, the number is a Unix time, whose text form is "@SECONDS". A
 * boolean option accepts 0 and 1. */
int jobq_conf_set_double(jobq_conf *conf, const char *name, double value)
{
    const jobq__option *option = require_option(conf, name);
    char text[40];

    if (!option)
        return jobq__error_code();
    /* A whole number of up to 15 digits is faster to format as an integer. */
    if (fabs(value) < 1e15 && value == floor(value) && option->type != JOBQ__TYPE_TIME)
        snprintf(text, sizeof(text), "%lld", (long long)value);
    else
        jobq__format(text, sizeof(text), "%s%.15g", option->type == JOBQ__TYPE_TIME ? "@" : "",
                     value);
    if (option->type != JOBQ__TYPE_BOOL && !accepts_kind(option, JOBQ_INT))
        return fail_invalid_value(conf, option, text, strlen(text));
    return jobq_conf_set(conf, name, text, strlen(text));
}

int jobq_conf_set_int(jobq_conf *conf, const char *name, int64_t value)
{
    return jobq_conf_set_double(conf, name, (double)value);
}

int jobq_conf_set_bool(jobq_conf *conf, const char *name, bool value)
{
    const char *printable = value ? "true" : "false";
    const jobq__option *option = require_option(conf, name);

    if (!option)
        return jobq__error_code();
    if (option->type != JOBQ__TYPE_BOOL)
        return fail_invalid_value(conf, option, printable, strlen(printable));
    return jobq_conf_set(conf, name, printable, strlen(printable));
}

int jobq_conf_add(jobq_conf *conf, const char *name, const char *value, size_t n)
{
    const jobq__option *option = require_option(conf, name);
    jobq__settings before;
    int rc;

    if (!option)
        return jobq__error_code();
    if (!accepts_kind(option, JOBQ_LIST))
        return fail_invalid_value(conf, option, "a list", strlen("a list"));
    before = conf->s;
    if (!conf->is_set[option->offset] && option->type == JOBQ__TYPE_BACKOFF)
        conf->s.backoff = (jobq__backoff){0}; /* replace the default list */
    rc = value ? jobq__option_append(option, &conf->s, &conf->strings, value, n) : JOBQ_EINVAL;
    if (rc < 0)
        conf->s = before;
    return mark_set_or_report(conf, option, rc, value ? value : "", value ? n : 0);
}

/* ---- values of a binding --------------------------------------------------------------------- */

/* Sets an option to a timestamp. A time before 1970 counts as the start of 1970. */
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

int jobq_seconds_to_ms(double seconds, const char *name, int64_t *ms_out)
{
    if (isnan(seconds) || seconds < 0 || seconds > 1e12)
        return jobq__error_set(JOBQ_EINVAL, "%s must be a number of seconds, 0 or more", name);
    *ms_out = (int64_t)(seconds * 1000.0 + 0.5);
    if (*ms_out == 0 && seconds > 0)
        *ms_out = 1;
    return 0;
}

int jobq_conf_set_value(jobq_conf *conf, const char *name, const jobq_token *value,
                        bool numeric_strings, const char **expected_out)
{
    const jobq__option *option = require_option(conf, name);
    bool is_numeric_string;

    *expected_out = NULL;
    if (!option)
        return jobq__error_code();
    if (value->kind == JOBQ_NIL)
        return 0; /* null leaves the option unchanged */

    /* With numeric_strings, an option that takes a number also takes a string such as "5". */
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
    jobq__str_put_double(text, /* digits */ 15,
                         element->kind == JOBQ_INT ? (double)element->as.integer
                                                   : element->as.number);
    return jobq_conf_add(conf, name, text, strlen(text));
}

/* ---- sets ------------------------------------------------------------------------------------ */

static bool owns_strings(const jobq__option *option)
{
    return option->type == JOBQ__TYPE_TEXT || option->type == JOBQ__TYPE_KEYWORD ||
           option->type == JOBQ__TYPE_NAMES;
}

static jobq__settings defaults;
static pthread_once_t defaults_once = PTHREAD_ONCE_INIT;

/* Fills `defaults` from the table. String options stay NULL, so the result can be copied without
 * allocating. The code that uses such an option applies its default. */
static void parse_defaults(void)
{
    for (size_t i = 0; i < jobq__option_count; i++) {
        const jobq__option *option = &jobq__options[i];

        if (option->default_value && !owns_strings(option))
            jobq__option_parse(option, &defaults, NULL, option->default_value,
                               strlen(option->default_value));
    }
}

void jobq__settings_default(jobq__settings *s)
{
    pthread_once(&defaults_once, parse_defaults);
    *s = defaults;
}

jobq_conf *jobq_conf_new(int scope, int style)
{
    jobq_conf *conf;

    jobq__error_clear();
    conf = jobq__zalloc(sizeof(*conf));
    if (!conf) {
        jobq__error_nomem();
        return NULL;
    }
    conf->scope = scope;
    conf->style = conf->merged_style = style;
    jobq__settings_default(&conf->s);
    return conf;
}

void jobq_conf_free(jobq_conf *conf)
{
    if (!conf)
        return;
    jobq__arena_free(&conf->strings);
    jobq__free(conf);
}

void jobq_conf_set_style(jobq_conf *conf, int style)
{
    if (conf->style != style)
        conf->cached_option = NULL;
    conf->style = conf->merged_style = style;
}

static void unset_option(jobq_conf *conf, const jobq__option *option)
{
    conf->is_set[option->offset] = 0;
    jobq__option_restore(option, &conf->s, &defaults);
}

/* This runs for every push, so it restores only the options that were set. */
void jobq_conf_reset(jobq_conf *conf)
{
    if (!conf)
        return;
    conf->merged_style = conf->style;
    for (size_t i = 0; i < conf->set_count; i++)
        unset_option(conf, &jobq__options[conf->set_rows[i]]);
    conf->set_count = 0;
    jobq__arena_reset(&conf->strings);
}

int jobq__conf_merge_shared(jobq_conf *conf, const jobq_conf *overrides)
{
    conf->merged_style = overrides->merged_style;
    conf->is_work_command |= overrides->is_work_command;
    conf->check_queue_names |= overrides->check_queue_names;
    for (size_t i = 0; i < overrides->set_count; i++) {
        const jobq__option *option = &jobq__options[overrides->set_rows[i]];

        if (!(option->scopes & conf->scope))
            continue;
        if (jobq__option_copy(option, &conf->s, &conf->strings, &overrides->s) < 0)
            return jobq__error_nomem();
        mark_set(conf, option);
    }
    return 0;
}

int jobq_conf_merge(jobq_conf *conf, const jobq_conf *overrides)
{
    jobq__error_clear();
    if (!conf || !overrides || conf->scope != overrides->scope)
        return jobq__error_set(JOBQ_EINVAL,
                               "cannot merge option sets that are NULL or differ in scope");
    return jobq__conf_merge_shared(conf, overrides);
}

jobq_conf *jobq__conf_copy(const jobq_conf *conf)
{
    jobq_conf *copy = jobq_conf_new(conf->scope, conf->style);

    if (copy && jobq_conf_merge(copy, conf) < 0) {
        jobq_conf_free(copy);
        return NULL;
    }
    return copy;
}
