/* SPDX-License-Identifier: MIT
 *
 * The command table, which drives parsing, help, the manual page and shell completion.
 */
#include "console/commands.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "console/format/print.h"
#include "util/str.h"

static const char action_exit_codes[] =
    "0 success, 1 no job matched, or some jobs were skipped or not found";

enum {
    ACTION_OPTIONS = JOBQ__OPTS_STATE | JOBQ__OPTS_FILTER | JOBQ__OPTS_ALL_JOBS |
                     JOBQ__OPTS_DRY_RUN | JOBQ__OPTS_FORCE
};

static const jobq__command commands[] = {
    {
        .name = "work",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "work --queue=high,default --processes=4",
        .aliases = {"listen"},
        .arguments = "[CONNECTION|DSN]",
        .summary = "start a worker and process jobs",
        .details = "Queues are processed in the order given. On SIGTERM, SIGINT, SIGQUIT or "
                   "SIGHUP, the worker finishes its running jobs and exits.",
        .options = JOBQ__OPTS_WORK,
        .scope = JOBQ_SCOPE_WORKER,
        .max_args = 1,
        .exit_codes = "0 normal shutdown, 1 unrecoverable store failure, 12 an inline worker "
                      "exceeded its memory limit, 13 a job was interrupted, 130 a second "
                      "Ctrl-C interrupted a job",
        .run = jobq__cmd_work,
    },
    {
        .name = "push",
        .topic = JOBQ__TOPIC_ADD,
        .example = "push mail.send '{\"to\": 7}' --delay=15m",
        .arguments = "[NAME [JSON] | -]",
        .summary = "add a job to a queue and print its id",
        .details = "JSON is the payload and defaults to null. \"push -\" reads one job per line "
                   "from standard input, as {\"name\": ..., \"payload\": ...}. A line may also "
                   "contain push options, spelled with underscores. \"push --raw\" without a name "
                   "reads the output of \"show --raw --json\".",
        .options = JOBQ__OPTS_CONTEXT | JOBQ__OPTS_RAW,
        .scope = JOBQ_SCOPE_PUSH,
        .max_args = 2,
        .exit_codes = "0 stored or skipped as a duplicate, 1 a job was rejected (for example, the "
                      "queue is full, the guard is false or the id exists)",
        .run = jobq__cmd_push,
    },
    {
        .name = "stats",
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "stats mail --minutes=15",
        .arguments = "[QUEUE...]",
        .summary = "show job counts for each queue",
        .options = JOBQ__OPTS_MINUTES,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .run = jobq__cmd_stats,
    },
    {
        .name = "jobs",
        .topic = JOBQ__TOPIC_FIND,
        .example = "jobs --arg customer=42 --newer-than=1d",
        .arguments = "[QUEUE|FLOW]",
        .summary = "list the jobs that match a filter, or the members of a flow",
        .details =
            "Jobs of all states are listed by default, but QUEUE without a filter lists that "
            "queue's ready jobs, in execution order. FLOW is the id of a flow, whose members "
            "also have the states waiting (for other members), skipped and deleted.",
        .options = JOBQ__OPTS_STATE | JOBQ__OPTS_FILTER | JOBQ__OPTS_PAGE | JOBQ__OPTS_BREAKDOWN,
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 no jobs found",
        .run = jobq__cmd_jobs,
    },
    {
        .name = "show",
        .topic = JOBQ__TOPIC_FIND,
        .example = "show ID",
        .arguments = "ID",
        .summary = "show the details of a job or flow",
        .details = "On a terminal, --raw adds the framework's payload, the library frames and the "
                   "internal options.",
        .options = JOBQ__OPTS_RAW,
        .min_args = 1,
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 job not found",
        .run = jobq__cmd_show,
    },
    {
        .name = "wait",
        .topic = JOBQ__TOPIC_FIND,
        .example = "wait ID --timeout=30s",
        .arguments = "ID",
        .summary = "wait for a job to finish and print its result as JSON",
        .details =
            "The job must have been pushed with --track. With --json, the output is the "
            "same as for \"show --json\". For a flow, the output is always that of \"show\".",
        .options = JOBQ__OPTS_WAIT,
        .min_args = 1,
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes =
            "0 the job succeeded, 1 the job is dead or was not found, or the wait timed out",
        .run = jobq__cmd_wait,
    },
    {
        .name = "dead",
        .topic = JOBQ__TOPIC_FIND,
        .example = "dead --queue=mail --newer-than=1h",
        .aliases = {"failed"},
        .arguments = "",
        .summary = "list dead (permanently failed) jobs, newest first",
        .details = "Use --reason=cancelled to list the cancelled jobs instead.",
        .options = JOBQ__OPTS_FILTER | JOBQ__OPTS_PAGE | JOBQ__OPTS_BREAKDOWN,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 no job matched the filter",
        .run = jobq__cmd_dead,
    },
    {
        .name = "flows",
        .topic = JOBQ__TOPIC_FIND,
        .example = "flows imports",
        .arguments = "[QUEUE]",
        .summary = "list flows and their progress, newest first",
        .details =
            "A flow is listed under the queue of its first job. The commands show, jobs, wait, "
            "cancel, retry and forget accept the id of a flow.",
        .options = JOBQ__OPTS_PAGE,
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .run = jobq__cmd_flows,
    },
    {
        .name = "retry",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "retry --name=SendInvoice --newer-than=2h",
        .arguments = "[ID...|all]",
        .summary = "requeue dead jobs, or run delayed jobs now",
        .details = "A filter selects dead jobs, whose attempt counters are reset, unless it has "
                   "--state=retrying or --state=delayed. Cancelled jobs are retried only by id or "
                   "with --reason=cancelled. After a failed undo the undos continue, "
                   "and an undone job begins again.",
        .options = ACTION_OPTIONS | JOBQ__OPTS_FRESH | JOBQ__OPTS_SET,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = action_exit_codes,
        .run = jobq__cmd_retry,
    },
    {
        .name = "rerun",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "rerun invoice-42 --set to=ada@example.com",
        .arguments = "ID...",
        .summary = "run done or dead jobs again, as new jobs",
        .details = "Prints the id of each new job, which has the old job's payload and options. "
                   "The old job stays as it is. A done job must have been kept by keep_done or "
                   "track.",
        .options = JOBQ__OPTS_SET,
        .min_args = 1,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 some jobs were refused or not found",
        .run = jobq__cmd_rerun,
    },
    {
        .name = "forget",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "forget --name=SendInvoice --dry-run",
        .aliases = {"queue:flush"},
        .arguments = "[ID...]",
        .summary = "delete jobs that are not running",
        .details =
            "Without --state, a filter selects dead and cancelled jobs, and an id any "
            "finished job or flow. No failure hooks run. The alias queue:flush implies --all. "
            "--state=any with --tag, --arg, --group or --search erases a person's jobs: it also "
            "deletes their child jobs and results, and runs no callback.",
        .options =
            ACTION_OPTIONS | JOBQ__OPTS_HOURS | JOBQ__OPTS_APPLICATION | JOBQ__OPTS_WITHOUT_UNDO,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = action_exit_codes,
        .run = jobq__cmd_forget,
    },
    {
        .name = "move",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "move --queue=emials --to=emails",
        .arguments = "[ID...] --to=QUEUE",
        .summary = "move jobs to another queue",
        .details = "A filter selects waiting jobs, unless it has --state=dead. The jobs keep their "
                   "ids, due times and order. Jobs that are pushed later, also by a moved job, go "
                   "to the queue that the application names.",
        .options = ACTION_OPTIONS | JOBQ__OPTS_TO,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = action_exit_codes,
        .run = jobq__cmd_move,
    },
    {
        .name = "prune",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "prune --older-than=7d",
        .aliases = {"prune-failed"},
        .arguments = "",
        .summary = "delete old dead jobs and expired completed jobs",
        .details = "Use --older-than or --hours to set how long dead jobs are kept. This command "
                   "is intended to run from cron.",
        .options =
            JOBQ__OPTS_FILTER | JOBQ__OPTS_DRY_RUN | JOBQ__OPTS_HOURS | JOBQ__OPTS_WITHOUT_UNDO,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 no dead job was old enough, or jobs were skipped",
        .run = jobq__cmd_prune,
    },
    {
        .name = "cancel",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "cancel --arg customer=42",
        .arguments = "[ID...]",
        .summary = "cancel waiting or running jobs",
        .details = "Without --state, a filter selects waiting jobs. A waiting job is marked dead, "
                   "and its failure hook runs. A running job is asked to stop, and counts as "
                   "done if its handler still returns normally. Use --hard to interrupt "
                   "the handler. Pending undos run first, in a worker. To undo a dead job, give "
                   "its id.",
        .options = ACTION_OPTIONS | JOBQ__OPTS_HARD,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .max_args = -1,
        .exit_codes = "0 success, 1 the filter or an id did not match a waiting or running job",
        .run = jobq__cmd_cancel,
    },
    {
        .name = "signal",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "signal ID approved true",
        .arguments = "ID NAME [JSON]",
        .summary = "send a signal to a job",
        .details = "A signal may be sent before the wait. Its value is null by default.",
        .options = JOBQ__OPTS_SIGNAL_KEY,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .min_args = 2,
        .max_args = 3,
        .exit_codes = "0 success, 1 the job is done or was not found",
        .run = jobq__cmd_signal,
    },
    {
        .name = "clear",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "clear imports",
        .arguments = "QUEUE...",
        .summary = "delete the waiting jobs of queues, after confirmation",
        .details = "Ready, delayed and blocked jobs are deleted permanently. "
                   "Running and dead jobs are kept.",
        .options = JOBQ__OPTS_FORCE | JOBQ__OPTS_WITHOUT_UNDO,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .min_args = 1,
        .max_args = -1,
        .exit_codes = "0 success, 1 not confirmed, or jobs were skipped",
        .run = jobq__cmd_clear,
    },
    {
        .name = "capacity",
        .topic = JOBQ__TOPIC_LIMIT,
        .example = "capacity imports 100000",
        .arguments = "QUEUE [N]",
        .summary = "show or set the maximum number of jobs in a queue",
        .details =
            "Ready, delayed, blocked, running and dead jobs all count towards the limit. A full "
            "queue rejects pushes, and existing jobs are never removed. Set N to 0 for no "
            "limit.",
        .min_args = 1,
        .max_args = 2,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .run = jobq__cmd_capacity,
    },
    {
        .name = "limit",
        .topic = JOBQ__TOPIC_LIMIT,
        .example = "limit mail --rate=100 --per=1m",
        .arguments = "QUEUE [GROUP]",
        .summary = "set or remove a concurrency or rate limit",
        .details = "By default, the limit applies to the total of the queue's jobs. A GROUP that "
                   "ends with * applies separately to each group with that prefix. The options "
                   "replace all options that were set earlier for the same jobs.",
        .options = JOBQ__OPTS_SELECTOR | JOBQ__OPTS_REMOVE_LIMIT,
        .scope = JOBQ_SCOPE_LIMIT,
        .min_args = 1,
        .max_args = 2,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .exit_codes = "0 success, 1 the limit to remove was not found",
        .run = jobq__cmd_limit,
    },
    {
        .name = "limits",
        .topic = JOBQ__TOPIC_LIMIT,
        .example = "limits mail",
        .arguments = "[QUEUE]",
        .summary = "list limits and their current usage",
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .run = jobq__cmd_limits,
    },
    {
        .name = "schedule",
        .topic = JOBQ__TOPIC_ADD,
        .example = "schedule nightly report.build --cron='0 3 * * *'",
        .arguments = "[NAME [JOB [JSON]]]",
        .summary = "create, control or preview a periodic job",
        .details = "With JOB and either --cron or --every, creates or updates the schedule NAME. "
                   "JSON is the payload. With only NAME, prints the next runs in local time. "
                   "Without NAME, prints the next runs of --cron or --every and stores nothing.",
        .options = JOBQ__OPTS_SCHEDULE | JOBQ__OPTS_CONTEXT,
        .scope = JOBQ_SCOPE_SCHEDULE,
        .max_args = 3,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .exit_codes = "0 success, 1 the schedule was not found, or --run found the queue full",
        .run = jobq__cmd_schedule,
    },
    {
        .name = "schedules",
        .topic = JOBQ__TOPIC_ADD,
        .example = "schedules",
        .arguments = "[QUEUE]",
        .summary = "list periodic jobs with their last and next runs",
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .run = jobq__cmd_schedules,
    },
    {
        .name = "pause",
        .topic = JOBQ__TOPIC_LIMIT,
        .example = "pause mail --name=SendInvoice --ttl=30m",
        .arguments = "[QUEUE...]",
        .summary = "pause queues, some of their jobs, a worker or a host",
        .details = "Running jobs finish normally, and pushes are still accepted. The global pause "
                   "set by --all is separate from the pauses of individual queues. The "
                   "pause of a host also holds for the workers that start there later.",
        .options = JOBQ__OPTS_SELECTOR | JOBQ__OPTS_ALL_QUEUES | JOBQ__OPTS_TTL,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_FAIL_IF_DEFAULT,
        .run = jobq__cmd_pause,
    },
    {
        .name = "resume",
        .topic = JOBQ__TOPIC_LIMIT,
        .example = "resume mail --name=SendInvoice",
        .aliases = {"continue"},
        .arguments = "[QUEUE...]",
        .summary = "resume paused queues, jobs or workers",
        .exit_codes = "0 success, 1 another pause still applies, or there was no such pause",
        .options = JOBQ__OPTS_SELECTOR | JOBQ__OPTS_ALL_QUEUES,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_FAIL_IF_DEFAULT,
        .run = jobq__cmd_resume,
    },
    {
        .name = "restart",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "restart --queue=mail",
        .arguments = "",
        .summary = "ask workers to restart; running jobs finish",
        .details = "Run this after a deployment. A worker with --rolling-restart starts the new "
                   "code at once. Other workers exit after their running jobs, and a process "
                   "manager such as systemd or Supervisor must start them again.",
        .exit_codes = "0 success, 1 a queue or name matches no live worker",
        .options = JOBQ__OPTS_WORKERS,
        .if_missing = JOBQ__IF_MISSING_FAIL_IF_DEFAULT,
        .run = jobq__cmd_restart,
    },
    {
        .name = "stop",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "stop web-3",
        .arguments = "WORKER",
        .summary = "shut down one worker, or the workers of a host",
        .details = "WORKER is an id or a host. As at SIGTERM, running jobs get the "
                   "worker's --drain period to finish. A process manager may start the worker "
                   "again; use \"pause --worker\" to keep a host from taking jobs.",
        .exit_codes = "0 success, 1 no live worker matches, or one cannot be stopped",
        .min_args = 1,
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_FAIL_IF_DEFAULT,
        .run = jobq__cmd_stop,
    },
    {
        .name = "workers",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "workers",
        .arguments = "",
        .summary = "list live workers, and their jobs at the last heartbeat",
        .details = "--json also lists each worker's handlers.",
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .run = jobq__cmd_workers,
    },
    {
        .name = "status",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "status mail",
        .arguments = "[QUEUE...]",
        .summary = "check that a worker is alive, or that each QUEUE has one",
        .details =
            "Prints the same as \"workers\". A worker that was killed counts until its "
            "lease expires. Laravel's queue:work and Symfony's messenger:consume do not report "
            "their queues.",
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 3 a worker is missing",
        .run = jobq__cmd_workers,
    },
    {
        .name = "top",
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "top --watch=5s",
        .arguments = "",
        .summary = "show an interactive view of queues and workers",
        .details = "Select a queue with the up and down keys. Press \"p\" to pause or resume it, "
                   "\"r\" to retry its dead jobs, \"a\" to pause or resume all queues, and \"q\" "
                   "to quit.",
        .options = JOBQ__OPTS_WATCH,
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .run = jobq__cmd_top,
    },
    {
        .name = "serve",
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "serve --read-only",
        .arguments = "",
        .summary = "serve the web dashboard, its JSON API and Prometheus metrics",
        .details = "Prints the URL, then one line for each change that is made through the server.",
        .options = JOBQ__OPTS_SERVE,
        .if_missing = JOBQ__IF_MISSING_FAIL_IF_DEFAULT,
        .run = jobq__cmd_serve,
    },
    {
        .name = "monitor",
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "monitor mail:1000 --max-age=5m",
        .arguments = "QUEUE:MAX...",
        .summary = "check queues against size and age thresholds",
        .details = "MAX applies to the backlog: ready, delayed, blocked and running jobs. With "
                   "--max-age, \":MAX\" is optional. Separate queues with spaces or commas.",
        .options = JOBQ__OPTS_AGE,
        .min_args = 1,
        .max_args = -1,
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .exit_codes = "0 all queues are within their thresholds, 3 a threshold was exceeded",
        .run = jobq__cmd_monitor,
    },
    {
        .name = "migrate",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "migrate",
        .aliases = {"queue:table"},
        .arguments = "",
        .summary = "create or update the store's schema",
        .run = jobq__cmd_migrate,
    },
    {
        .name = "copy",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "copy redis://localhost",
        .arguments = "[SOURCE_DSN] TARGET_DSN",
        .summary = "copy the whole store into an empty one of any kind",
        .details = "Stop the workers and producers first. The source, by default the current "
                   "store, is not changed. If the copy is interrupted, run it again.",
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .min_args = 1,
        .max_args = 2,
        .exit_codes = "0 success, 1 a store is in use",
        .run = jobq__cmd_copy,
    },
    {
        .name = "ping",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "ping",
        .arguments = "",
        .summary = "measure the round-trip time to the store",
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .run = jobq__cmd_ping,
    },
    {
        .name = "doctor",
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "doctor",
        .arguments = "",
        .summary = "check the store's configuration, the connection and the workers",
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .exit_codes = "0 no problems, 3 a problem was found",
        .run = jobq__cmd_doctor,
    },
    {
        .name = "config",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "config",
        .arguments = "",
        .summary = "list all options with their defaults, ranges and scopes",
        .run = jobq__cmd_config,
    },
    {
        .name = "version",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "version",
        .arguments = "",
        .summary = "show the version and the available drivers",
        .run = jobq__cmd_version,
    },
    {
        .name = "help",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "help retry",
        .arguments = "[COMMAND]",
        .summary = "show help for a command",
        .options = JOBQ__OPTS_GENERATE,
        .max_args = 1,
        .run = jobq__cmd_help,
    },
};

