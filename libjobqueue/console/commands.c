/* SPDX-License-Identifier: MIT
 *
 * The tables of commands and of their aliases, which drive parsing, help, the manual page and shell
 * completion.
 */
#include "console/commands.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "console/format/print.h"
#include "util/str.h"

static const char action_exit_codes[] =
    "0 success, even if no job matches, 1 some jobs were skipped or not found";

static const jobq__command commands[] = {
    {
        .name = "work",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "work --processes=4",
        .arguments = "[CONNECTION|DSN]",
        .summary = "start a worker and process jobs",
        .details = "Queues are processed in the order given. On SIGTERM, SIGINT, SIGQUIT or "
                   "SIGHUP, the worker finishes its running jobs and exits.",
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
        .details = "With --watch, select a queue with the up and down keys. Press \"p\" to pause "
                   "or resume it, \"r\" to retry its dead jobs, \"a\" to pause or resume all "
                   "queues, and \"q\" to quit.",
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .run = jobq__cmd_stats,
    },
    {
        .name = "jobs",
        .topic = JOBQ__TOPIC_FIND,
        .example = "jobs --state=dead --arg customer=42",
        .arguments = "[QUEUE|FLOW]",
        .summary = "list the jobs that match a filter, or the members of a flow",
        .details = "Jobs of all states are listed by default, but QUEUE without a filter lists "
                   "that queue's ready jobs, in execution order. --state=dead lists the "
                   "permanently failed jobs, newest first, or with --reason=cancelled the "
                   "cancelled ones. FLOW is the id of a flow, whose members also have the states "
                   "waiting (for other members), skipped and deleted.",
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 no jobs found, unless --state=dead is the only filter",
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
        .min_args = 1,
        .max_args = 1,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes =
            "0 the job succeeded, 1 the job is dead or was not found, or the wait timed out",
        .run = jobq__cmd_wait,
    },
    {
        .name = "flows",
        .topic = JOBQ__TOPIC_FIND,
        .example = "flows imports",
        .arguments = "[QUEUE]",
        .summary = "list flows and their progress, newest first",
        .details =
            "A flow is listed under the queue of its first job. A call with a single child job is "
            "not listed. The commands show, jobs, wait, cancel, retry and delete accept the id of "
            "a flow.",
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
                   "with --reason=cancelled. One that never started keeps a due time that is "
                   "still ahead. After a failed undo the undos continue, "
                   "and an undone job begins again.",
        .max_args = JOBQ__ANY_NUMBER,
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
        .min_args = 1,
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 some jobs were refused or not found",
        .run = jobq__cmd_rerun,
    },
    {
        .name = "delete",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "delete --name=SendInvoice --dry-run",
        .arguments = "[ID...]",
        .summary = "delete jobs that are not running",
        .details = "Without --state, a filter selects dead and cancelled jobs. A job is deleted "
                   "with its steps, logs, result and summary, and no failure hook runs. Inside "
                   "an application, the framework's record of the job is removed too.",
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = action_exit_codes,
        .run = jobq__cmd_delete,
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
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = action_exit_codes,
        .run = jobq__cmd_move,
    },
    {
        .name = "reschedule",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "reschedule invoice-42 --priority=9 --delay=0",
        .arguments = "ID...",
        .summary = "give waiting jobs another priority or time",
        .details = "A priority alone keeps the due time. A job that sleeps or waits in a step "
                   "takes only a priority, which also goes to the child jobs for which it waits. A "
                   "job with a group still waits for its group's turn.",
        .min_args = 1,
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .exit_codes = "0 success, 1 some jobs were skipped or not found",
        .run = jobq__cmd_reschedule,
    },
    {
        .name = "cancel",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "cancel --arg customer=42",
        .arguments = "[ID...]",
        .summary = "cancel waiting or running jobs",
        .details = "Without --state, a filter selects waiting jobs. A waiting job is marked dead, "
                   "and its failure hook runs (but not a Laravel job's \"failed\" method). "
                   "A running job is asked to stop, and counts as "
                   "done if its handler still returns normally. Use --hard to interrupt "
                   "the handler. Pending undos run first, in a worker. To undo a dead job, give "
                   "its id.",
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .max_args = JOBQ__ANY_NUMBER,
        .exit_codes = action_exit_codes,
        .run = jobq__cmd_cancel,
    },
    {
        .name = "signal",
        .topic = JOBQ__TOPIC_CHANGE,
        .example = "signal ID approved true",
        .arguments = "ID NAME [JSON]",
        .summary = "send a signal to a job",
        .details = "A signal may be sent before the wait. Its value is null by default.",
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
        .if_missing = JOBQ__IF_MISSING_EMPTY,
        .min_args = 1,
        .max_args = JOBQ__ANY_NUMBER,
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
        .arguments = "[QUEUE [GROUP]]",
        .summary = "list, set or remove concurrency limits, rate limits and quotas",
        .details = "Without options, lists the limits and their current usage. "
                   "With only QUEUE and GROUP, shows how much of its quota that group has used. "
                   "By default, a limit applies to the total of the queue's jobs. A GROUP that "
                   "ends with * applies separately to each group with that prefix. The options "
                   "replace all options that were set earlier for the same jobs.",
        .scope = JOBQ_SCOPE_LIMIT,
        .max_args = 2,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .exit_codes = "0 success, 1 the queue is unknown, or the limit to remove was not found",
        .run = jobq__cmd_limit,
    },
    {
        .name = "schedule",
        .topic = JOBQ__TOPIC_ADD,
        .example = "schedule nightly report.build --cron='0 3 * * *'",
        .arguments = "[NAME [JOB [JSON]]]",
        .summary = "list, create, control or preview periodic jobs",
        .details = "Without arguments, lists all schedules, or those of --queue. "
                   "With JOB and either --cron or --every, creates or updates the schedule NAME. "
                   "JSON is the payload. With only NAME, prints the next runs in local time. "
                   "With only --cron or --every, prints their next runs and stores nothing.",
        .scope = JOBQ_SCOPE_SCHEDULE,
        .max_args = 3,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .exit_codes = "0 success, 1 the schedule was not found, or --run found the queue full",
        .run = jobq__cmd_schedule,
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
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .exit_codes = "0 success, 1 a queue or worker is unknown",
        .run = jobq__cmd_pause,
    },
    {
        .name = "resume",
        .topic = JOBQ__TOPIC_LIMIT,
        .example = "resume mail --name=SendInvoice",
        .arguments = "[QUEUE...]",
        .summary = "resume paused queues, jobs or workers",
        .exit_codes = "0 success, 1 another pause still applies, or there was no such pause",
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_WARN,
        .run = jobq__cmd_resume,
    },
    {
        .name = "restart",
        .topic = JOBQ__TOPIC_WORKERS,
        .example = "restart --queue=mail",
        .arguments = "",
        .summary = "ask workers to restart; running jobs finish",
        .details =
            "Run this after a deployment. Workers exit as soon as no job runs. Until "
            "then, those with several processes start the new code beside the old. A process "
            "manager such as systemd or Supervisor must start them again.",
        .exit_codes = "0 success, 1 a queue or name matches no live worker",
        .if_missing = JOBQ__IF_MISSING_WARN,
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
        .if_missing = JOBQ__IF_MISSING_WARN,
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
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "status --max-age=5m --max-age=reports:2h --max-dead=10",
        .arguments = "[QUEUE...]",
        .summary = "check the health of workers and queues",
        .details = "Checks each QUEUE, or all queues, for missing or stuck workers, long waits, "
                   "recently dead jobs and overdue schedules, and whether the store is read-only "
                   "or nearly full. Paused jobs may wait. A threshold "
                   "with QUEUE: applies to that queue, and may be repeated for others. With "
                   "--quiet, only the problems are printed.",
        .max_args = JOBQ__ANY_NUMBER,
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .exit_codes = "0 healthy, 3 a problem was found",
        .run = jobq__cmd_status,
    },
    {
        .name = "serve",
        .topic = JOBQ__TOPIC_MONITOR,
        .example = "serve --read-only",
        .arguments = "",
        .summary = "serve the web dashboard, its JSON API and Prometheus metrics",
        .details = "Prints the URL, then one line for each change that is made through the server.",
        .if_missing = JOBQ__IF_MISSING_WARN,
        .run = jobq__cmd_serve,
    },
    {
        .name = "migrate",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "migrate",
        .arguments = "",
        .summary = "create or update the store's schema",
        .details = "Fails if a push would, for example because a privilege is missing.",
        .run = jobq__cmd_migrate,
    },
    {
        .name = "copy",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "copy redis://localhost",
        .arguments = "[SOURCE_DSN] TARGET_DSN",
        .summary = "copy the whole store into an empty one of any kind",
        .details = "Stop the workers and producers first. The source, by default the current "
                   "store, is paused afterwards. If the copy is interrupted, run it again.",
        .if_missing = JOBQ__IF_MISSING_FAIL,
        .min_args = 1,
        .max_args = 2,
        .exit_codes = "0 success, 1 a store is in use",
        .run = jobq__cmd_copy,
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
        .name = "help",
        .topic = JOBQ__TOPIC_SETUP,
        .example = "help retry",
        .arguments = "[COMMAND|options|version]",
        .summary = "show help for a command, all options, or the version",
        .details = "\"help options\" lists the library's options with their defaults, ranges and "
                   "scopes. \"help version\", or --version, also shows the available drivers.",
        .max_args = 1,
    },
};

