/* SPDX-License-Identifier: MIT
 *
 * The help command, which describes the commands, the library's options or the version. Its text
 * comes from the command and option tables.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "console/format/print.h"
#include "console/help/generate.h"
#include "console/options.h"

/* ---- help options ---------------------------------------------------------------------------- */

static const struct {
    int scope;
    const char *name;
} scopes[] = {{JOBQ_SCOPE_CONNECTION, "connection"},
              {JOBQ_SCOPE_WORKER, "worker"},
              {JOBQ_SCOPE_HANDLER, "handler"},
              {JOBQ_SCOPE_PUSH, "push"},
              {JOBQ_SCOPE_LIMIT, "limit"},
              {JOBQ_SCOPE_SCHEDULE, "schedule"},
              {JOBQ_SCOPE_FLOW, "flow"}};
enum { SCOPE_COUNT = JOBQ_ARRAY_LENGTH(scopes) };

static void write_library_options_json(jobq__cli *cli)
{
    jobq_option_info option;

    jobq__json_open(cli->json, "options", '[');
    for (size_t i = 0; jobq_conf_describe(i, &option); i++) {
        jobq__json_open(cli->json, NULL, '{');
        jobq__json_string(cli->json, "name", option.name);
        jobq__json_string(cli->json, "type", option.type);
        jobq__json_string(cli->json, "range", option.range);
        jobq__json_string(cli->json, "default", option.default_value);
        jobq__json_open(cli->json, "scopes", '[');
        for (size_t k = 0; k < SCOPE_COUNT; k++)
            if (option.scopes & scopes[k].scope)
                jobq__json_string(cli->json, NULL, scopes[k].name);
        jobq__json_close(cli->json, ']');
        jobq__json_string(cli->json, "description", option.description);
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
}

static const char *format_scopes(jobq__cli *cli, int set)
{
    const char *list = "";

    for (size_t k = 0; k < SCOPE_COUNT; k++)
        if (set & scopes[k].scope)
            list = *list ? jobq__cli_format(cli, "%s, %s", list, scopes[k].name) : scopes[k].name;
    return list;
}

static void print_library_options(jobq__cli *cli)
{
    bool color = cli->terminal.color_out;
    jobq_option_info option;

    for (size_t i = 0; jobq_conf_describe(i, &option); i++) {
        printf("%s%s%s (%s)\n", jobq__terminal_style(color, JOBQ__STYLE_BOLD), option.name,
               jobq__terminal_style(color, JOBQ__STYLE_OFF), format_scopes(cli, option.scopes));
        printf("    %s\n", option.description);
        printf("    %s; default %s", option.type,
               option.default_value ? option.default_value : "none");
        if (strcmp(option.range, option.type) != 0) /* some ranges only repeat the type */
            printf("; %s", option.range);
        putchar('\n');
    }
    puts("\nSet connection options in the DSN (?read_timeout=5), worker and push options on the "
         "command line (--max-time=60), and handler options when registering the handler.");
}

static int show_options(jobq__cli *cli)
{
    write_library_options_json(cli);
    if (jobq__cli_prints_text(cli))
        print_library_options(cli);
    return JOBQ__EXIT_OK;
}

/* ---- help version ---------------------------------------------------------------------------- */

static int show_version(jobq__cli *cli)
{
    jobq__json_string(cli->json, "version", jobq_version());
    jobq__json_open(cli->json, "drivers", '[');
    for (size_t i = 0; jobq_driver_name(i); i++)
        jobq__json_string(cli->json, NULL, jobq_driver_name(i));
    jobq__json_close(cli->json, ']');
    jobq__json_string(cli->json, "runtime", cli->binding.runtime);
    if (!jobq__cli_prints_text(cli))
        return JOBQ__EXIT_OK;
    printf("jobqueue %s\ndrivers: ", jobq_version());
    for (size_t i = 0; jobq_driver_name(i); i++)
        printf("%s%s", i ? ", " : "", jobq_driver_name(i));
    putchar('\n');
    if (cli->binding.runtime)
        printf("runtime: %s\n", cli->binding.runtime);
    return JOBQ__EXIT_OK;
}

/* ---- help [COMMAND] -------------------------------------------------------------------------- */

/* Prints the command's options of one section, or nothing if it has none. --dsn is left out if the
 * application has already created its worker, which then determines the store. */
static void print_options(jobq__cli *cli, const jobq__command *command,
                          jobq__option_section section)
{
    static const char *const titles[] = {[JOBQ__SECTION_COMMON] = "Options",
                                         [JOBQ__SECTION_ADVANCED] = "Advanced options",
                                         [JOBQ__SECTION_GLOBAL] = "Global options"};
    jobq__option_view option;
    bool printed_title = false;
    const char *value_help;
    char syntax[96];

    for (size_t i = 0; jobq__option_at(&cli->binding, command, i, &option); i++) {
        if (option.section != section ||
            (cli->binding.ready_worker && strcmp(option.name, "dsn") == 0))
            continue;
        if (!printed_title)
            printf("\n%s:\n", titles[section]);
        printed_title = true;
        snprintf(syntax, sizeof(syntax), "--%s%s%s", option.name,
                 jobq__option_needs_value(&option) ? "=" : "", option.placeholder);
        printf("  %-28s %s\n", syntax, option.description);
        value_help = jobq__option_value_help(cli, &option);
        if (value_help)
            printf("  %-28s   %s\n", "", value_help);
    }
}

static bool takes_duration(const jobq__cli *cli, const jobq__command *command)
{
    jobq__option_view option;

    for (size_t i = 0; jobq__option_at(&cli->binding, command, i, &option); i++)
        if (strstr(option.placeholder, "DURATION"))
            return true;
    return false;
}

static void print_commands(jobq__cli *cli)
{
    const jobq__command *command;

    printf("Usage: %s COMMAND [OPTION...] [ARGUMENT...]\n", cli->program);
    for (jobq__topic topic = 0; topic < JOBQ__TOPICS; topic++) {
        printf("\n%s:\n", jobq__topic_title(topic));
        for (size_t i = 0; (command = jobq__command_at(i)) != NULL; i++)
            if (command->topic == topic)
                printf("  %-10s %s\n%15s$ %s\n", command->name, command->summary, "",
                       jobq__command_example(cli, command));
    }
    print_options(cli, NULL, JOBQ__SECTION_GLOBAL);
    printf("\nRun \"%s help COMMAND\" for details. Laravel's names, such as queue:work and "
           "queue:failed, are accepted too.\n",
           cli->program);
}

static void print_command(jobq__cli *cli, const jobq__command *command)
{
    printf("Usage: %s %s [OPTION...]%s%s\n\n%s: %s.\n", cli->program, command->name,
           *command->arguments ? " " : "", command->arguments, command->name, command->summary);
    if (command->details)
        puts(command->details);
    if (takes_duration(cli, command))
        puts("A DURATION is a number of seconds, or has units: 90s, 15m, 1h30m, 2d.");
    printf("\nExample:\n  $ %s\n", jobq__command_example(cli, command));
    print_options(cli, command, JOBQ__SECTION_COMMON);
    print_options(cli, command, JOBQ__SECTION_ADVANCED);
    print_options(cli, command, JOBQ__SECTION_GLOBAL);
    printf("\nExit codes: %s. All commands exit with 1 if the store is unreachable and 2 for "
           "invalid usage or configuration.\n",
           command->exit_codes ? command->exit_codes : "0 success");
}

static int show_subject(jobq__cli *cli, const char *name)
{
    const jobq__command *command = jobq__command_find(name);

    if (strcmp(name, "options") == 0)
        return show_options(cli);
    if (strcmp(name, "version") == 0)
        return show_version(cli);
    if (!command)
        return jobq__cli_usage(cli, "unknown command \"%s\"; run \"%s help\" for a list", name,
                               cli->program);
    print_command(cli, command);
    return JOBQ__EXIT_OK;
}

/* This also answers --help, in which case cli->command is another command or NULL. */
int jobq__cmd_help(jobq__cli *cli)
{
    if (cli->parsed.completion)
        return jobq__completion_print(cli, cli->parsed.completion);
    if (cli->command && !jobq__command_is(cli->command, "help"))
        return show_subject(cli, cli->command->name);
    if (cli->parsed.args.count > 0)
        return show_subject(cli, cli->parsed.args.items[0]);

    if (cli->parsed.man)
        jobq__man_print(cli);
    else
        print_commands(cli);
    return JOBQ__EXIT_OK;
}