enum { COMMAND_COUNT = JOBQ_ARRAY_LENGTH(commands) };

const jobq__command *jobq__command_at(size_t i)
{
    return i < COMMAND_COUNT ? &commands[i] : NULL;
}

const char *jobq__topic_title(jobq__topic topic)
{
    static const char *const titles[JOBQ__TOPICS] = {
        [JOBQ__TOPIC_MONITOR] = "Monitor queues",
        [JOBQ__TOPIC_FIND] = "Find and inspect jobs",
        [JOBQ__TOPIC_CHANGE] = "Retry, change and delete jobs",
        [JOBQ__TOPIC_LIMIT] = "Pause and limit jobs",
        [JOBQ__TOPIC_WORKERS] = "Run and control workers",
        [JOBQ__TOPIC_ADD] = "Push and schedule jobs",
        [JOBQ__TOPIC_SETUP] = "Set up the store and get help"};

    return titles[topic];
}

const char *jobq__command_example(jobq__cli *cli, const jobq__command *command)
{
    const jobq_console *binding = &cli->binding;

    if ((command->options & JOBQ__OPTS_WORK) && binding->source_option)
        return jobq__cli_format(cli, "%s %s --%s=%s", cli->program, command->example,
                                binding->source_option, binding->source_placeholder);
    return jobq__cli_format(cli, "%s %s", cli->program, command->example);
}

