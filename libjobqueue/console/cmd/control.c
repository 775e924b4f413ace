/* SPDX-License-Identifier: MIT
 *
 * The pause, resume, restart, stop, signal and clear commands. They return once the store is
 * updated, without waiting for workers to react. A selector (--name, --tag, --arg or --group)
 * restricts a pause to some of a queue's jobs.
 *
 * "pause --all" sets the global pause, which is separate from those of single queues. A queue name
 * of NULL stands for it. "signal" sends a named value for which a job can wait, not a Unix signal.
 *
 * Unless noted, an int result is 0, or the exit code of an error that has already been printed.
 * Writes to cli->json have no effect without --json.
 */
#include <jobqueue/control.h>
#include <jobqueue/steps.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "console/cmd/pauses.h"
#include "console/commands.h"
#include "console/format/print.h"
#include "util/str.h"

/* ---- pause, resume --------------------------------------------------------------------------- */

/* Opens the store and warns about queue names that look like typing errors. */
static int open_for_queues(jobq__cli *cli, const jobq__arg_list *queues)
{
    const int code = jobq__cli_open(cli);

    if (code == 0 && !cli->parsed.all && !cli->store_missing)
        jobq__cli_warn_unknown_queues(cli, queues->items, queues->count);
    return code;
}

/* With --all, `queues` receives a single NULL entry. */
static int parse_queues(jobq__cli *cli, jobq__arg_list *queues)
{
    const jobq__cli_args *parsed = &cli->parsed;

    if (parsed->all && parsed->args.count)
        return jobq__cli_usage(cli, "%s takes either queues or --all, not both",
                               cli->command->name);
    if (!parsed->all && !parsed->args.count)
        return jobq__cli_usage(cli, "%s needs QUEUE... or --all, or else --worker",
                               cli->command->name);
    if (parsed->all)
        return jobq__arg_list_add(cli, queues, NULL);
    return jobq__cli_split_arguments(cli, queues);
}

/* If --all is combined with a selector, replaces `queues` with all queues that the store has now.
 * The global pause cannot be used then, because it cannot have a selector. */
static int expand_all(jobq__cli *cli, jobq__arg_list *queues)
{
    if (!cli->parsed.all || !jobq__selector_label(cli, cli->parsed.selector))
        return 0;
    *queues = (jobq__arg_list){0};
    return jobq__cli_list_queues(cli, queues);
}

/* Names what is paused or resumed, such as "mail", "mail tag vip" or "all queues". `subject` is a
 * queue, a worker or NULL. */
static const char *pause_label(jobq__cli *cli, const char *subject)
{
    const char *jobs = jobq__selector_label(cli, cli->parsed.selector);

    if (jobs)
        return jobq__cli_format(cli, "%s %s", jobq__cli_sanitize(cli, subject), jobs);
    return subject ? jobq__cli_sanitize(cli, subject) : "all queues";
}

static void print_pause(jobq__cli *cli, const char *subject, bool pause)
{
    if (pause && cli->parsed.ttl_ms)
        printf("%s: paused for %s\n", pause_label(cli, subject),
               jobq__cli_duration(cli, cli->parsed.ttl_ms));
    else
        printf("%s: %s\n", pause_label(cli, subject), pause ? "paused" : "resumed");
}

/* After a resume, lists the queue's pauses with other selectors, because they may still hold back
 * some of the resumed jobs. */
static int print_remaining_pauses(jobq__cli *cli, const char *queue)
{
    jobq_limits *pauses;

    if (jobq_queue_pauses(cli->queue, queue, queue ? strlen(queue) : 0, &pauses) < 0)
        return jobq__cli_fail(cli);
    jobq__print_pauses(cli, pauses);
    jobq_limits_free(pauses);
    return 0;
}

/* Pauses or resumes one queue, prints the result, and adds the queue to `changed`. "resume --all"
 * silently skips a queue that has no pause with the given selector. */
static int change_pause(jobq__cli *cli, const char *queue, bool pause, jobq__arg_list *changed)
{
    size_t n = queue ? strlen(queue) : 0;
    int rc = pause ? jobq_queue_pause_as(cli->queue, queue, n, cli->parsed.selector,
                                         cli->parsed.ttl_ms, jobq__cli_attribution(cli))
                   : jobq_queue_resume_jobs(cli->queue, queue, n, cli->parsed.selector);

    if (rc == JOBQ_ENOTFOUND && cli->parsed.all)
        return 0;
    if (rc < 0)
        return jobq__cli_fail(cli);
    if (jobq__cli_prints_text(cli))
        print_pause(cli, queue, pause);
    if (pause && !cli->parsed.all)
        jobq__selector_warn_unmatched(cli, &queue, 1);
    if (jobq__arg_list_add(cli, changed, queue) != 0)
        return JOBQ__EXIT_FAILED;
    return pause ? 0 : print_remaining_pauses(cli, queue);
}

