/* SPDX-License-Identifier: MIT
 *
 * The retry, forget, move and cancel commands. This file has the checks and hints of each.
 * jobq__bulk_run selects the jobs, applies the action and prints the totals.
 *
 * A dead job has failed for good. An undo is a function that reverses a part of a job, like a
 * saga's compensation.
 *
 * An int result is 0, or the exit code of an error that has already been printed. Writes to
 * cli->json have no effect without --json.
 */
#include <jobqueue/control.h>
#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "console/cmd/bulk_action.h"
#include "console/commands.h"
#include "console/format/print.h"

/* A `question` begins the confirmation prompt, as in "Permanently delete 3 jobs?". */
static const jobq__bulk_command retry = {
    .kind = JOBQ_ACTION_RETRY,
    .done_label = "retried",
    .progress_label = "retrying",
    .question = "Run",
};
static const jobq__bulk_command forget = {
    .kind = JOBQ_ACTION_DELETE,
    .done_label = "forgotten",
    .progress_label = "forgetting",
    .question = "Permanently delete",
};
static const jobq__bulk_command move = {
    .kind = JOBQ_ACTION_MOVE,
    .done_label = "moved",
    .progress_label = "moving",
    .question = "Move",
};
static const jobq__bulk_command cancel = {
    .kind = JOBQ_ACTION_CANCEL,
    .done_label = "cancelled",
    .progress_label = "cancelling",
    .question = "Cancel, and run the undos and failure hooks of,",
};

/* "retry" selects dead jobs. After a bad deployment, many failed jobs still have tries left, so the
 * user is told how to run those too. */
static void print_retrying_hint(jobq__cli *cli)
{
    jobq_action count = {
        .kind = JOBQ_ACTION_RETRY, .all = true, .dry_run = true, .budget_ms = 1000};
    jobq_filter filter = cli->parsed.filter;

    filter.state = "retrying";
    if (jobq_queue_apply(cli->queue, &filter, &count) == 0 && count.affected > 0)
        jobq__cli_notice(cli,
                         "matching jobs wait for their next try; --state=retrying runs them now");
}

/* "retry all" is "retry --all". */
int jobq__cmd_retry(jobq__cli *cli)
{
    jobq__cli_args *parsed = &cli->parsed;
    int code;

    if (parsed->args.count == 1 && strcmp(parsed->args.items[0], "all") == 0) {
        parsed->all = true;
        parsed->args.count = 0;
    }
    code = jobq__bulk_run(cli, &retry);
    if (code == JOBQ__EXIT_USAGE || !cli->queue) /* the store was not searched */
        return code;

    if (parsed->has_filter && !parsed->filter.state && jobq__cli_prints_text(cli))
        print_retrying_hint(cli);
    return code;
}

/* Loads the PHP or Python application that --bootstrap or --app names. The application may have a
 * callback that deletes its own records of erased jobs. Once it is loaded, jobq__cli_open uses the
 * application's queue handle, which has that callback. */
static int load_application(jobq__cli *cli)
{
    jobq_console *binding = &cli->binding;
    int code;

    if (cli->parsed.dsn)
        return jobq__cli_usage(cli, "--dsn cannot be used with --%s", binding->source_option);
    code = binding->load(binding->user_data, cli->parsed.source, NULL, &binding->ready_worker);
    return code < 0 ? JOBQ__EXIT_FAILED : code; /* the binding reports its own error */
}

int jobq__cmd_forget(jobq__cli *cli)
{
    const jobq_filter *filter = &cli->parsed.filter;
    const bool defaults_to_dead = !filter->state && !filter->reason;
    const bool searches_payloads = filter->arg || filter->search;
    const bool may_name_a_person = searches_payloads || filter->tag || filter->group;
    const int code = cli->parsed.source ? load_application(cli) : 0;

    if (code)
        return code;

    /* "forget --tag=user:7" looks as if it erased all jobs of a person, so say which jobs the
     * filter misses. */
    if (may_name_a_person && defaults_to_dead)
        jobq__cli_notice(cli, "only dead jobs are selected; add --state=any for the others");
    else if (searches_payloads && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "encrypted jobs and hidden arguments are selected only by --tag");
    return jobq__bulk_run(cli, &forget);
}

int jobq__cmd_move(jobq__cli *cli)
{
    if (!cli->parsed.to)
        return jobq__cli_usage(cli, "move needs --to=QUEUE");
    return jobq__bulk_run(cli, &move);
}

/* Says what will happen to a job that could not be cancelled at once, because it is running or has
 * undos to run. --hard interrupts a running handler instead of asking it to stop. */
static const char *describe_pending_cancellation(jobq__cli *cli, const char *id)
{
    jobq_undo_state undo;

    if (jobq_queue_undo_state(cli->queue, id, &undo) < 0)
        return "cancellation requested";
    if (undo != JOBQ_UNDO_STATE_NONE)
        return "cancellation requested, a worker will undo it";
    return cli->parsed.hard ? "running, interruption requested" : "running, cancellation requested";
}

static int cancel_by_id(jobq__cli *cli)
{
    const jobq__arg_list *args = &cli->parsed.args;
    int64_t cancelled = 0, requested = 0, unknown = 0;
    const int code = jobq__cli_open(cli);

    if (code)
        return code;

    for (size_t i = 0; i < args->count; i++) {
        const char *id = args->items[i], *label = jobq__cli_sanitize(cli, id);
        const int rc = jobq_queue_cancel(cli->queue, id, strlen(id), cli->parsed.hard);

        if (rc == JOBQ_ENOTFOUND)
            jobq__cli_error(cli, "no waiting or running job with id \"%s\"", label);
        else if (rc < 0)
            return jobq__cli_fail(cli);
        else if (jobq__cli_prints_text(cli))
            printf("%s: %s\n", label,
                   rc == JOBQ_CANCELLED ? "cancelled" : describe_pending_cancellation(cli, id));
        cancelled += rc == JOBQ_CANCELLED;
        requested += rc == JOBQ_CANCEL_PENDING;
        unknown += rc == JOBQ_ENOTFOUND;
    }
    jobq__json_int(cli->json, "cancelled", cancelled);
    jobq__json_int(cli->json, "requested", requested);
    jobq__json_int(cli->json, "unknown", unknown);
    return unknown ? JOBQ__EXIT_FAILED : JOBQ__EXIT_OK;
}

int jobq__cmd_cancel(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;

    if (parsed->args.count == 0)
        return jobq__bulk_run(cli, &cancel);
    if (parsed->has_filter || parsed->filter.state || parsed->all || parsed->dry_run)
        return jobq__cli_usage(cli, "ids cannot be combined with a filter, --all or --dry-run");
    return cancel_by_id(cli);
}
