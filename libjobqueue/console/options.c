/* SPDX-License-Identifier: MIT
 *
 * The table of the console options, and the lookup of all options of a command.
 */
#include "console/options.h"

#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "console/format/print.h"
#include "console/option_table.h"
#include "util/str.h"

/* Copies a name, with dashes in place of underscores and spaces. */
static void copy_dashed(char *out, size_t size, const char *name)
{
    snprintf(out, size, "%s", name);
    while ((out = strpbrk(out, "_ ")) != NULL)
        *out = '-';
}

static void describe_console_option(const jobq__cli_option *option, jobq__option_view *out)
{
    memset(out, 0, sizeof(*out));
    copy_dashed(out->name, sizeof(out->name), option->name);
    copy_dashed(out->placeholder, sizeof(out->placeholder),
                option->placeholder ? option->placeholder : "");
    out->description = option->description;
    out->definition = option;
    out->section = option->commands ? JOBQ__SECTION_COMMON : JOBQ__SECTION_GLOBAL;
}

static void describe_source_option(const jobq_console *binding, jobq__option_view *out)
{
    describe_console_option(&jobq__source_option, out);
    copy_dashed(out->name, sizeof(out->name), binding->source_option);
    copy_dashed(out->placeholder, sizeof(out->placeholder), binding->source_placeholder);
    out->description = binding->source_help;
}

/* Writes the help's placeholder for a type of library option: by default, the type in capitals. */
static void type_placeholder(const char *type, char *out, size_t size)
{
    static const struct {
        const char *type, *placeholder;
    } placeholders[] = {{"boolean", ""},     {"integer", "N"},      {"seconds", "DURATION"},
                        {"megabytes", "MB"}, {"names", "NAME,..."}, {"weights", "N,..."}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(placeholders); i++)
        if (strcmp(type, placeholders[i].type) == 0) {
            copy_dashed(out, size, placeholders[i].placeholder);
            return;
        }
    copy_dashed(out, size, type);
    for (; *out; out++)
        if (*out >= 'a' && *out <= 'z')
            *out = (char)(*out - 'a' + 'A');
}

/* Counts down to the i-th option. Call it for each candidate, with *to_skip starting at i. */
static bool is_reached(size_t *to_skip)
{
    if (*to_skip == 0)
        return true;
    --*to_skip;
    return false;
}

bool jobq__option_in_scope(int scope, size_t i, jobq__option_view *out)
{
    size_t to_skip = i;
    jobq_option_info info;

    for (size_t k = 0; jobq_conf_describe(k, &info); k++) {
        if (!(info.scopes & scope) || !is_reached(&to_skip))
            continue;
        *out = (jobq__option_view){.description = info.description,
                                   .default_value = info.default_value,
                                   .range = info.range,
                                   .keywords = info.keywords,
                                   .conf_name = info.name,
                                   .section = info.category != JOBQ_OPTION_COMMON
                                                  ? JOBQ__SECTION_ADVANCED
                                                  : JOBQ__SECTION_COMMON};
        copy_dashed(out->name, sizeof(out->name), info.name);
        type_placeholder(info.type, out->placeholder, sizeof(out->placeholder));
        return true;
    }
    return false;
}

static bool accepts_option(const jobq__command *command, const jobq__cli_option *option)
{
    if (!option->commands) /* a global option */
        return true;
    return command &&
           jobq__str_list_contains(option->commands, command->name, strlen(command->name));
}

/* Whether the command takes the source option. An action does only if the binding can load an
 * application without running its worker. */
static bool accepts_source(const jobq_console *binding, const jobq__command *command)
{
    if (!command || !binding->source_option || !accepts_option(command, &jobq__source_option))
        return false;
    return jobq__command_is(command, "work") || binding->load;
}

/* The source option comes first, then the console options, then the library options. */
bool jobq__option_at(const jobq_console *binding, const jobq__command *command, size_t i,
                     jobq__option_view *out)
{
    size_t to_skip = i;

    if (accepts_source(binding, command) && is_reached(&to_skip)) {
        describe_source_option(binding, out);
        if (jobq__command_is(command, "delete"))
            out->description =
                "use this application's store, and also delete its records of the jobs";
        else if (!jobq__command_is(command, "work"))
            out->description = "use this application's store";
        return true;
    }

    for (size_t k = 0; k < jobq__cli_option_count; k++) {
        const jobq__cli_option *option = &jobq__cli_options[k];
        const bool is_visible = option->description != NULL;

        if (is_visible && accepts_option(command, option) && is_reached(&to_skip)) {
            describe_console_option(option, out);
            return true;
        }
    }

    if (!command || !command->scope || !jobq__option_in_scope(command->scope, to_skip, out))
        return false;
    /* A framework's work command counts the jobs of each child process, not of the whole worker. */
    if (binding->limits_per_child && strcmp(out->name, "max-jobs") == 0)
        out->description = "stop after this many jobs in one process";
    return true;
}

bool jobq__option_find(const jobq__cli *cli, const jobq__command *command, const char *name,
                       jobq__option_view *out)
{
    for (size_t i = 0; jobq__option_at(&cli->binding, command, i, out); i++)
        if (strcmp(out->name, name) == 0)
            return true;

    /* jobq__option_at skips the hidden options. */
    for (size_t i = 0; i < jobq__cli_option_count; i++)
        if (accepts_option(command, &jobq__cli_options[i]) &&
            strcmp(jobq__cli_options[i].name, name) == 0) {
            describe_console_option(&jobq__cli_options[i], out);
            return true;
        }
    return false;
}

bool jobq__option_needs_value(const jobq__option_view *view)
{
    return *view->placeholder != '\0';
}

const char *jobq__option_value_help(jobq__cli *cli, const jobq__option_view *view)
{
    const bool is_flag = !jobq__option_needs_value(view);

    /* A flag's values are worth showing only if it also takes "auto", or is on by default. */
    if (is_flag && view->range && strstr(view->range, "auto"))
        return view->range;
    if (is_flag && view->default_value && strcmp(view->default_value, "true") == 0)
        return jobq__cli_format(cli, "default true; turn it off with --%s=false", view->name);
    if (is_flag)
        return NULL;
    if (view->default_value)
        return jobq__cli_format(cli, "default %s; %s", view->default_value, view->range);
    return view->range;
}

int jobq__option_apply(jobq__cli *cli, const jobq__option_view *view, const char *value)
{
    return view->definition->set(cli, view->definition, value);
}
