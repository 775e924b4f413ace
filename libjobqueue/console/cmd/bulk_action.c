/* SPDX-License-Identifier: MIT
 *
 * Cancels, retries, deletes ("forgets") or moves the jobs that the command line selects by id or by
 * filter. jobq__bulk_run opens the store, asks for confirmation if needed, lets the library apply
 * the action, and prints totals such as "3 retried, 1 skipped". Skipped and unknown jobs result in
 * exit code 1.
 *
 * A dead job has failed for good. A flow is a chain, batch or graph of jobs, and its id can stand
 * for its jobs.
 *
 * An int result is 0, or the exit code of an error that has already been printed. Writes to
 * cli->json have no effect without --json.
 */
#include "console/cmd/bulk_action.h"

#include <jobqueue/control.h>
#include <jobqueue/flow.h>
#include <string.h>
#include <unistd.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "core/workers.h"
#include "driver/driver.h"
#include "util/str.h"

/* Counts the ids for which the library found nothing: jobs that are unknown, and flows that have no
 * dead jobs. */
typedef struct {
    int64_t jobs, flows;
} unknown_ids;

/* Lets the library apply the action, which sets action->affected and action->skipped. */
static int apply_with_progress(jobq__cli *cli, jobq_action *action, jobq__progress progress)
{
    int rc;

    action->progress = jobq__progress_show;
    action->user_data = &progress;
    /* "forget --older-than" also deletes the jobs whose retention has expired, in case no worker is
     * running to do that. */
    if (action->kind == JOBQ_ACTION_DELETE && cli->parsed.has_min_age)
        rc = jobq_queue_prune(cli->queue, &cli->parsed.filter, action);
    else
        rc = jobq_queue_apply(cli->queue, &cli->parsed.filter, action);
    action->user_data = NULL;
    jobq__progress_end(&progress);
    /* JOBQ_EINCOMPLETE means that jobs were skipped, which the totals will report. */
    return rc < 0 && rc != JOBQ_EINCOMPLETE ? jobq__cli_fail(cli) : 0;
}

/* Without --state, retry and forget select dead jobs, and the other commands waiting ones. */
static bool selects_only_dead(const jobq_action *action, const jobq_filter *filter)
{
    if (filter->state)
        return strcmp(filter->state, "dead") == 0;
    return action->kind == JOBQ_ACTION_RETRY || action->kind == JOBQ_ACTION_DELETE;
}

/* Counts the jobs that the action would affect, with a dry run. */
static int count_matches(jobq__cli *cli, jobq_action *action, int64_t *count_out)
{
    int code;

    action->dry_run = true;
    code = apply_with_progress(cli, action, jobq__cli_progress(cli, "counting", 0));
    action->dry_run = false;
    *count_out = action->affected;
    return code;
}

/* Applies the action to the jobs that match the filter. On a terminal, they are counted first, for
 * the confirmation and the progress bar. Actions on dead jobs need no confirmation. Without a
 * terminal nobody can confirm, so a deletion needs --force, and other actions simply proceed. */
static int apply_to_filter(jobq__cli *cli, const jobq__bulk_command *command, jobq_action *action)
{
    const bool needs_confirmation =
        !cli->parsed.force && !action->dry_run && !selects_only_dead(action, &cli->parsed.filter);
    int64_t matches = 0;
    int code = 0;

    if (needs_confirmation && action->kind == JOBQ_ACTION_DELETE)
        code = jobq__cli_require_force_or_terminal(cli, "forget --state deletes jobs");
    if (code == 0 && cli->terminal.tty_err && !action->dry_run)
        code = count_matches(cli, action, &matches);
    if (code)
        return code;

    if (needs_confirmation && matches > 0 && isatty(STDIN_FILENO) == 1 &&
        !jobq__cli_confirm("%s %lld job%s?", command->question, (long long)matches,
                           jobq__plural(matches))) {
        jobq__cli_notice(cli, "nothing was %s", command->done_label);
        return JOBQ__EXIT_FAILED;
    }
    return apply_with_progress(cli, action,
                               jobq__cli_progress(cli, command->progress_label, matches));
}

/* Whether the job has succeeded. An action reports a job that was deleted after its success as
 * unknown. The history of recent jobs may still have it, which allows a better message. */
static bool is_done(jobq__cli *cli, const char *id)
{
    jobq_info *job = NULL;
    const bool result = jobq_queue_find_recent(cli->queue, id, strlen(id), &job) == 0 &&
                        jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DONE;

    jobq_info_free(job);
    return result;
}

/* Prints why the action failed for its i-th id, or nothing if it succeeded.
 * jobq_queue_partial_error sets the library's error message from the id's result, and
 * jobq__cli_fail prints that message. */
static void print_id_error(jobq__cli *cli, const jobq_action *action, size_t i)
{
    if (action->kind == JOBQ_ACTION_RETRY && action->results[i] == JOBQ_ENOTFOUND &&
        is_done(cli, action->ids[i]))
        jobq__cli_error(cli, "job \"%s\" skipped: it is done; \"%s rerun\" repeats a kept job",
                        jobq__cli_sanitize(cli, action->ids[i]), cli->program);
    else if (jobq_queue_partial_error(cli->queue, &action->ids[i], 1, &action->results[i]) < 0)
        jobq__cli_fail(cli);
}

