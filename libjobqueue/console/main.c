/* SPDX-License-Identifier: MIT
 *
 * The command table and the entry point of the command line.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "console/console.h"
#include "core/queue.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/worker.h"

static const char dead_job_exits[] =
    "0 success, 1 no job matched, or some jobs were skipped or not found";

static const jobq__command commands[] = {
    {
        .name = "work",
        .aliases = "listen",
        .arguments = "[CONNECTION|DSN]",
        .summary = "start a worker and process jobs",
        .details = "Queues are processed in the order given. On SIGTERM, SIGINT, SIGQUIT or "
                   "SIGHUP, the worker finishes its running jobs and exits.",
        .options = JOBQ__OPTS_WORK,
        .scope = JOBQ_SCOPE_WORKER,
        .max_args = 1,
        .exits = "0 normal shutdown, 1 unrecoverable store failure, 12 an inline worker "
                 "exceeded its memory limit, 13 a job was interrupted",
        .run = jobq__cmd_work,
    },
    {
        .name = "push",
        .arguments = "[NAME [JSON] | -]",
        .summary = "add a job to a queue and print its id",
        .details = "JSON is the payload and defaults to null. \"push -\" reads one job per line "
                   "from standard input, as {\"name\": ..., \"payload\": ...}. A line may also "
                   "contain push options, spelled with underscores. \"push --raw\" without a name "
                   "reads the output of \"show --raw --json\".",
        .options = JOBQ__OPTS_CONTEXT | JOBQ__OPTS_RAW | JOBQ__OPTS_GUARD,
        .scope = JOBQ_SCOPE_PUSH,
        .max_args = 2,
        .exits = "0 stored or skipped as a duplicate, 1 a job was rejected (for example, the "
                 "queue is full, the guard is false or the id exists)",
        .run = jobq__cmd_push,
    },
    {
        .name = "stats",
        .aliases = "status",
        .arguments = "[QUEUE...]",
        .summary = "show job counts for each queue",
        .options = JOBQ__OPTS_WATCH | JOBQ__OPTS_MINUTES,
        .max_args = -1,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 success",
        .run = jobq__cmd_stats,
    },
    {
        .name = "jobs",
        .arguments = "QUEUE",
        .summary = "list a queue's jobs in one state, in execution order",
        .options = JOBQ__OPTS_STATE | JOBQ__OPTS_PAGE,
        .min_args = 1,
        .max_args = 1,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 success, 1 no jobs found",
        .run = jobq__cmd_jobs,
    },
    {
        .name = "show",
        .arguments = "ID",
        .summary = "show the details of a job",
        .options = JOBQ__OPTS_RAW,
        .min_args = 1,
        .max_args = 1,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 success, 1 job not found",
        .run = jobq__cmd_show,
    },
    {
        .name = "wait",
        .arguments = "ID",
        .summary = "wait for a job to finish and print its result as JSON",
        .details = "The job must have been pushed with --track. With --json, the output is the "
                   "same as for \"show --json\".",
        .options = JOBQ__OPTS_WAIT,
        .min_args = 1,
        .max_args = 1,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 the job succeeded, 1 the job is dead or was not found, or the wait timed out",
        .run = jobq__cmd_wait,
    },
    {
        .name = "dead",
        .aliases = "failed",
        .arguments = "",
        .summary = "list dead (permanently failed) jobs, newest first",
        .options = JOBQ__OPTS_FILTER | JOBQ__OPTS_PAGE,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 success, 1 no job matched the filter",
        .run = jobq__cmd_failed,
    },
    {
        .name = "retry",
        .arguments = "[ID...|all]",
        .summary = "requeue dead jobs and reset their attempt counters",
        .options = JOBQ__OPTS_FILTER | JOBQ__OPTS_ALL_DEAD | JOBQ__OPTS_DRY_RUN,
        .max_args = -1,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = dead_job_exits,
        .run = jobq__cmd_retry,
    },
    {
        .name = "forget",
        .arguments = "[ID...]",
        .summary = "delete dead jobs",
        .options = JOBQ__OPTS_FILTER | JOBQ__OPTS_ALL_DEAD | JOBQ__OPTS_DRY_RUN,
        .max_args = -1,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = dead_job_exits,
        .run = jobq__cmd_forget,
    },
    {
        .name = "flush",
        .arguments = "",
        .summary = "delete all matching dead jobs without confirmation",
        .options = JOBQ__OPTS_FILTER | JOBQ__OPTS_ALL_DEAD | JOBQ__OPTS_DRY_RUN | JOBQ__OPTS_HOURS,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = dead_job_exits,
        .run = jobq__cmd_flush,
    },
    {
        .name = "prune",
        .aliases = "prune-failed",
        .arguments = "",
        .summary = "delete old dead jobs and expired completed jobs",
        .details = "Use --older-than or --hours to set how long dead jobs are kept. This command "
                   "is intended to run from cron.",
        .options = JOBQ__OPTS_FILTER | JOBQ__OPTS_DRY_RUN | JOBQ__OPTS_HOURS,
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 success, 1 no dead job was old enough",
        .run = jobq__cmd_prune,
    },
    {
        .name = "cancel",
        .arguments = "ID...",
        .summary = "cancel waiting or running jobs",
        .details = "A waiting job is marked dead. A running job is asked to stop, and counts as "
                   "done if its handler still returns normally. Use --hard to interrupt it.",
        .options = JOBQ__OPTS_HARD,
        .store = JOBQ__IF_MISSING_EMPTY,
        .min_args = 1,
        .max_args = -1,
        .exits = "0 success, 1 an id did not match a waiting or running job",
        .run = jobq__cmd_cancel,
    },
    {
        .name = "clear",
        .arguments = "QUEUE...",
        .summary = "delete the waiting jobs of queues, after confirmation",
        .details =
            "Ready and delayed jobs are deleted permanently. Running and dead jobs are kept.",
        .options = JOBQ__OPTS_FORCE,
        .store = JOBQ__IF_MISSING_EMPTY,
        .min_args = 1,
        .max_args = -1,
        .exits = "0 success, 1 not confirmed",
        .run = jobq__cmd_clear,
    },
    {
        .name = "capacity",
        .arguments = "QUEUE [N]",
        .summary = "show or set the maximum number of jobs in a queue",
        .details = "Ready, delayed, reserved and dead jobs all count towards the limit. A full "
                   "queue rejects pushes, and existing jobs are never removed. Set N to 0 for no "
                   "limit.",
        .min_args = 1,
        .max_args = 2,
        .store = JOBQ__IF_MISSING_WARN,
        .exits = "0 success",
        .run = jobq__cmd_capacity,
    },
    {
        .name = "pause",
        .arguments = "[QUEUE...]",
        .summary = "stop workers from fetching jobs from queues",
        .details = "Running jobs finish normally, and pushes are still accepted. The global pause "
                   "set by --all is separate from the pauses of individual queues.",
        .options = JOBQ__OPTS_ALL_QUEUES | JOBQ__OPTS_TTL,
        .max_args = -1,
        .store = JOBQ__IF_MISSING_WARN,
        .exits = "0 success",
        .run = jobq__cmd_pause,
    },
    {
        .name = "resume",
        .aliases = "continue",
        .arguments = "[QUEUE...]",
        .summary = "resume paused queues",
        .options = JOBQ__OPTS_ALL_QUEUES,
        .max_args = -1,
        .store = JOBQ__IF_MISSING_WARN,
        .exits = "0 success",
        .run = jobq__cmd_resume,
    },
    {
        .name = "restart",
        .arguments = "",
        .summary = "ask all workers to finish their running jobs and exit",
        .details = "Run this after a deployment. A process manager such as systemd or Supervisor "
                   "must start the workers again.",
        .store = JOBQ__IF_MISSING_WARN,
        .exits = "0 success",
        .run = jobq__cmd_restart,
    },
    {
        .name = "workers",
        .arguments = "",
        .summary = "list live workers",
        .store = JOBQ__IF_MISSING_EMPTY,
        .exits = "0 success",
        .run = jobq__cmd_workers,
    },
    {
        .name = "top",
        .arguments = "",
        .summary = "show an interactive view of queues and workers",
        .details = "Select a queue with the up and down keys. Press \"p\" to pause or resume it, "
                   "\"r\" to retry its dead jobs, \"a\" to pause or resume all queues, and \"q\" "
                   "to quit.",
        .options = JOBQ__OPTS_WATCH,
        .store = JOBQ__IF_MISSING_FAIL,
        .exits = "0 success",
        .run = jobq__cmd_top,
    },
    {
        .name = "monitor",
        .arguments = "QUEUE:MAX...",
        .summary = "check queues against size and age thresholds",
        .details = "MAX applies to the backlog: ready, delayed and reserved jobs. With --max-age, "
                   "\":MAX\" is optional. Separate queues with spaces or commas.",
        .options = JOBQ__OPTS_AGE,
        .min_args = 1,
        .max_args = -1,
        .store = JOBQ__IF_MISSING_FAIL,
        .exits = "0 all queues are within their thresholds, 3 a threshold was exceeded",
        .run = jobq__cmd_monitor,
    },
    {
        .name = "migrate",
        .aliases = "queue:table install",
        .arguments = "",
        .summary = "create or update the store's schema",
        .exits = "0 success",
        .run = jobq__cmd_migrate,
    },
    {
        .name = "ping",
        .arguments = "",
        .summary = "measure the round-trip time to the store",
        .store = JOBQ__IF_MISSING_WARN,
        .exits = "0 success",
        .run = jobq__cmd_ping,
    },
    {
        .name = "doctor",
        .arguments = "",
        .summary = "check the store's configuration, the connection and the workers",
        .options = JOBQ__OPTS_AUDIT,
        .store = JOBQ__IF_MISSING_WARN,
        .exits = "0 no problems, 3 a problem was found",
        .run = jobq__cmd_doctor,
    },
    {
        .name = "config",
        .arguments = "",
        .summary = "list all options with their defaults, ranges and scopes",
        .exits = "0 success",
        .run = jobq__cmd_config,
    },
    {
        .name = "version",
        .arguments = "",
        .summary = "show the version and the available drivers",
        .exits = "0 success",
        .run = jobq__cmd_version,
    },
    {
        .name = "help",
        .arguments = "[COMMAND]",
        .summary = "show help for a command",
        .options = JOBQ__OPTS_GENERATE,
        .max_args = 1,
        .exits = "0 success",
        .run = jobq__cmd_help,
    },
};

const jobq__command *jobq__command_at(size_t i)
{
    return i < sizeof(commands) / sizeof(commands[0]) ? &commands[i] : NULL;
}

/* Whether a space-separated list contains the word. */
static bool list_contains(const char *list, const char *word)
{
    size_t n = strlen(word);

    for (const char *p = list; p && (p = strstr(p, word)) != NULL; p++)
        if ((p == list || p[-1] == ' ') && (p[n] == ' ' || p[n] == '\0'))
            return true;
    return false;
}

