/* SPDX-License-Identifier: MIT
 *
 * The entry point of the command line: parses the arguments and runs the command.
 */
#include <errno.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "config/hints.h"
#include "config/settings.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "console/options.h"
#include "util/duration.h"
#include "util/error.h"
#include "util/str.h"

enum { DEFAULT_PAGE_SIZE = 50 };

/* ---- errors for unknown and misplaced options ------------------------------------------------ */

static const char *candidate_at(void *user_data, size_t i)
{
    const jobq__arg_list *list = user_data;

    return i < list->count ? list->items[i] : NULL;
}

static const char *nearest_option(jobq__cli *cli, const char *name)
{
    jobq__arg_list known = {0};
    jobq__option_view option;

    for (size_t i = 0; jobq__option_at(&cli->binding, cli->command, i, &option); i++)
        if (jobq__arg_list_add(cli, &known, jobq__cli_format(cli, "%s", option.name)) != 0)
            return NULL;
    return jobq__str_nearest(name, candidate_at, &known);
}

/* Lists where the option is valid: commands, the DSN or handler registration. Returns "" if the
 * option is unknown. */
static const char *list_valid_uses(const jobq__cli *cli, const char *name, jobq__buf *out)
{
    jobq__option_view option;
    const jobq__command *command;
    size_t i;

    for (i = 0; (command = jobq__command_at(i)) != NULL; i++)
        if (jobq__option_find(cli, command, name, &option) && option.description) /* not hidden */
            jobq__buf_addf(out, "%s\"%s\"", out->n ? ", " : "", command->name);
    for (i = 0; jobq__option_in_scope(JOBQ_SCOPE_CONNECTION, i, &option); i++)
        if (strcmp(option.name, name) == 0)
            jobq__buf_addf(out, "%sthe DSN (--dsn=\"...?%s=...\")", out->n ? ", " : "",
                           option.conf_name);
    for (i = 0; out->n == 0 && jobq__option_in_scope(JOBQ_SCOPE_HANDLER, i, &option); i++)
        if (strcmp(option.name, name) == 0)
            jobq__buf_adds(out, "handlers (set it when registering the handler)");
    return jobq__buf_text(out);
}

/* Rejects the source option of another binding by saying whose it is. Returns 0 for other names. */
static int reject_other_programs_option(jobq__cli *cli, const char *name)
{
    static const struct {
        const char *name, *owner;
    } sources[] = {
        {"exec", "the jobqueue program"},
        {"bootstrap", "PHP's JobQueue\\Console::run($argv), when called without a worker"},
        {"app", "python -m jobqueue"}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(sources); i++)
        if (strcmp(name, sources[i].name) == 0)
            return jobq__cli_usage(
                cli, "\"%s\" does not accept --%s in this program; it is an option of %s",
                cli->command ? cli->command->name : "work", name, sources[i].owner);
    return 0;
}

/* Prints the most helpful error for an option that the command does not accept. */
static int reject_option(jobq__cli *cli, const char *name)
{
    jobq__buf buffer = {0};
    const char *uses = jobq__cli_format(cli, "%s", list_valid_uses(cli, name, &buffer));
    const char *nearest = nearest_option(cli, name);
    const jobq__option_hint *hint = jobq__option_hint_find(name);
    char option[JOBQ__OPTION_NAME_SIZE];

    jobq__buf_free(&buffer);
    /* Celery's users will try --concurrency, which here is an option of "limit". */
    if (jobq__command_is(cli->command, "work") && strcmp(name, "concurrency") == 0)
        return jobq__cli_usage(cli, "unknown option --concurrency, did you mean --processes?");
    if (*uses && cli->command)
        return jobq__cli_usage(cli, "\"%s\" does not accept --%s; it is an option of %s",
                               cli->command->name, name, uses);
    if (*uses)
        return jobq__cli_usage(
            cli, "option --%s must come after the command; it is an option of %s", name, uses);
    if (reject_other_programs_option(cli, name))
        return JOBQ__EXIT_USAGE;
    if (nearest)
        return jobq__cli_usage(cli, "unknown option --%s, did you mean --%s?", name, nearest);
    if (hint && cli->conf)
        return jobq__cli_usage(
            cli, "unknown option --%s; %s %s", name, hint->text,
            jobq__conf_format_name(cli->conf, hint->option, option, sizeof(option)));
    if (cli->command)
        return jobq__cli_usage(cli, "unknown option --%s; see \"%s help %s\"", name, cli->program,
                               cli->command->name);
    return jobq__cli_usage(cli, "unknown option --%s; see \"%s help\"", name, cli->program);
}

