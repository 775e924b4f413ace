/* SPDX-License-Identifier: MIT
 *
 * Option sets (jobq_conf). A set accepts and reports names in one style: max_time, maxTime or
 * --max-time. Every setter converts its value to text and parses that, so all types share one
 * validation.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "config/conf_table.h"
#include "config/hints.h"
#include "util/alloc.h"
#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

/* ---- option sets ----------------------------------------------------------------------------- */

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
        conf->cached_option = NULL; /* the name that was looked up last may now be misspelled */
    conf->style = conf->merged_style = style;
}

/* Notes that the option was given explicitly, so that merging copies it and a reset restores it. */
static void mark_set(jobq_conf *conf, const jobq__option *option)
{
    if (!conf->is_set[option->offset])
        conf->set_rows[conf->set_count++] = (uint8_t)(option - jobq__options);
    conf->is_set[option->offset] = 1;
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
    /* The result remembers whether the overrides came from the command line, so that later errors
     * say --max-time, for example, and the worker checks the queue names for typos. */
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

static void to_snake(const char *name, char out[JOBQ__OPTION_NAME_SIZE])
{
    size_t used = 0;

    if (strncmp(name, "--", 2) == 0)
        name += 2;
    /* Each character needs room for two bytes, because "T" becomes "_t". */
    for (; *name && used + 2 < JOBQ__OPTION_NAME_SIZE; name++) {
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

/* This runs for each option of a push, and the first letter rules out most rows cheaply. */
const jobq__option *jobq__conf_find_option(const char *snake)
{
    const char first = (char)jobq__to_lower(snake[0]);

    for (size_t i = 0; i < jobq__option_count; i++)
        if (jobq__options[i].name[0] == first && strcasecmp(jobq__options[i].name, snake) == 0)
            return &jobq__options[i];
    return NULL;
}

bool jobq__conf_is_option(const char *snake)
{
    return jobq__conf_find_option(snake) != NULL;
}

/* Leaves out the internal options, which come last in the table. */
const char *jobq__conf_next_name(void *user_data, size_t i)
{
    const jobq_conf *conf = user_data;
    size_t position = 0;

    for (size_t row = 0; row < jobq__option_count; row++) {
        const jobq__option *option = &jobq__options[row];

        if (option->category == JOBQ_OPTION_INTERNAL)
            break;
        if (!(option->scopes & conf->scope))
            continue;
        if (position == i)
            return option->name;
        position++;
    }
    return NULL;
}

/* ---- errors ---------------------------------------------------------------------------------- */

/* Returns the forms that an option accepts beyond those of its range, as a suffix for an error. */
static const char *describe_other_forms(const jobq_conf *conf, const jobq__option *option)
{
    if (conf->style != JOBQ_STYLE_KEBAB)
        return "";
    switch (option->type) {
    case JOBQ__TYPE_SECONDS:
        return ", or " JOBQ__DURATION_FORMAT;
    case JOBQ__TYPE_MEGABYTES:
        return ", or a size such as 512M or 2G";
    case JOBQ__TYPE_TIME:
    case JOBQ__TYPE_DEADLINE:
        return ", or " JOBQ__LOCAL_TIME_FORMAT;
    default:
        return "";
    }
}

/* For example: option "priority" must be an integer from 0 to 9, got "high". */
static int fail_invalid_value(const jobq_conf *conf, const jobq__option *option, const char *p,
                              size_t n)
{
    char styled_name[JOBQ__OPTION_NAME_SIZE], printable[80];
    bool truncated = n >= sizeof(printable);
    /* A range such as "auto, or 0 to 100" cannot follow the words "an integer from". */
    const bool range_has_keyword = option->keywords && option->type == JOBQ__TYPE_INT;
    const char *range_prefix = range_has_keyword ? "" : jobq__type_info[option->type].range_prefix;

    jobq__conf_format_name(conf, option->name, styled_name, sizeof(styled_name));
    jobq__str_one_line(printable, sizeof(printable), p, n);
    return jobq__error_invalid(
        styled_name, "option \"%s\" must be %s%s%s, got \"%s%s\"", styled_name, range_prefix,
        option->range, describe_other_forms(conf, option), printable, truncated ? "..." : "");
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
    char styled_name[JOBQ__OPTION_NAME_SIZE];

    jobq__conf_format_name(conf, option->name, styled_name, sizeof(styled_name));
    return jobq__error_set_subject(JOBQ_ECONF, styled_name, strlen(styled_name),
                                   "option \"%s\" belongs to %s, not to %s", styled_name,
                                   scope_name(option->scopes), scope_name(conf->scope));
}

struct name_iterator {
    jobq_conf *conf;
    char last[JOBQ__OPTION_NAME_SIZE]; /* holds the name that was returned last */
};

static const char *styled_name_at(void *user_data, size_t i)
{
    struct name_iterator *iterator = user_data;
    const char *name = jobq__conf_next_name(iterator->conf, i);

    return name ? jobq__conf_format_name(iterator->conf, name, iterator->last,
                                         sizeof(iterator->last))
                : NULL;
}

/* Reports an unknown option that resembles no known one. Valid names are listed only for the
 * connection scope, because the bindings add options to other scopes, whose lists would be
 * incomplete. */
static int fail_without_suggestion(jobq_conf *conf, const char *name)
{
    struct name_iterator name_iterator = {.conf = conf};
    const jobq__option_hint *hint = jobq__option_hint_find(name);
    char allowed[700], option[JOBQ__OPTION_NAME_SIZE];

    if (conf->scope != JOBQ_SCOPE_CONNECTION && hint)
        return jobq__error_set_subject(
            JOBQ_ECONF, name, strlen(name), "unknown option \"%s\"; %s %s", name, hint->text,
            jobq__conf_format_name(conf, hint->option, option, sizeof(option)));
    if (conf->scope != JOBQ_SCOPE_CONNECTION)
        return jobq__error_set_subject(JOBQ_ECONF, name, strlen(name), "unknown option \"%.64s\"",
                                       name);
    jobq__str_list(allowed, sizeof(allowed), styled_name_at, &name_iterator);
    return jobq__error_set_subject(JOBQ_ECONF, name, strlen(name),
                                   "unknown option \"%.64s\" (allowed: %s)", name, allowed);
}

/* Options that the bindings handle themselves. They are listed here for spelling suggestions. */
static const struct {
    int scope;
    const char *name;
} binding_options[] = {{JOBQ_SCOPE_HANDLER, "failed"},
                       {JOBQ_SCOPE_PUSH | JOBQ_SCOPE_SCHEDULE, "context"},
                       {JOBQ_SCOPE_PUSH, "guard"}};

static const char *binding_option_at(void *user_data, size_t i)
{
    const jobq_conf *conf = user_data;
    size_t position = 0;

    for (size_t row = 0; row < JOBQ_ARRAY_LENGTH(binding_options); row++) {
        if (!(binding_options[row].scope & conf->scope))
            continue;
        if (position == i)
            return binding_options[row].name;
        position++;
    }
    return NULL;
}

/* Returns a similar name in the set's scope, or NULL. The search uses both the snake_case form and
 * the name as given, because the snake_case form of an upper-case name like TRYS is t_r_y_s. */
static const char *find_similar_option(jobq_conf *conf, const char *name, const char *snake)
{
    const char *similar = jobq__str_nearest(snake, jobq__conf_next_name, conf);

    return similar ? similar : jobq__str_nearest(name, jobq__conf_next_name, conf);
}

/* Reports an unknown option with the first hint that applies: a similar option of this scope, the
 * scope to which the option belongs, or a similar option of the bindings. */
static int fail_unknown_option(jobq_conf *conf, const char *name, const char *snake)
{
    char styled_name[JOBQ__OPTION_NAME_SIZE];
    const jobq__option *in_other_scope = jobq__conf_find_option(name);
    const char *suggestion = find_similar_option(conf, name, snake);

    if (!suggestion && in_other_scope)
        return fail_wrong_scope(conf, in_other_scope);
    if (!suggestion)
        suggestion = jobq__str_nearest(name, binding_option_at, conf);
    if (!suggestion)
        return fail_without_suggestion(conf, name);
    return jobq__error_set_subject(
        JOBQ_ECONF, name, strlen(name), "unknown option \"%.64s\", did you mean \"%s\"?", name,
        jobq__conf_format_name(conf, suggestion, styled_name, sizeof(styled_name)));
}

/* ---- setters --------------------------------------------------------------------------------- */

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

/* Whether `name` is the option's name in this style, unlike max_time where maxTime is expected. The
 * leading dashes of a command-line option may be left out. */
static bool is_spelled_in_style(const char *name, const jobq__option *option, int style)
{
    char expected[JOBQ__OPTION_NAME_SIZE];

    format_name(style, option->name, expected, sizeof(expected));
    if (style == JOBQ_STYLE_KEBAB && strncmp(name, "--", 2) != 0)
        return strcmp(name, expected + strlen("--")) == 0;
    return strcmp(name, expected) == 0;
}

/* Returns the option that `conf` accepts under this name, or sets the error and returns NULL. */
static const jobq__option *require_option(jobq_conf *conf, const char *name)
{
    char snake[JOBQ__OPTION_NAME_SIZE];
    const jobq__option *option;

    jobq__error_clear();
    if (!conf || !name) {
        jobq__error_set(JOBQ_EINVAL, "conf and name must not be NULL");
        return NULL;
    }
    if (conf->cached_option && strcmp(name, conf->cached_name) == 0)
        return conf->cached_option;

    to_snake(name, snake);
    option = jobq__conf_find_option(snake);
    if (!option || !is_spelled_in_style(name, option, conf->style)) {
        fail_unknown_option(conf, name, snake);
        return NULL;
    }
    if (!(option->scopes & conf->scope)) {
        fail_wrong_scope(conf, option);
        return NULL;
    }
    cache_lookup(conf, option, name);
    return option;
}

int jobq_conf_check(jobq_conf *conf, const char *name)
{
    return require_option(conf, name) ? 0 : jobq__error_code();
}

static bool accepts_kind(const jobq__option *option, jobq_kind kind)
{
    return jobq__type_info[option->type].kinds & 1 << kind;
}

/* `rc` is the result of parsing the text at `p`, and is returned. */
static int mark_set_or_report(jobq_conf *conf, const jobq__option *option, int rc, const char *p,
                              size_t n)
{
    if (rc == 0)
        mark_set(conf, option);
    else if (rc == JOBQ_EINVAL)
        fail_invalid_value(conf, option, p, n);
    return rc;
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
    if (option->type == JOBQ__TYPE_TIME)
        jobq__format(text, sizeof(text), "@%.15g", value);
    else if (fabs(value) < 1e15 && value == floor(value))
        snprintf(text, sizeof(text), "%lld", (long long)value); /* faster than %g */
    else
        jobq__format(text, sizeof(text), "%.15g", value);

    /* The parser cannot reject a number for a string option, because it sees only the text. */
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

/* After an error, the option keeps its value. */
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
    const jobq__option *option = require_option(conf, name);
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
        /* Even an empty list of tags replaces earlier ones, and those that the job declares. */
        if (strcmp(name, "tags") == 0) {
            conf->s.tags = (jobq__names){0};
            mark_set(conf, option);
            return 0;
        }
        /* Of the other lists, only `sensitive` may be empty. */
        if (value->as.count > 0 || strcmp(name, "sensitive") == 0)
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
    if (isnan(seconds) || seconds < 0)
        return jobq__error_set(JOBQ_EINVAL, "%s must be a number of seconds, 0 or more", name);
    if (seconds > 1e12) /* probably a Unix time in milliseconds */
        return jobq__error_set(JOBQ_EINVAL, "%s must be a number of seconds up to 1e12, got %.15g",
                               name, seconds);
    *ms_out = (int64_t)(seconds * 1000.0 + 0.5);
    if (*ms_out == 0 && seconds > 0)
        *ms_out = 1;
    return 0;
}
