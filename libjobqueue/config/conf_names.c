/* SPDX-License-Identifier: MIT
 *
 * Finds options by name, and converts between the styles of a name: max_time, maxTime in PHP, and
 * --max-time on the command line. The table in conf_table.c uses the first.
 */
#include <jobqueue/sys/binding.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "config/conf_errors.h"
#include "config/conf_table.h"
#include "util/error.h"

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

const jobq__option *jobq__conf_require_option(jobq_conf *conf, const char *name)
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
        jobq__conf_fail_unknown_option(conf, name, snake);
        return NULL;
    }
    if (!(option->scopes & conf->scope)) {
        jobq__conf_fail_wrong_scope(conf, option);
        return NULL;
    }
    cache_lookup(conf, option, name);
    return option;
}

int jobq_conf_check(jobq_conf *conf, const char *name)
{
    return jobq__conf_require_option(conf, name) ? 0 : jobq__error_code();
}