const jobq__command *jobq__command_find(const char *name)
{
    const char *unprefixed = strncmp(name, "queue:", 6) == 0 ? name + 6 : name;

    if (*unprefixed == '\0' || strchr(unprefixed, ' '))
        return NULL;
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
        if (strcmp(commands[i].name, unprefixed) == 0 || list_contains(commands[i].aliases, name) ||
            list_contains(commands[i].aliases, unprefixed))
            return &commands[i];
    return NULL;
}

/* Enumerates candidates for spelling suggestions: command names, then unprefixed aliases. */
static const char *next_command(void *payload, size_t i)
{
    const size_t count = sizeof(commands) / sizeof(commands[0]);
    static const char *const aliases[] = {"install",      "status", "continue",
                                          "prune-failed", "listen", "failed"};
    const size_t others = sizeof(aliases) / sizeof(aliases[0]);

    (void)payload;
    if (i < count)
        return commands[i].name;
    return i - count < others ? aliases[i - count] : NULL;
}

const char *jobq__command_nearest(const char *name)
{
    return jobq__str_nearest(strncmp(name, "queue:", 6) == 0 ? name + 6 : name, next_command, NULL);
}

/* Whether the store's file is missing from an existing directory. The driver reports a missing
 * directory itself. */
static bool store_is_missing(jobq__cli *cli)
{
    const char *file = jobq__store_file(cli->queue->store);
    const char *slash = file ? strrchr(file, '/') : NULL;
    const char *directory =
        slash ? jobq__arena_copy(&cli->arena, file, slash > file ? (size_t)(slash - file) : 1)
              : NULL;

    return directory && access(file, F_OK) != 0 && errno == ENOENT && access(directory, X_OK) == 0;
}