/* The names of Laravel's queue commands, where they differ from ours. */
static const jobq__alias aliases[] = {
    {.name = "continue", .command = "resume"},
    {.name = "failed", .command = "jobs", .option = "--state=dead"},
    {.name = "flush", .command = "delete", .option = "--all", .needs_prefix = true},
    {.name = "forget", .command = "delete"},
    {.name = "listen", .command = "work", .option = "--reload"},
    {.name = "monitor", .command = "status", .option = "--monitor"},
    {.name = "prune-failed", .command = "delete", .option = "--hours=24"},
    {.name = "table", .command = "migrate", .needs_prefix = true},
};

enum { COMMAND_COUNT = JOBQ_ARRAY_LENGTH(commands), ALIAS_COUNT = JOBQ_ARRAY_LENGTH(aliases) };

const jobq__alias *jobq__alias_at(size_t i)
{
    return i < ALIAS_COUNT ? &aliases[i] : NULL;
}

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

    if (jobq__command_is(command, "work") && binding->source_option)
        return jobq__cli_format(cli, "%s %s --%s=%s", cli->program, command->example,
                                binding->source_option, binding->source_placeholder);
    return jobq__cli_format(cli, "%s %s", cli->program, command->example);
}

static const char *without_prefix(const char *name)
{
    const size_t n = strlen("queue:");

    return strncmp(name, "queue:", n) == 0 ? name + n : name;
}