/* ---- parsing --------------------------------------------------------------------------------- */

/* Options of Laravel's queue:work that Supervisor files pass, and that have no meaning here. */
static bool is_ignored(const jobq__cli *cli, const char *arg)
{
    return jobq__command_is(cli->command, "work") &&
           jobq__str_list_contains(
               "--daemon --force --no-interaction -n --ansi --no-ansi -v -vv -vvv", arg,
               strlen(arg));
}

/* Accepts --delay, which is Laravel's former name for the worker's --backoff. */
static const char *resolve_option_alias(const jobq__cli *cli, const char *name)
{
    const bool is_work = jobq__command_is(cli->command, "work");

    return is_work && strcmp(name, "delay") == 0 ? "backoff" : name;
}

/* Parses and stores "name=value" or "name", given without the dashes. `next` is the following
 * argument, or NULL. *consumed_next_out is set if it was consumed as the value. */
static int parse_long_option(jobq__cli *cli, const char *arg, const char *next,
                             bool *consumed_next_out)
{
    const char *equals = strchr(arg, '='), *value;
    jobq__option_view option;
    char name[sizeof(option.name)];
    size_t n = equals ? (size_t)(equals - arg) : strlen(arg);

    if (n >= sizeof(name))
        return jobq__cli_usage(cli, "unknown option --%.60s...", arg);
    memcpy(name, arg, n);
    name[n] = '\0';
    if (!jobq__option_find(cli, cli->command, resolve_option_alias(cli, name), &option))
        return reject_option(cli, name);

    value = equals ? equals + 1 : NULL;
    if (!value && jobq__option_needs_value(&option)) {
        if (!next || (strncmp(next, "--", 2) == 0))
            return jobq__cli_usage(cli, "option --%s needs a value: --%s=%s", name, name,
                                   option.placeholder);
        value = next;
        *consumed_next_out = true;
    }
    if (value && !jobq__option_needs_value(&option) && !option.conf_name)
        return jobq__cli_usage(cli, "option --%s takes no value", name);
    return jobq__option_apply(cli, &option, value);
}

static int reject_command(jobq__cli *cli, const char *name)
{
    const char *nearest = jobq__command_nearest(cli, name);

    if (nearest)
        return jobq__cli_usage(cli, "unknown command \"%s\", did you mean \"%s\"?", name, nearest);
    return jobq__cli_usage(cli, "unknown command \"%s\"; run \"%s help\" for a list", name,
                           cli->program);
}

/* Sets cli->command, and creates cli->conf if the command accepts library options. An alias may
 * imply an option: "failed" is "jobs --state=dead". */
static int parse_command(jobq__cli *cli, const char *name)
{
    const jobq__alias *alias = jobq__alias_find(name);
    bool consumed_next;

    cli->command = jobq__command_find(name);
    if (!cli->command)
        return reject_command(cli, name);

    if (cli->command->scope) {
        cli->conf = jobq_conf_new(cli->command->scope, JOBQ_STYLE_KEBAB);
        if (!cli->conf)
            return jobq__cli_out_of_memory(cli);
    }
    if (alias && alias->option)
        return parse_long_option(cli, alias->option + strlen("--"), /* next */ NULL,
                                 &consumed_next);
    return 0;
}

static int parse_positional(jobq__cli *cli, const char *arg)
{
    if (!cli->command)
        return parse_command(cli, arg);
    return jobq__arg_list_add(cli, &cli->parsed.args, arg);
}

/* "-" and negative numbers are positional arguments. */
static bool is_option(const char *arg)
{
    return arg[0] == '-' && arg[1] != '\0' && !(arg[1] >= '0' && arg[1] <= '9');
}

static int parse_option(jobq__cli *cli, const char *arg, const char *next, bool *consumed_next_out)
{
    *consumed_next_out = false;
    if (strcmp(arg, "--version") == 0 && !cli->command) {
        cli->command = jobq__command_find("help");
        return parse_positional(cli, "version");
    }
    if (is_ignored(cli, arg))
        return 0;
    if (arg[1] == '-')
        return parse_long_option(cli, arg + 2, next, consumed_next_out);
    if (strcmp(arg, "-h") == 0)
        return parse_long_option(cli, "help", next, consumed_next_out);
    return jobq__cli_usage(cli, "unknown option %s; only long options (--name=VALUE) are supported",
                           arg);
}