static int apply_to_ids(jobq__cli *cli, const jobq__bulk_command *command, jobq_action *action,
                        unknown_ids *unknown)
{
    const jobq__arg_list *args = &cli->parsed.args;

    action->ids = args->items;
    action->id_count = args->count;
    /* A move has no result for each id. It reports only totals, as for a filter. */
    if (action->kind == JOBQ_ACTION_MOVE)
        return apply_with_progress(cli, action,
                                   jobq__cli_progress(cli, command->progress_label, 0));

    action->results = jobq__arena_alloc(&cli->arena, args->count * sizeof(int));
    if (!action->results)
        return jobq__cli_out_of_memory(cli);
    if (jobq_queue_apply(cli->queue, &cli->parsed.filter, action) < 0)
        return jobq__cli_fail(cli);

    /* With ids, the library counts only the affected jobs. */
    for (size_t i = 0; i < args->count; i++) {
        const int result = action->results[i];

        if (result == JOBQ_ENOTFOUND && jobq_id_is_flow(args->items[i], strlen(args->items[i])))
            unknown->flows++;
        else if (result == JOBQ_ENOTFOUND)
            unknown->jobs++;
        else if (result < 0)
            action->skipped++;
        print_id_error(cli, action, i);
    }
    return 0;
}

static int apply_to_selection(jobq__cli *cli, const jobq__bulk_command *command,
                              jobq_action *action, unknown_ids *unknown)
{
    /* "retry ID --set to=7" either edits and retries that one job, or fails without totals. */
    if (cli->parsed.assignments.count > 0) {
        action->affected = 1;
        return jobq__cmd_retry_edited(cli);
    }
    return cli->parsed.args.count ? apply_to_ids(cli, command, action, unknown)
                                  : apply_to_filter(cli, command, action);
}

/* An action with a result for each id has no common reason. print_id_error explains each id. */
static bool has_skip_reason(const jobq_action *action)
{
    return action->skipped && !action->results;
}

/* Prints a line such as "3 retried, 1 skipped, 1 unknown". */
static void print_totals(jobq__cli *cli, const jobq__bulk_command *command,
                         const jobq_action *action, unknown_ids unknown)
{
    const char *tense = action->dry_run ? "would be " : "";

    printf("%lld %s%s", (long long)action->affected, tense, command->done_label);
    if (action->skipped)
        printf(", %lld %sskipped", (long long)action->skipped, tense);
    if (has_skip_reason(action))
        printf(": %s", jobq__cli_sanitize(cli, action->skip_reason));
    if (unknown.flows)
        printf(", %lld flow%s without dead jobs", (long long)unknown.flows,
               jobq__plural(unknown.flows));
    if (unknown.jobs)
        printf(", %lld unknown", (long long)unknown.jobs);
    putchar('\n');
}

static void write_json_totals(jobq__cli *cli, const jobq__bulk_command *command,
                              const jobq_action *action, unknown_ids unknown)
{
    jobq__json_int(cli->json, command->done_label, action->affected);
    jobq__json_int(cli->json, "skipped", action->skipped);
    if (has_skip_reason(action))
        jobq__json_string(cli->json, "skip_reason", action->skip_reason);
    jobq__json_int(cli->json, "unknown", unknown.jobs + unknown.flows);
    jobq__json_bool(cli->json, "dry_run", action->dry_run);
}

/* Warns if the moved jobs will not run. The move has succeeded, so errors are ignored here. */
static void warn_if_target_idle(jobq__cli *cli, const char *to)
{
    int64_t stats[JOBQ_STATS];
    jobq_workers *workers;

    if (jobq_queue_stats(cli->queue, to, strlen(to), stats) < 0 ||
        jobq_queue_workers(cli->queue, &workers) < 0)
        return;
    if (stats[JOBQ_STAT_PAUSED])
        jobq__cli_notice(cli, "queue \"%s\" is paused", to);
    if (!jobq__is_served(workers, jobq__slice_text(to), stats[JOBQ_STAT_RESERVED] > 0))
        jobq__cli_notice(cli, "no worker is known to serve queue \"%s\"", to);
    jobq_workers_free(workers);
}

/* Matching no job usually means a mistyped filter, and is a failure. But scripts repeat
 * "forget --older-than", which must succeed when nothing is left. */
static bool may_match_nothing(const jobq__cli *cli, const jobq_action *action)
{
    return action->kind == JOBQ_ACTION_DELETE && cli->parsed.has_min_age;
}

int jobq__bulk_run(jobq__cli *cli, const jobq__bulk_command *command)
{
    const jobq__cli_args *parsed = &cli->parsed;
    /* The library rejects an empty filter without `all`, and --older-than=0 looks empty to it. */
    const bool allows_empty_filter = parsed->all || parsed->has_filter;
    jobq_action action = {.kind = command->kind,
                          .step = parsed->step,
                          .to = parsed->to,
                          .all = allows_empty_filter,
                          .dry_run = parsed->dry_run,
                          .fresh = parsed->fresh,
                          .without_undo = parsed->without_undo,
                          .hard = parsed->hard};
    unknown_ids unknown = {0};
    int code = jobq__cli_open(cli);

    if (code == 0)
        code = apply_to_selection(cli, command, &action, &unknown);
    if (code)
        return code;

    if (action.to && action.affected)
        warn_if_target_idle(cli, action.to);
    if (jobq__cli_prints_text(cli))
        print_totals(cli, command, &action, unknown);
    write_json_totals(cli, command, &action, unknown);

    if (action.skipped || unknown.jobs || unknown.flows || cli->store_missing)
        return JOBQ__EXIT_FAILED;
    return action.affected || may_match_nothing(cli, &action) ? JOBQ__EXIT_OK : JOBQ__EXIT_FAILED;
}