static const char *without_prefix(const char *name)
{
    return strncmp(name, "queue:", 6) == 0 ? name + 6 : name;
}

const jobq__command *jobq__command_find(const char *name)
{
    for (const jobq__command *c = commands; c < commands + COMMAND_COUNT; c++) {
        if (strcmp(c->name, without_prefix(name)) == 0)
            return c;
        for (const char *const *alias = c->aliases; *alias; alias++)
            if (strcmp(*alias, name) == 0 || strcmp(*alias, without_prefix(name)) == 0)
                return c;
    }
    return NULL;
}

/* Enumerates candidates for spelling suggestions: command names, then aliases. */
static const char *candidate_at(void *user_data, size_t i)
{
    (void)user_data;
    if (i < COMMAND_COUNT)
        return commands[i].name;
    i -= COMMAND_COUNT;
    for (const jobq__command *c = commands; c < commands + COMMAND_COUNT; c++)
        for (const char *const *alias = c->aliases; *alias; alias++)
            if (i-- == 0)
                return *alias;
    return NULL;
}

const char *jobq__command_nearest(const char *name)
{
    const char *candidate;

    /* Some aliases exist only with the prefix, such as queue:flush. */
    for (size_t i = 0; (candidate = candidate_at(NULL, i)) != NULL; i++)
        if (strcmp(without_prefix(candidate), name) == 0)
            return candidate;
    return jobq__str_nearest(without_prefix(name), candidate_at, NULL);
}