/* Sets cli->command, cli->parsed and cli->conf. */
static int parse_arguments(jobq__cli *cli, int argc, char *const *argv)
{
    bool options_allowed = true, consumed_next;
    int code = 0;

    for (int i = 1; i < argc && code == 0; i++) {
        if (!options_allowed || !is_option(argv[i])) {
            code = parse_positional(cli, argv[i]);
        } else if (strcmp(argv[i], "--") == 0) {
            options_allowed = false;
        } else {
            code = parse_option(cli, argv[i], i + 1 < argc ? argv[i + 1] : NULL, &consumed_next);
            i += consumed_next;
        }
    }
    return code;
}

/* ---- running --------------------------------------------------------------------------------- */

static int check_arguments(const jobq__cli *cli)
{
    const jobq__command *command = cli->command;
    size_t n = cli->parsed.args.count;

    if (cli->binding.ready_worker && cli->parsed.dsn)
        return jobq__cli_usage(
            cli, "--dsn cannot be used because the application has already created its worker");
    if (n < (size_t)command->min_args)
        return jobq__cli_usage(cli, "%s needs %s", command->name, command->arguments);
    if (command->max_args != JOBQ__ANY_NUMBER && n > (size_t)command->max_args)
        return jobq__cli_usage(cli, "%s: unexpected argument \"%s\"; usage: %s %s%s%s",
                               command->name, cli->parsed.args.items[command->max_args],
                               cli->program, command->name, *command->arguments ? " " : "",
                               command->arguments);
    return 0;
}

static int run_command(jobq__cli *cli)
{
    int code;

    if (cli->parsed.help)
        return jobq__cmd_help(cli);
    if (!cli->command)
        return jobq__cli_usage(cli, "no command given; run \"%s help\" for a list", cli->program);
    cli->if_missing = cli->command->if_missing;
    code = check_arguments(cli);
    if (code)
        return code;
    return cli->command->run ? cli->command->run(cli) : jobq__cmd_help(cli);
}

/* A full disk or closed pipe under stdout must not look like success. */
static int flush_output(const jobq__cli *cli, int code)
{
    bool failed = ferror(stdout) != 0;

    if (fflush(stdout) != 0 || failed) {
        jobq__cli_error(cli, "could not write to standard output: %s", strerror(errno));
        return code ? code : JOBQ__EXIT_FAILED;
    }
    return code;
}

int jobq_console_parse_duration(const char *option, const char *text, double *seconds_out)
{
    if (jobq__duration_parse(text, strlen(text), /* unit_s */ 1, seconds_out))
        return 0;
    return jobq__error_invalid(option,
                               "option \"%s\" must be a number of seconds or " JOBQ__DURATION_FORMAT
                               ", got \"%.64s\"",
                               option, text);
}

int jobq_console_main(const jobq_console *console, int argc, char *const *argv)
{
    jobq__cli cli = {.json = &(jobq__json){0}};
    int code;

    jobq__error_clear();
    /* A caller that was compiled against an older header passes a shorter struct. */
    if (console && console->size)
        memcpy(&cli.binding, console,
               console->size < sizeof(cli.binding) ? console->size : sizeof(cli.binding));
    cli.program = cli.binding.program ? cli.binding.program : "jobqueue";
    cli.program_file = argc > 0 ? argv[0] : NULL;
    cli.parsed.limit = DEFAULT_PAGE_SIZE;
    cli.parsed.filter.size = sizeof(jobq_filter);
    cli.parsed.wait_ms = cli.parsed.priority = cli.parsed.delay_ms = -1; /* not given */

    /* The parser's errors need the terminal's settings before --no-color is known. */
    jobq__terminal_detect(&cli.terminal, /* no_color */ false);
    code = parse_arguments(&cli, argc, argv);
    if (code == 0) {
        jobq__terminal_detect(&cli.terminal, cli.parsed.no_color);
        cli.json->out = jobq__cli_prints_json(&cli) ? stdout : NULL;
        code = run_command(&cli);
        jobq__json_end(cli.json);
    }

    code = flush_output(&cli, code);
    if (cli.owns_queue)
        jobq_queue_free(cli.queue);
    jobq_conf_free(cli.conf);
    jobq__arena_free(&cli.arena);
    return code;
}
