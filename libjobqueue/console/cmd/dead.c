/* SPDX-License-Identifier: MIT
 *
 * The retry, forget and prune commands, which select dead jobs by id or by filter. Skipped
 * and unknown jobs are reported and result in exit code 1.
 */
#include <jobqueue/flow.h>
#include <jobqueue/steps.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "console/format/print.h"
#include "console/options.h"
#include "payload/json_writer.h"
#include "util/str.h"

typedef struct {
    const char *done_label; /* summary label and JSON key, such as "retried" */
    const char *progress_label;
} dead_action;

typedef struct {
    int64_t done, skipped, unknown;
    int64_t empty_flows; /* those of the unknown ids that name a flow */
} dead_totals;

static const dead_action retry_action = {"retried", "retrying"};
static const dead_action forget_action = {"forgotten", "forgetting"};
static const dead_action prune_action = {"pruned", "pruning"};

/* Estimates the total for the progress bar. Returns 0 if that would require a scan. */
static int64_t count_dead(jobq__cli *cli, bool deletes)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const bool only_cancelled = parsed->reason && strcmp(parsed->reason, "cancelled") == 0;
    int64_t values[JOBQ_STATS], sum = 0;
    char **names;
    size_t count;

    if (parsed->name || (parsed->reason && !only_cancelled) || parsed->older_than_ms > 0 ||
        !cli->terminal.tty_err || jobq_queue_names(cli->queue, &names, &count) < 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        if ((!parsed->queue || strcmp(parsed->queue, names[i]) == 0) &&
            jobq_queue_stats(cli->queue, names[i], strlen(names[i]), values) == 0)
            sum += (only_cancelled ? 0 : values[JOBQ_STAT_DEAD]) +
                   (only_cancelled || deletes ? values[JOBQ_STAT_CANCELLED] : 0);
    jobq_names_free(names, count);
    return sum;
}

static unsigned retry_flags(const jobq__cli_args *parsed)
{
    return (parsed->dry_run ? JOBQ_RETRY_DRY_RUN : 0U) | (parsed->fresh ? JOBQ_RETRY_FRESH : 0U);
}

static int apply_to_filter(jobq__cli *cli, const dead_action *action, dead_totals *totals)
{
    const jobq__cli_args *parsed = &cli->parsed;
    jobq_filter filter;
    jobq__progress progress;
    int64_t done;

    jobq__filter_make(parsed, &filter);
    progress =
        jobq__cli_progress(cli, action->progress_label,
                           action == &prune_action ? 0 : count_dead(cli, action == &forget_action));
    if (action == &prune_action)
        done =
            jobq_queue_prune(cli->queue, &filter, parsed->dry_run, jobq__progress_show, &progress);
    else if (action == &retry_action)
        done = jobq_queue_retry_dead(cli->queue, &filter, retry_flags(parsed), &totals->skipped,
                                     jobq__progress_show, &progress);
    else
        done = jobq_queue_delete_dead(cli->queue, &filter, parsed->dry_run, jobq__progress_show,
                                      &progress);
    jobq__progress_end(&progress);
    if (done < 0)
        return jobq__cli_fail(cli);
    totals->done = done;
    return 0;
}

static int apply_to_ids(jobq__cli *cli, const dead_action *action, dead_totals *totals)
{
    const jobq__arg_list *args = &cli->parsed.args;
    int *results = jobq__arena_alloc(&cli->arena, (args->count + 1) * sizeof(*results));

    if (!results)
        return jobq__cli_out_of_memory(cli);
    totals->done =
        action == &retry_action
            ? jobq_queue_retry_from_step(cli->queue, args->items, args->count, cli->parsed.step,
                                         retry_flags(&cli->parsed), results)
            : jobq_queue_delete_ids(cli->queue, args->items, args->count, JOBQ_STATE_BIT(JOBQ_DEAD),
                                    cli->parsed.dry_run, results);
    if (totals->done < 0)
        return jobq__cli_fail(cli);
    for (size_t i = 0; i < args->count; i++) {
        totals->unknown += results[i] == JOBQ_ENOTFOUND;
        totals->empty_flows +=
            results[i] == JOBQ_ENOTFOUND && jobq_id_is_flow(args->items[i], strlen(args->items[i]));
        totals->skipped += results[i] < 0 && results[i] != JOBQ_ENOTFOUND;
        if (jobq_queue_partial_error(cli->queue, &args->items[i], 1, &results[i]) < 0)
            jobq__cli_fail(cli);
    }
    return 0;
}

/* "3 retried, 1 skipped, 1 unknown". Each explicit id has had its own message. */
static void print_totals(jobq__cli *cli, const dead_action *action, const dead_totals *totals)
{
    bool dry_run = cli->parsed.dry_run;

    if (cli->parsed.quiet)
        return;
    if (cli->parsed.json) {
        jobq__json j = jobq__json_begin(stdout);

        jobq__json_int(&j, action->done_label, totals->done);
        jobq__json_int(&j, "skipped", totals->skipped);
        jobq__json_int(&j, "unknown", totals->unknown);
        jobq__json_bool(&j, "dry_run", dry_run);
        jobq__json_close(&j, '}');
        return;
    }
    printf("%lld %s%s", (long long)totals->done, dry_run ? "would be " : "", action->done_label);
    if (totals->skipped)
        printf(", %lld %sskipped%s", (long long)totals->skipped, dry_run ? "would be " : "",
               cli->parsed.args.count ? "" : " (retry them by id to see why)");
    if (totals->empty_flows)
        printf(", %lld flow%s without dead jobs", (long long)totals->empty_flows,
               jobq__plural(totals->empty_flows));
    if (totals->unknown > totals->empty_flows)
        printf(", %lld unknown", (long long)(totals->unknown - totals->empty_flows));
    putchar('\n');
}

/* "retry all" is "retry --all". */
static void parse_all_argument(jobq__cli_args *parsed)
{
    if (parsed->args.count == 1 && strcmp(parsed->args.items[0], "all") == 0) {
        parsed->all = true;
        parsed->args.count = 0;
    }
}

static int run_action(jobq__cli *cli, const dead_action *action)
{
    jobq__cli_args *parsed = &cli->parsed;
    jobq_filter filter;
    bool filtered;
    dead_totals totals = {0};
    int code;

    if (action == &retry_action)
        parse_all_argument(parsed);
    filtered = jobq__filter_make(parsed, &filter) || parsed->all;
    if (jobq_selection_check(parsed->args.count > 0, parsed->args.count, filtered) < 0)
        return jobq__cli_fail(cli);
    code = jobq__cli_open(cli);
    if (code == 0)
        code = parsed->args.count || parsed->step ? apply_to_ids(cli, action, &totals)
                                                  : apply_to_filter(cli, action, &totals);
    if (code)
        return code;
    print_totals(cli, action, &totals);
    return totals.done && !totals.skipped && !totals.unknown ? JOBQ__EXIT_OK : JOBQ__EXIT_FAILED;
}

int jobq__cmd_retry(jobq__cli *cli)
{
    return run_action(cli, &retry_action);
}

int jobq__cmd_forget(jobq__cli *cli)
{
    return run_action(cli, &forget_action);
}

int jobq__cmd_prune(jobq__cli *cli)
{
    if (cli->parsed.older_than_ms < 0)
        return jobq__cli_usage(cli, "prune needs --older-than=SECONDS or --hours=N");
    return run_action(cli, &prune_action);
}
