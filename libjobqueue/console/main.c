/* SPDX-License-Identifier: MIT
 *
 * The entry point of the command line: parses the arguments and runs the command.
 */
#include <errno.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "console/parse.h"
#include "util/duration.h"
#include "util/error.h"

enum { DEFAULT_PAGE_SIZE = 50 };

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
    cli.parsed.wait_ms = -1; /* not given */

    /* The parser's errors need the terminal's settings before --no-color is known. */
    jobq__terminal_detect(&cli.terminal, /* no_color */ false);
    code = jobq__cli_parse(&cli, argc, argv);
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
