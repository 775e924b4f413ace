/* SPDX-License-Identifier: MIT
 *
 * Words the errors for an option that cannot be set, such as `unknown option "maxTme", did you mean
 * "maxTime"?`.
 */
#include "config/conf_errors.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

/* For example: option "priority" must be an integer from 0 to 9, got "high". */
int jobq__conf_fail_invalid_value(const jobq_conf *conf, const jobq__option *option, const char *p,
                                  size_t n)
{
    char styled_name[JOBQ__OPTION_NAME_SIZE], printable[80];
    bool truncated = n >= sizeof(printable);
    const bool suggests_units =
        option->type == JOBQ__TYPE_SECONDS && conf->style == JOBQ_STYLE_KEBAB;
    /* A range such as "auto, or 0 to 100" cannot follow the words "an integer from". */
    const bool range_has_keyword = option->keywords && option->type == JOBQ__TYPE_INT;
    const char *range_prefix = range_has_keyword ? "" : jobq__type_info[option->type].range_prefix;
    const char *units_hint = suggests_units ? ", or " JOBQ__DURATION_FORMAT : "";

    jobq__conf_format_name(conf, option->name, styled_name, sizeof(styled_name));
    jobq__str_one_line(printable, sizeof(printable), p, n);
    return jobq__error_invalid(styled_name, "option \"%s\" must be %s%s%s, got \"%s%s\"",
                               styled_name, range_prefix, option->range, units_hint, printable,
                               truncated ? "..." : "");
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

int jobq__conf_fail_wrong_scope(const jobq_conf *conf, const jobq__option *option)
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
    char allowed[700];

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
int jobq__conf_fail_unknown_option(jobq_conf *conf, const char *name, const char *snake)
{
    char styled_name[JOBQ__OPTION_NAME_SIZE];
    const jobq__option *in_other_scope = jobq__conf_find_option(name);
    const char *suggestion = find_similar_option(conf, name, snake);

    if (!suggestion && in_other_scope)
        return jobq__conf_fail_wrong_scope(conf, in_other_scope);
    if (!suggestion)
        suggestion = jobq__str_nearest(name, binding_option_at, conf);
    if (!suggestion)
        return fail_without_suggestion(conf, name);
    return jobq__error_set_subject(
        JOBQ_ECONF, name, strlen(name), "unknown option \"%.64s\", did you mean \"%s\"?", name,
        jobq__conf_format_name(conf, suggestion, styled_name, sizeof(styled_name)));
}