/* Read-only commands must not create a store, because the path may be misspelled. Most print a
 * notice and use an empty store. Monitoring commands fail, since an empty store would look
 * healthy. */
static int handle_missing_store(jobq__cli *cli)
{
    const char *dsn = jobq_queue_dsn(cli->queue);
    const bool reported = cli->missing;

    cli->missing = cli->command->store != JOBQ__IF_MISSING_CREATE && store_is_missing(cli);
    if (!cli->missing)
        return 0;
    if (cli->command->store == JOBQ__IF_MISSING_WARN) {
        if (cli->queue->conf->s.migrate) /* otherwise the driver reports an error */
            jobq__cli_notice(cli, "creating a new store at %s", dsn);
        cli->missing = false;
        return 0;
    }
    if (cli->command->store == JOBQ__IF_MISSING_FAIL)
        return jobq__cli_usage(cli, "there is no store at %s", dsn);
    if (!reported)
        jobq__cli_notice(
            cli, "there is no store at %s; create it with \"%s migrate\" or by pushing a job", dsn,
            cli->program);
    cli->display_dsn = jobq__cli_format(cli, "%s", dsn);
    if (cli->owns_queue)
        jobq_queue_free(cli->queue);
    cli->owns_queue = jobq_queue_new("memory:", NULL, &cli->queue) == 0;
    return cli->owns_queue ? 0 : jobq__cli_fail(cli);
}