/* A pause without a time limit has the "ttl" null, for which the writer takes -1. */
static void write_pause_json(jobq__cli *cli, bool pause)
{
    jobq__json_bool(cli->json, "paused", pause);
    if (pause)
        jobq__json_seconds(cli->json, "ttl", cli->parsed.ttl_ms ? cli->parsed.ttl_ms : -1);
}

static int change_worker_pause(jobq__cli *cli, bool pause)
{
    const jobq__cli_args *parsed = &cli->parsed;
    int code, rc;

    if (parsed->all || parsed->args.count || jobq__selector_label(cli, parsed->selector))
        return jobq__cli_usage(cli,
                               "--worker applies to all of a worker's jobs, so it takes no queue, "
                               "--all, --name, --tag, --arg or --group");
    code = jobq__cli_open(cli);
    if (code)
        return code;

    rc = pause ? jobq_queue_pause_worker(cli->queue, parsed->worker, parsed->ttl_ms,
                                         jobq__cli_attribution(cli))
               : jobq_queue_resume_worker(cli->queue, parsed->worker);
    if (rc < 0)
        return jobq__cli_fail(cli);
    if (jobq__cli_prints_text(cli))
        print_pause(cli, parsed->worker, pause);
    jobq__json_string(cli->json, "worker", parsed->worker);
    write_pause_json(cli, pause);
    return JOBQ__EXIT_OK;
}

/* Writes the JSON result for the queues that were changed. Fails if there are none, which can
 * happen only with --all and a selector. */
static int report_changes(jobq__cli *cli, const jobq__arg_list *queues, bool pause)
{
    if (queues->count == 0) {
        jobq__cli_error(cli, "%s",
                        pause ? "the store has no queues yet; name them"
                              : "no queue has such a pause");
        return JOBQ__EXIT_FAILED;
    }
    if (pause && cli->parsed.all)
        jobq__selector_warn_unmatched(cli, queues->items, queues->count);
    jobq__json_open(cli->json, "queues", '[');
    for (size_t i = 0; i < queues->count && queues->items[i]; i++)
        jobq__json_string(cli->json, NULL, queues->items[i]);
    jobq__json_close(cli->json, ']');
    jobq__json_bool(cli->json, "all", cli->parsed.all);
    write_pause_json(cli, pause);
    return JOBQ__EXIT_OK;
}

static int change_pauses(jobq__cli *cli, bool pause)
{
    jobq__arg_list queues = {0}, changed = {0};
    int code = parse_queues(cli, &queues);

    if (code == 0)
        code = open_for_queues(cli, &queues);
    if (code == 0)
        code = expand_all(cli, &queues);
    if (code)
        return code;

    /* A failure for one queue does not stop the others, unless it is a usage error. */
    for (size_t i = 0; i < queues.count && code != JOBQ__EXIT_USAGE; i++) {
        const int result = change_pause(cli, queues.items[i], pause, &changed);

        code = result ? result : code;
    }
    return code ? code : report_changes(cli, &changed, pause);
}

int jobq__cmd_pause(jobq__cli *cli)
{
    if (cli->parsed.worker)
        return change_worker_pause(cli, /* pause */ true);
    return change_pauses(cli, /* pause */ true);
}

int jobq__cmd_resume(jobq__cli *cli)
{
    if (cli->parsed.worker)
        return change_worker_pause(cli, /* pause */ false);
    return change_pauses(cli, /* pause */ false);
}

/* ---- restart --------------------------------------------------------------------------------- */

/* Asks the workers of `queue` (NULL for all) to restart; with --name, only those of that name. */
static int restart_selected(jobq__cli *cli, const char *queue)
{
    const char *name = cli->parsed.name;
    const int rc = jobq_queue_restart_selected(cli->queue, queue, queue ? strlen(queue) : 0, name,
                                               name ? strlen(name) : 0);

    return rc < 0 ? jobq__cli_fail(cli) : JOBQ__EXIT_OK;
}

int jobq__cmd_restart(jobq__cli *cli)
{
    int code = jobq__cli_open(cli);
    int64_t generation;

    if (code)
        return code;

    if (cli->parsed.queues.count == 0)
        code = restart_selected(cli, /* queue */ NULL);
    /* A queue without workers does not keep those of the other queues from restarting. */
    for (size_t i = 0; i < cli->parsed.queues.count && code != JOBQ__EXIT_USAGE; i++) {
        const int result = restart_selected(cli, cli->parsed.queues.items[i]);

        code = result ? result : code;
    }
    if (code)
        return code;

    /* The JSON result has the generation: how often all workers have been asked to restart. */
    generation = jobq_queue_restart_mark(cli->queue).generation;
    if (generation < 0)
        return jobq__cli_fail(cli);
    jobq__json_int(cli->json, "generation", generation);
    if (jobq__cli_prints_text(cli))
        puts("restart requested: workers will finish their jobs; without --rolling-restart, their "
             "process manager must start them again");
    return JOBQ__EXIT_OK;
}

/* ---- stop ------------------------------------------------------------------------------------ */