const jobq__alias *jobq__alias_find(const char *name)
{
    const bool has_prefix = without_prefix(name) != name;

    for (const jobq__alias *alias = aliases; alias < aliases + ALIAS_COUNT; alias++)
        if (strcmp(alias->name, without_prefix(name)) == 0 && (has_prefix || !alias->needs_prefix))
            return alias;
    return NULL;
}

const jobq__command *jobq__command_find(const char *name)
{
    const jobq__alias *alias = jobq__alias_find(name);
    const char *wanted = alias ? alias->command : without_prefix(name);

    for (size_t i = 0; i < COMMAND_COUNT; i++)
        if (strcmp(commands[i].name, wanted) == 0)
            return &commands[i];
    return NULL;
}

/* Enumerates candidates for spelling suggestions: command names, then aliases. */
static const char *candidate_at(void *user_data, size_t i)
{
    (void)user_data;
    if (i < COMMAND_COUNT)
        return commands[i].name;
    return i - COMMAND_COUNT < ALIAS_COUNT ? aliases[i - COMMAND_COUNT].name : NULL;
}

const char *jobq__command_nearest(jobq__cli *cli, const char *name)
{
    const char *nearest = jobq__str_nearest(without_prefix(name), candidate_at, NULL);
    const bool needs_prefix = nearest && !jobq__command_find(nearest);

    /* Other programs have these commands. Their spelling would suggest the wrong ones. */
    if (strcmp(name, "worker") == 0)
        return "work";
    if (strcmp(name, "list") == 0)
        return "jobs";
    return needs_prefix ? jobq__cli_format(cli, "queue:%s", nearest) : nearest;
}