int jobq__cli_open(jobq__cli *cli)
{
    if (cli->owns_queue)
        jobq_queue_free(cli->queue);
    cli->owns_queue = false;
    if (cli->binding.ready_worker) {
        cli->queue = cli->binding.ready_worker->queue;
    } else if (jobq_queue_new(cli->parsed.dsn, NULL, &cli->queue) < 0) {
        return jobq__cli_fail(cli);
    } else {
        cli->owns_queue = true;
    }
    cli->display_dsn = jobq_queue_dsn(cli->queue);
    return handle_missing_store(cli);
}

static int check_arguments(const jobq__cli *cli)
{
    const jobq__command *c = cli->command;
    size_t n = cli->parsed.args.count;

    if (cli->binding.ready_worker && cli->parsed.dsn)
        return jobq__cli_usage(
            cli, "--dsn cannot be used because the application has already created its worker");
    if (n < (size_t)c->min_args)
        return jobq__cli_usage(cli, "%s needs %s", c->name, c->arguments);
    if (c->max_args >= 0 && n > (size_t)c->max_args)
        return jobq__cli_usage(cli, "%s: unexpected argument \"%s\"; usage: %s %s%s%s", c->name,
                               cli->parsed.args.items[c->max_args], cli->program, c->name,
                               *c->arguments ? " " : "", c->arguments);
    return 0;
}

static int run_command(jobq__cli *cli)
{
    int code;

    if (cli->parsed.help)
        return jobq__cmd_help(cli);
    if (!cli->command)
        return jobq__cli_usage(cli, "no command given; run \"%s help\" for a list", cli->program);
    code = check_arguments(cli);
    return code ? code : cli->command->run(cli);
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

int jobq_console_main(const jobq_console *console, int argc, char *const *argv)
{
    jobq__cli cli = {0};
    int code;

    jobq__error_clear();
    if (console && console->size)
        memcpy(&cli.binding, console,
               console->size < sizeof(cli.binding) ? console->size : sizeof(cli.binding));
    cli.program = cli.binding.program ? cli.binding.program : "jobqueue";
    cli.program_file = argc > 0 ? argv[0] : NULL;
    cli.parsed.limit = 50;
    cli.parsed.older_than_ms = cli.parsed.max_age_ms = cli.parsed.wait_ms = -1;
    jobq__terminal_detect(&cli.terminal, false);
    code = jobq__options_parse(&cli, argc, argv);
    if (code == 0) {
        jobq__terminal_detect(&cli.terminal, cli.parsed.no_color);
        code = run_command(&cli);
    }
    code = flush_output(&cli, code);
    if (cli.owns_queue)
        jobq_queue_free(cli.queue);
    jobq_conf_free(cli.conf);
    jobq__arena_free(&cli.arena);
    return code;
}
