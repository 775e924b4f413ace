/* SPDX-License-Identifier: MIT
 *
 * The pause and resume commands. They return once the store is updated, without waiting for workers
 * to react. Both have these forms:
 *
 *     pause mail                one or more queues
 *     pause mail --tag=vip      jobs that match a "selector": --name, --tag, --arg or --group
 *     pause --all --tag=vip     the same in each queue that exists now
 *     pause --all               the global pause, which is separate from those of single queues
 *     pause --worker=ID         a worker
 *
 * A queue name of NULL stands for the global pause.
 */
#include <jobqueue/control.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/pauses.h"
#include "console/format/print.h"

static bool has_selector(jobq__cli *cli)
{
    return jobq__selector_label(cli, cli->parsed.selector) != NULL;
}

static int open_named_queues(jobq__cli *cli, bool pause, jobq__arg_list *queues)
{
    int code;

    if (cli->parsed.args.count == 0)
        return jobq__cli_usage(cli, "%s needs QUEUE... or --all, or else --worker",
                               cli->command->name);
    code = jobq__cli_split_arguments(cli, queues);
    if (code)
        return code;
    if (pause)
        return jobq__cli_open_known_queues(cli, queues->items, queues->count);

    code = jobq__cli_open(cli);
    if (code == 0 && !cli->store_missing)
        jobq__cli_warn_unknown_queues(cli, queues->items, queues->count);
    return code;
}

/* Opens the store and lists what --all stands for. The global pause cannot have a selector, so a
 * selector is applied to each queue instead. */
static int open_all_queues(jobq__cli *cli, jobq__arg_list *queues)
{
    int code;

    if (cli->parsed.args.count > 0)
        return jobq__cli_usage(cli, "%s takes either queues or --all, not both",
                               cli->command->name);
    code = jobq__cli_open(cli);
    if (code)
        return code;

    if (has_selector(cli))
        return jobq__cli_list_queues(cli, queues);
    return jobq__arg_list_add(cli, queues, /* the global pause */ NULL);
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
    if (pause && !cli->parsed.all) /* with --all, report_changes warns once for all queues */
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

/* Writes the JSON result for the queues that were changed. Fails if there are none, which can
 * happen only with --all and a selector. */
static int report_changes(jobq__cli *cli, const jobq__arg_list *queues, bool pause)
{
    if (queues->count == 0) {
        jobq__cli_error(cli, "%s",
                        pause ? "the store has no queues yet; name them and add --force"
                              : "no queue has such a pause");
        return JOBQ__EXIT_FAILED;
    }
    if (pause && cli->parsed.all)
        jobq__selector_warn_unmatched(cli, queues->items, queues->count);
    jobq__json_open(cli->json, "queues", '[');
    for (size_t i = 0; i < queues->count; i++)
        if (queues->items[i]) /* the global pause has no name */
            jobq__json_string(cli->json, NULL, queues->items[i]);
    jobq__json_close(cli->json, ']');
    jobq__json_bool(cli->json, "all", cli->parsed.all);
    write_pause_json(cli, pause);
    return JOBQ__EXIT_OK;
}

static int change_pauses(jobq__cli *cli, bool pause)
{
    jobq__arg_list queues = {0}, changed = {0};
    int code =
        cli->parsed.all ? open_all_queues(cli, &queues) : open_named_queues(cli, pause, &queues);

    if (code)
        return code;

    /* A failure for one queue does not stop the others, unless it is a usage error. */
    for (size_t i = 0; i < queues.count && code != JOBQ__EXIT_USAGE; i++) {
        const int result = change_pause(cli, queues.items[i], pause, &changed);

        if (result)
            code = result;
    }
    return code ? code : report_changes(cli, &changed, pause);
}

static int change_worker_pause(jobq__cli *cli, bool pause)
{
    const jobq__cli_args *parsed = &cli->parsed;
    int code, rc;

    if (parsed->all || parsed->args.count || has_selector(cli))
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
