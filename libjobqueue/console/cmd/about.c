/* SPDX-License-Identifier: MIT
 *
 * The config, version and help commands, generated from the command and option tables.
 */
#include <string.h>

#include "console/console.h"
#include "util/str.h"

/* ---- config ---------------------------------------------------------------------------------- */

static const struct {
    int scope;
    const char *name;
} scopes[] = {{JOBQ_SCOPE_CONNECTION, "connection"},
              {JOBQ_SCOPE_WORKER, "worker"},
              {JOBQ_SCOPE_HANDLER, "handler"},
              {JOBQ_SCOPE_PUSH, "push"}};
enum { SCOPES = sizeof(scopes) / sizeof(scopes[0]) };

typedef struct {
    const char *name, *type, *range, *default_value, *description;
    int scopes;
} config_row;

static bool config_at(size_t i, config_row *row)
{
    return jobq_conf_describe(i, &row->name, &row->type, &row->range, &row->default_value,
                              &row->scopes, &row->description);
}

static void print_config_json(void)
{
    config_row row;
    jobq__json j;

    jobq__json_begin(&j, stdout);
    jobq__json_open(&j, NULL, '{');
    jobq__json_open(&j, "options", '[');
    for (size_t i = 0; config_at(i, &row); i++) {
        jobq__json_open(&j, NULL, '{');
        jobq__json_string(&j, "name", row.name);
        jobq__json_string(&j, "type", row.type);
        jobq__json_string(&j, "range", row.range);
        jobq__json_string(&j, "default", row.default_value);
        jobq__json_open(&j, "scopes", '[');
        for (size_t k = 0; k < SCOPES; k++)
            if (row.scopes & scopes[k].scope)
                jobq__json_string(&j, NULL, scopes[k].name);
        jobq__json_close(&j, ']');
        jobq__json_string(&j, "description", row.description);
        jobq__json_close(&j, '}');
    }
    jobq__json_close(&j, ']');
    jobq__json_close(&j, '}');
}

static const char *format_scopes(jobq__cli *cli, int set)
{
    const char *text = "";

    for (size_t k = 0; k < SCOPES; k++)
        if (set & scopes[k].scope)
            text = *text ? jobq__cli_format(cli, "%s, %s", text, scopes[k].name) : scopes[k].name;
    return text;
}

static void print_config(jobq__cli *cli)
{
    bool color = cli->terminal.color_out;
    config_row row;

    for (size_t i = 0; config_at(i, &row); i++) {
        printf("%s%s%s (%s)\n", jobq__terminal_style(color, JOBQ__STYLE_BOLD), row.name,
               jobq__terminal_style(color, JOBQ__STYLE_OFF), format_scopes(cli, row.scopes));
        printf("    %s\n", row.description);
        printf("    %s; default %s%s%s\n", row.type, row.default_value ? row.default_value : "none",
               strcmp(row.range, row.type) ? "; " : "",
               strcmp(row.range, row.type) ? row.range : "");
    }
    puts("\nSet connection options in the DSN (?read_timeout=5), worker and push options on the "
         "command line (--max-time=60), and handler options when registering the handler.");
}

int jobq__cmd_config(jobq__cli *cli)
{
    if (cli->parsed.json && !cli->parsed.quiet)
        print_config_json();
    if (jobq__cli_prints_text(cli))
        print_config(cli);
    return JOBQ__EXIT_OK;
}

/* ---- version --------------------------------------------------------------------------------- */

static void print_version_json(const jobq__cli *cli)
{
    jobq__json j;

    jobq__json_begin(&j, stdout);
    jobq__json_open(&j, NULL, '{');
    jobq__json_string(&j, "version", jobq_version());
    jobq__json_open(&j, "drivers", '[');
    for (size_t i = 0; jobq_driver_name(i); i++)
        jobq__json_string(&j, NULL, jobq_driver_name(i));
    jobq__json_close(&j, ']');
    jobq__json_string(&j, "runtime", cli->binding.runtime);
    jobq__json_close(&j, '}');
}

int jobq__cmd_version(jobq__cli *cli)
{
    if (cli->parsed.json && !cli->parsed.quiet)
        print_version_json(cli);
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

/* ---- help ------------------------------------------------------------------------------------ */

static void print_option(const jobq__option_view *o)
{
    char left[96];

    jobq__option_syntax(o, left, sizeof(left));
    printf("  %-28s %s\n", left, o->description);
    if (o->default_value && *o->placeholder)
        printf("  %-28s   default %s; %s\n", "", o->default_value, o->range);
    else if (o->range && *o->placeholder)
        printf("  %-28s   %s\n", "", o->range);
}

static void print_options(const jobq__cli *cli, const jobq__command *command, bool global)
{
    jobq__option_view o;
    bool any = false;

    for (size_t i = 0; jobq__option_at(&cli->binding, command, i, &o); i++) {
        if (o.global != global)
            continue;
        if (!any)
            puts(global ? "\nGlobal options:" : "\nOptions:");
        any = true;
        print_option(&o);
    }
}

static void print_commands(const jobq__cli *cli)
{
    const jobq__command *c;

    printf("Usage: %s COMMAND [OPTION...] [ARGUMENT...]\n\nCommands:\n", cli->program);
    for (size_t i = 0; (c = jobq__command_at(i)) != NULL; i++)
        printf("  %-8s %-18s %s\n", c->name, c->arguments, c->summary);
    print_options(cli, NULL, true);
    printf("\nRun \"%s help COMMAND\" for details. Commands also accept a \"queue:\" prefix, as "
           "in queue:work.\n",
           cli->program);
}

static void print_command(const jobq__cli *cli, const jobq__command *c)
{
    printf("Usage: %s %s [OPTION...]%s%s\n\n%s: %s.\n", cli->program, c->name,
           *c->arguments ? " " : "", c->arguments, c->name, c->summary);
    if (c->details)
        puts(c->details);
    if (c->aliases)
        printf("Aliases: %s\n", c->aliases);
    print_options(cli, c, false);
    print_options(cli, c, true);
    printf("\nExit codes: %s. All commands exit with 1 if the store is unreachable and 2 for "
           "invalid usage or configuration.\n",
           c->exits);
}

int jobq__cmd_help(jobq__cli *cli)
{
    const jobq__command *c = cli->command;
    const char *name =
        cli->parsed.args.count && !cli->parsed.help ? cli->parsed.args.items[0] : NULL;

    if (cli->parsed.man) {
        jobq__man_print(cli);
        return JOBQ__EXIT_OK;
    }
    if (cli->parsed.completion)
        return jobq__completion_print(cli, cli->parsed.completion);
    if (!cli->parsed.help || (c && c->run == jobq__cmd_help))
        c = name ? jobq__command_find(name) : NULL;
    if (name && !c)
        return jobq__cli_usage(cli, "unknown command \"%s\"; run \"%s help\" for a list", name,
                               cli->program);
    if (c)
        print_command(cli, c);
    else
        print_commands(cli);
    return JOBQ__EXIT_OK;
}
