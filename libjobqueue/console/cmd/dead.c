/* SPDX-License-Identifier: MIT
 *
 * The retry, forget, flush and prune commands, which select dead jobs by id or by filter. Skipped
 * and unknown jobs are reported and result in exit code 1.
 */
#include <string.h>

#include "console/console.h"

typedef struct {
    int operation;          /* JOBQ_DEAD_* */
    const char *done_label; /* summary label and JSON key, such as "retried" */
    const char *verb;       /* progress bar label */
} dead_action;

typedef struct {
    int64_t done, skipped, unknown;
    int64_t expired; /* skipped because retention expired; only counted for explicit ids */
} dead_totals;

bool jobq__filter_make(const jobq__cli_args *g, jobq_filter *out)
{
    *out = (jobq_filter){sizeof(*out), g->queue, g->name, g->reason,
                         g->older_than_ms > 0 ? g->older_than_ms : 0};
    return g->queue || g->name || g->reason || g->older_than_ms >= 0;
}

static const dead_action retry_action = {JOBQ_DEAD_RETRY, "retried", "retrying"};
static const dead_action forget_action = {JOBQ_DEAD_FORGET, "forgotten", "forgetting"};
static const dead_action flush_action = {JOBQ_DEAD_FORGET, "forgotten", "flushing"};
static const dead_action prune_action = {JOBQ_DEAD_FORGET, "pruned", "pruning"};

static int show_progress(void *payload, int64_t done)
{
    jobq__progress_show(payload, done);
    return 0;
}

/* Estimates the total for the progress bar. Returns 0 if that would require a scan. */
static int64_t count_dead(jobq__cli *cli)
{
    const jobq__cli_args *g = &cli->parsed;
    int64_t values[JOBQ_STATS], sum = 0;
    char **names;
    size_t count;

    if (g->name || g->reason || g->older_than_ms > 0 || !cli->terminal.err ||
        jobq_queue_names(cli->queue, &names, &count) < 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        if ((!g->queue || strcmp(g->queue, names[i]) == 0) &&
            jobq_queue_stats(cli->queue, names[i], strlen(names[i]), values) == 0)
            sum += values[JOBQ_STAT_DEAD];
    jobq_names_free(names, count);
    return sum;
}

static int apply_to_filter(jobq__cli *cli, const dead_action *action, dead_totals *totals)
{
    const jobq__cli_args *g = &cli->parsed;
    jobq_filter filter;
    jobq__progress progress;
    int64_t done;

    jobq__filter_make(g, &filter);
    jobq__progress_begin(&progress, cli, action->verb, count_dead(cli));
    done = jobq_queue_resolve_dead(cli->queue, action->operation, &filter, g->dry_run,
                                   &totals->skipped, show_progress, &progress);
    jobq__progress_end(&progress);
    if (done < 0)
        return jobq__cli_fail(cli);
    totals->done = done;
    return 0;
}

static void count_results(jobq__cli *cli, const int *results, dead_totals *totals)
{
    const jobq__arg_list *args = &cli->parsed.args;

    for (size_t i = 0; i < args->count; i++) {
        totals->unknown += results[i] == JOBQ_ENOTFOUND;
        totals->skipped += results[i] == JOBQ_EEXISTS || results[i] == JOBQ_ELIMIT;
        totals->expired += results[i] == JOBQ_ELIMIT;
        if (jobq_queue_partial_error(cli->queue, &args->items[i], 1, &results[i]) < 0)
            jobq__cli_fail(cli);
    }
}

static int apply_to_ids(jobq__cli *cli, const dead_action *action, dead_totals *totals)
{
    const jobq__arg_list *args = &cli->parsed.args;
    int *results = jobq__arena_alloc(&cli->arena, args->count * sizeof(*results));

    if (!results)
        return jobq__cli_usage(cli, "out of memory");
    totals->done = jobq_queue_resolve_dead_ids(cli->queue, action->operation, args->items,
                                               args->count, cli->parsed.dry_run, results);
    if (totals->done < 0)
        return jobq__cli_fail(cli);
    count_results(cli, results, totals);
    return 0;
}

static const char *skip_reason(const jobq__cli *cli, const dead_totals *totals)
{
    if (!cli->parsed.args.count)
        return "unique key in use, or retention expired";
    return totals->expired == 0                 ? "unique key in use"
           : totals->expired == totals->skipped ? "retention expired"
                                                : "unique key in use, retention expired";
}

/* "3 retried, 1 skipped (unique key in use), 1 unknown" */
static void print_totals(jobq__cli *cli, const dead_action *action, const dead_totals *totals)
{
    bool dry = cli->parsed.dry_run;
    jobq__json j;

    if (cli->parsed.quiet)
        return;
    if (cli->parsed.json) {
        jobq__json_begin(&j, stdout);
        jobq__json_open(&j, NULL, '{');
        jobq__json_int(&j, action->done_label, totals->done);
        jobq__json_int(&j, "skipped", totals->skipped);
        jobq__json_int(&j, "unknown", totals->unknown);
        jobq__json_bool(&j, "dry_run", dry);
        jobq__json_close(&j, '}');
        return;
    }
    printf("%lld %s%s", (long long)totals->done, dry ? "would be " : "", action->done_label);
    if (totals->skipped)
        printf(", %lld %sskipped (%s)", (long long)totals->skipped, dry ? "would be " : "",
               skip_reason(cli, totals));
    if (totals->unknown)
        printf(", %lld unknown", (long long)totals->unknown);
    putchar('\n');
}

/* "retry all" is "retry --all". */
static void parse_all_argument(jobq__cli_args *g)
{
    if (g->args.count == 1 && strcmp(g->args.items[0], "all") == 0) {
        g->all = true;
        g->args.count = 0;
    }
}

static int run_action(jobq__cli *cli, const dead_action *action)
{
    jobq__cli_args *g = &cli->parsed;
    jobq_filter filter;
    bool filtered;
    dead_totals totals = {0};
    int code;

    if (action == &retry_action)
        parse_all_argument(g);
    filtered = jobq__filter_make(g, &filter) || g->all || action == &flush_action;
    if (jobq_selection_check(g->args.count > 0, g->args.count, filtered) < 0)
        return jobq__cli_fail(cli);
    code = jobq__cli_open(cli);
    if (code == 0)
        code = g->args.count ? apply_to_ids(cli, action, &totals)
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

int jobq__cmd_flush(jobq__cli *cli)
{
    return run_action(cli, &flush_action);
}

/* ---- prune ----------------------------------------------------------------------------------- */

int jobq__cmd_prune(jobq__cli *cli)
{
    const jobq__cli_args *g = &cli->parsed;
    dead_totals totals = {0};
    jobq_filter filter;
    jobq__progress progress;
    int code;

    if (g->older_than_ms < 0)
        return jobq__cli_usage(cli, "prune needs --older-than=SECONDS or --hours=N");
    code = jobq__cli_open(cli);
    if (code)
        return code;
    jobq__filter_make(g, &filter);
    jobq__progress_begin(&progress, cli, prune_action.verb, 0);
    totals.done = jobq_queue_prune(cli->queue, &filter, g->dry_run, show_progress, &progress);
    jobq__progress_end(&progress);
    if (totals.done < 0)
        return jobq__cli_fail(cli);
    print_totals(cli, &prune_action, &totals);
    return totals.done ? JOBQ__EXIT_OK : JOBQ__EXIT_FAILED;
}