int jobq__cmd_stop(jobq__cli *cli)
{
    const int code = jobq__cli_open(cli);
    int count;

    if (code)
        return code;

    count = jobq_queue_stop_worker(cli->queue, cli->parsed.args.items[0]);
    if (count < 0)
        return jobq__cli_fail(cli);
    jobq__json_int(cli->json, "stopping", count);
    if (jobq__cli_prints_text(cli))
        printf("%d worker%s stopping; a process manager may start new ones\n", count,
               jobq__plural(count));
    return JOBQ__EXIT_OK;
}

/* ---- signal ---------------------------------------------------------------------------------- */

/* The command's arguments are the job's id, the signal's name and optionally a JSON value. */
static int send_signal(jobq__cli *cli, jobq_writer *writer)
{
    const jobq__arg_list *args = &cli->parsed.args;
    const char *json = args->count > 2 ? args->items[2] : "null";
    jobq_step_value value = {.format = JOBQ_FORMAT_MSGPACK};
    int code, result;

    if (jobq_payload_from_json(writer, json, strlen(json)) < 0 ||
        jobq_writer_finish(writer, &value.body, &value.n) < 0)
        return jobq__cli_usage(cli, "the signal's value: %s",
                               jobq_error_message(jobq_error_last()));
    code = jobq__cli_open(cli);
    if (code)
        return code;

    result = jobq_queue_signal(cli->queue, args->items[0], args->items[1], value,
                               cli->parsed.signal_key);
    if (result < 0)
        return jobq__cli_fail(cli);
    if (jobq__cli_prints_text(cli))
        printf("%s: signal \"%s\" %s\n", jobq__cli_sanitize(cli, args->items[0]),
               jobq__cli_sanitize(cli, args->items[1]),
               result == JOBQ_SIGNAL_JOB_ENDED ? "came after the job had ended" : "sent");
    jobq__json_string(cli->json, "id", args->items[0]);
    jobq__json_string(cli->json, "signal", args->items[1]);
    jobq__json_bool(cli->json, "ok", result != JOBQ_SIGNAL_JOB_ENDED);
    return JOBQ__EXIT_OK;
}

int jobq__cmd_signal(jobq__cli *cli)
{
    enum { MAX_BYTES = 64 << 20 }; /* the library rejects oversized values */
    jobq_writer *writer = jobq_writer_new(MAX_BYTES);
    const int code = writer ? send_signal(cli, writer) : jobq__cli_out_of_memory(cli);

    jobq_writer_free(writer);
    return code;
}

/* ---- clear ----------------------------------------------------------------------------------- */

/* Deletes the waiting jobs of one queue after confirmation, and adds their number to *cleared. If
 * some jobs are skipped, it prints the error and stores the exit code in *incomplete_code, but
 * returns 0, so that the other queues are still cleared. */
static int clear_queue(jobq__cli *cli, const char *queue, int64_t *cleared, int *incomplete_code)
{
    const char *label = jobq__cli_sanitize(cli, queue);
    jobq__progress progress;
    jobq_action action = {.without_undo = cli->parsed.without_undo,
                          .progress = jobq__progress_show,
                          .user_data = &progress};
    int64_t stats[JOBQ_STATS], waiting;
    int rc;

    if (jobq_queue_stats(cli->queue, queue, strlen(queue), stats) < 0)
        return jobq__cli_fail(cli);
    waiting = stats[JOBQ_STAT_BACKLOG] - stats[JOBQ_STAT_RESERVED];
    if (!cli->parsed.force && waiting &&
        !jobq__cli_confirm("Remove %lld waiting job%s from %s?", (long long)waiting,
                           jobq__plural(waiting), label)) {
        jobq__cli_notice(cli, "%s was not cleared", label);
        return JOBQ__EXIT_FAILED;
    }
    progress = jobq__cli_progress(cli, "clearing", waiting);
    rc = jobq_queue_clear_with(cli->queue, queue, strlen(queue), &action);
    jobq__progress_end(&progress);
    if (rc == JOBQ_EINCOMPLETE) {
        *incomplete_code = jobq__cli_fail(cli);
        return 0;
    }
    if (rc < 0)
        return jobq__cli_fail(cli);
    *cleared += action.affected;
    if (jobq__cli_prints_text(cli))
        printf("%s: %lld removed\n", label, (long long)action.affected);
    return 0;
}

int jobq__cmd_clear(jobq__cli *cli)
{
    jobq__arg_list queues = {0};
    int64_t cleared = 0;
    int incomplete_code = 0;
    int code = jobq__cli_split_arguments(cli, &queues);

    if (code == 0)
        code = jobq__cli_require_force_or_terminal(cli, "clear deletes jobs");
    if (code == 0)
        code = open_for_queues(cli, &queues);
    for (size_t i = 0; i < queues.count && code == 0; i++)
        code = clear_queue(cli, queues.items[i], &cleared, &incomplete_code);
    code = code ? code : incomplete_code;
    if (code == 0)
        jobq__json_int(cli->json, "cleared", cleared);
    return code;
}
