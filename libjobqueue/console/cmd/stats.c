/* SPDX-License-Identifier: MIT
 *
 * The stats command: prints the job counts of each queue, its pauses and the job names that are
 * failing. --minutes adds throughput and run times.
 */
#include <jobqueue/control.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/history.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/pauses.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "server/cache/snapshot.h"
#include "util/str.h"

typedef struct {
    const char *queue;
    jobq_health health;
    jobq_worker_count workers;

    const jobq_limit *queue_pause; /* the queue's own pause, or else that of all queues, or NULL */
    int64_t paused_until_ms;       /* 0 if it is not paused, or paused indefinitely */
    jobq_limits *partial_pauses;   /* of the jobs with some name, tag, argument or group */

    /* Only with --minutes */
    jobq_metrics *metrics; /* one entry per minute with activity */
    size_t minute_count;
    jobq_name_metrics *names; /* one entry per job name */
    size_t name_count;
} stats_row;

/* The counts, in the order of the titles in print_counts. Reserved jobs are shown as RUNNING. */
static const jobq_stat columns[] = {JOBQ_STAT_READY,    JOBQ_STAT_DELAYED, JOBQ_STAT_BLOCKED,
                                    JOBQ_STAT_RESERVED, JOBQ_STAT_DEAD,    JOBQ_STAT_CANCELLED,
                                    JOBQ_STAT_BACKLOG,  JOBQ_STAT_RETRYING};
enum { COLUMN_COUNT = JOBQ_ARRAY_LENGTH(columns) };

static int fetch_row(jobq__cli *cli, stats_row *row)
{
    const size_t n = strlen(row->queue);
    const int64_t minutes = cli->parsed.minutes;
    int64_t span_ms;

    if (jobq_queue_health(cli->queue, row->queue, JOBQ_RECENTLY_DEAD_MAX, &row->health) < 0 ||
        jobq_queue_pauses(cli->queue, row->queue, n, &row->partial_pauses) < 0)
        return jobq__cli_fail(cli);
    if (row->health.stats[JOBQ_STAT_PAUSED] &&
        jobq_queue_is_paused(cli->queue, row->queue, n, &row->paused_until_ms) < 0)
        return jobq__cli_fail(cli);
    if (minutes == 0)
        return 0;

    if (jobq_queue_metrics(cli->queue, row->queue, n, minutes, &row->metrics, &row->minute_count) <
        0)
        return jobq__cli_fail(cli);
    if (jobq_queue_name_metrics(cli->queue, row->queue, minutes, &row->names, &row->name_count,
                                &span_ms) < 0)
        return jobq__cli_fail(cli);
    return 0;
}

static void print_json(const jobq__cli *cli, const stats_row *rows, size_t n)
{
    jobq__json_open(cli->json, "queues", '[');
    for (size_t i = 0; i < n; i++) {
        const stats_row *row = &rows[i];

        jobq__json_open(cli->json, NULL, '{');
        jobq_health_fields(row->queue, &row->health, row->workers, JOBQ__JSON_FIELDS(cli->json));
        jobq__json_time(cli->json, "paused_until", row->paused_until_ms);
        jobq_queue_pause_fields(row->queue_pause, JOBQ__JSON_FIELDS(cli->json));
        jobq_pauses_fields(row->partial_pauses, "pauses", JOBQ__JSON_FIELDS(cli->json));
        if (cli->parsed.minutes)
            jobq_metrics_fields(row->metrics, row->minute_count, JOBQ__JSON_FIELDS(cli->json));
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
}

/* The end of a pause comes from the store's clock and is shown in the local time zone. */
static const char *format_status(jobq__cli *cli, const stats_row *row)
{
    const char *status = jobq__queue_status_label(&row->health, row->workers);

    if (!row->health.stats[JOBQ_STAT_PAUSED] && jobq_limits_count(row->partial_pauses))
        return jobq__cli_format(cli, "%s, partly paused", status);
    if (!row->paused_until_ms)
        return status;
    return jobq__cli_format(cli, "paused until %s", jobq__cli_time(cli, row->paused_until_ms));
}

static void print_counts(jobq__cli *cli, const stats_row *rows, size_t n)
{
    bool shows_capacity = false;
    jobq__table t;

    for (size_t i = 0; i < n; i++)
        shows_capacity |= rows[i].health.stats[JOBQ_STAT_CAPACITY] != 0;

    if (shows_capacity)
        jobq__table_begin(&t, cli, "QUEUE", ">READY", ">DELAYED", ">BLOCKED", ">RUNNING", ">DEAD",
                          ">CANCELLED", ">BACKLOG", ">RETRYING", ">CAPACITY", ">OLDEST", "STATUS",
                          (char *)NULL);
    else
        jobq__table_begin(&t, cli, "QUEUE", ">READY", ">DELAYED", ">BLOCKED", ">RUNNING", ">DEAD",
                          ">CANCELLED", ">BACKLOG", ">RETRYING", ">OLDEST", "STATUS", (char *)NULL);
    for (size_t i = 0; i < n; i++) {
        jobq__table_add(&t, jobq__cli_sanitize(cli, rows[i].queue));
        for (size_t k = 0; k < COLUMN_COUNT; k++)
            jobq__table_add_int(&t, rows[i].health.stats[columns[k]]);
        if (shows_capacity)
            jobq__table_add(&t, jobq__cli_limit(cli, rows[i].health.stats[JOBQ_STAT_CAPACITY]));
        jobq__table_add(&t, jobq__cli_duration(cli, rows[i].health.oldest_due.age_ms));
        jobq__table_add(&t, format_status(cli, &rows[i]));
    }
    jobq__table_end(&t);
}

/* Formats a quantile of the run time, such as "<= 64 ms", or "-" if no job ran. Only a histogram is
 * stored: its bucket i ends at 2^i ms, and the last bucket has no upper bound. */
static const char *format_quantile(jobq__cli *cli, const jobq_metrics *m, double quantile)
{
    int64_t total = 0, below = 0;
    int i;

    for (i = 0; i < JOBQ_RUN_BUCKETS; i++)
        total += m->runs[i];
    if (total == 0)
        return "-";
    for (i = 0; i < JOBQ_RUN_BUCKETS; i++) {
        below += m->runs[i];
        if ((double)below >= quantile * (double)total)
            break;
    }
    if (i + 1 >= JOBQ_RUN_BUCKETS)
        return jobq__cli_format(cli, "> %s",
                                jobq__cli_duration(cli, INT64_C(1) << (JOBQ_RUN_BUCKETS - 2)));
    return jobq__cli_format(cli, "<= %s", jobq__cli_duration(cli, INT64_C(1) << i));
}

static void print_metrics(jobq__cli *cli, const stats_row *rows, size_t n)
{
    jobq__table t;

    if (cli->parsed.minutes == 1)
        puts("\nin the last minute:");
    else
        printf("\nin the last %lld minutes:\n", (long long)cli->parsed.minutes);
    jobq__table_begin(&t, cli, "QUEUE", ">PUSHED", ">DONE", ">FAILED", ">RETRIED", ">CRASHED",
                      ">RELEASED", ">TIMED OUT", ">P50 TIME", ">P95 TIME", (char *)NULL);
    for (size_t i = 0; i < n; i++) {
        jobq_metrics sum = {0};

        for (size_t k = 0; k < rows[i].minute_count; k++)
            jobq__metrics_sum(&sum, &rows[i].metrics[k]);

        jobq__table_add(&t, jobq__cli_sanitize(cli, rows[i].queue));
        /* The titles from PUSHED to TIMED OUT are in the order of the JOBQ_METRIC_* constants. */
        for (int k = 0; k <= JOBQ_METRIC_TIMED_OUT; k++)
            jobq__table_add_int(&t, sum.counts[k]);
        jobq__table_add(&t, format_quantile(cli, &sum, 0.5));
        jobq__table_add(&t, format_quantile(cli, &sum, 0.95));
    }
    jobq__table_end(&t);
}

/* Prints a queue's metrics for each job name. The store tracks a limited number of names, and sums
 * up the rest in an entry without a name, shown as "...". A duration of -1 is shown as "-". */
static void print_name_metrics(jobq__cli *cli, const stats_row *row)
{
    jobq__table t;

    printf("\njob names of %s, in whole periods of 10 minutes:\n",
           jobq__cli_sanitize(cli, row->queue));
    jobq__table_begin(&t, cli, "NAME", ">DONE", ">FAILED", ">MEAN TIME", ">MEAN CPU",
                      ">PEAK MEMORY", (char *)NULL);
    for (const jobq_name_metrics *m = row->names; m < row->names + row->name_count; m++) {
        /* The CPU time is known for only `measured` of the runs. */
        const int64_t cpu_ms = m->measured ? m->usage.cpu_us / m->measured / 1000 : -1;

        jobq__table_add(&t, m->name ? jobq__cli_sanitize(cli, jobq_display_name(m->name)) : "...");
        jobq__table_add_int(&t, m->done);
        jobq__table_add_int(&t, m->failed);
        jobq__table_add(&t, jobq__cli_duration(cli, m->runs ? m->run_sum_us / m->runs / 1000 : -1));
        jobq__table_add(&t, jobq__cli_duration(cli, cpu_ms));
        jobq__table_add(&t, jobq__cli_memory(cli, m->usage.peak_kb));
    }
    jobq__table_end(&t);
}

typedef struct {
    jobq__cli *cli;
    jobq__table table;
    size_t count;
} failing_table;

static void add_failing(void *user_data, const jobq_failing_name *failing)
{
    enum { MESSAGE_BYTES = 80 };
    failing_table *out = user_data;
    jobq__cli *cli = out->cli;
    jobq__table *t = &out->table;
    const jobq_name_metrics *m = failing->metrics;
    const char *class_name = jobq__cli_sanitize(cli, failing->error_class);
    const char *message = jobq__cli_sanitize(cli, failing->error_message);
    const size_t n = jobq__utf8_truncate(message, strlen(message), MESSAGE_BYTES);

    if (out->count++ == 0)
        jobq__table_begin(t, cli, "NAME", "QUEUE", ">FAILED", ">DONE", "LAST ERROR", (char *)NULL);
    jobq__table_add(t, m->name ? jobq__cli_sanitize(cli, jobq_display_name(m->name)) : "...");
    jobq__table_add(t, jobq__cli_sanitize(cli, m->queue));
    jobq__table_add_int(t, m->failed);
    jobq__table_add_int(t, m->done);
    jobq__table_add(t, jobq__cli_format(cli, "%s%s%.*s%s", class_name, *class_name && n ? ": " : "",
                                        (int)n, message, message[n] ? "..." : ""));
}

/* Prints a table of the job names that have failed recently, if there are any. */
static int print_failing(jobq__cli *cli)
{
    enum { MAX_NAMES = 5 };
    const jobq__arg_list *queues = &cli->parsed.args;
    failing_table out = {.cli = cli};
    int64_t span_ms = 0;
    int rc = 0;

    if (queues->count == 0)
        rc = jobq_queue_failing(cli->queue, /* all queues */ NULL, MAX_NAMES, add_failing, &out,
                                &span_ms);
    for (size_t i = 0; i < queues->count && rc >= 0; i++)
        rc = jobq_queue_failing(cli->queue, queues->items[i], MAX_NAMES, add_failing, &out,
                                &span_ms);
    if (rc < 0)
        return jobq__cli_fail(cli);

    if (out.count > 0) {
        printf("\nfailing in the last %lld minutes:\n", (long long)(span_ms / 60000));
        jobq__table_end(&out.table);
    }
    return 0;
}

/* Prints a line for each pause. The global pause ("pause --all") has no queue, and is printed only
 * once although several rows refer to it. */
static void print_pauses(jobq__cli *cli, const stats_row *rows, size_t n)
{
    const jobq_limit *global = NULL;

    for (const stats_row *row = rows; row < rows + n; row++) {
        if (row->queue_pause && row->queue_pause->queue)
            jobq__print_pause(cli, row->queue_pause);
        else if (row->queue_pause)
            global = row->queue_pause;
        jobq__print_pauses(cli, row->partial_pauses);
    }
    if (global)
        jobq__print_pause(cli, global);
}

/* The column DEAD lacks these failures. */
static void print_handed_over(jobq__cli *cli, const stats_row *rows, size_t n)
{
    for (const stats_row *row = rows; row < rows + n; row++) {
        const int64_t dead = row->health.recently_dead;

        if (row->health.recently_handed_over > 0)
            printf("%s: %s%lld job%s died in the last %d min; %s\n",
                   jobq__cli_sanitize(cli, row->queue),
                   dead == JOBQ_RECENTLY_DEAD_MAX ? "at least " : "", (long long)dead,
                   jobq__plural(dead), JOBQ_RECENT_MINUTES,
                   jobq__describe_handed_over(cli, &row->health));
    }
}

static void print_tables(jobq__cli *cli, const stats_row *rows, size_t n)
{
    if (n == 0) {
        jobq__cli_notice(cli, "the store has no queues yet");
        return;
    }
    print_counts(cli, rows, n);
    print_handed_over(cli, rows, n);
    print_pauses(cli, rows, n);
    if (cli->parsed.minutes)
        print_metrics(cli, rows, n);
    for (size_t i = 0; i < n; i++)
        if (rows[i].name_count > 0)
            print_name_metrics(cli, &rows[i]);
}

/* Fetches all rows before anything is printed, so that a failure cannot leave partial output. */
static int show_queues(jobq__cli *cli, const jobq__arg_list *queues)
{
    stats_row *rows = jobq__arena_alloc(&cli->arena, queues->count * sizeof(*rows));
    jobq_workers *workers = NULL;
    jobq_limits *paused_queues = NULL;
    int code = 0;

    if (!rows)
        return jobq__cli_out_of_memory(cli);
    if (jobq_queue_workers(cli->queue, &workers) < 0)
        return jobq__cli_fail(cli);
    if (jobq_queue_paused_queues(cli->queue, &paused_queues) < 0)
        code = jobq__cli_fail(cli);
    for (size_t i = 0; i < queues->count && code == 0; i++) {
        rows[i].queue = queues->items[i];
        rows[i].queue_pause = jobq_limits_find_pause(paused_queues, rows[i].queue);
        code = fetch_row(cli, &rows[i]);
        rows[i].workers = jobq_workers_count_running(workers, rows[i].queue);
    }

    if (code == 0 && jobq__cli_prints_json(cli))
        print_json(cli, rows, queues->count);
    if (code == 0 && jobq__cli_prints_text(cli)) {
        print_tables(cli, rows, queues->count);
        code = print_failing(cli);
    }
    for (size_t i = 0; i < queues->count; i++) {
        jobq_metrics_free(rows[i].metrics);
        jobq_name_metrics_free(rows[i].names);
        jobq_limits_free(rows[i].partial_pauses);
    }
    jobq__note_prefetching(cli, workers);
    jobq_workers_free(workers);
    jobq_limits_free(paused_queues);
    return code;
}

int jobq__cmd_stats(jobq__cli *cli)
{
    jobq__arg_list queues = cli->parsed.args;
    int code;

    if (cli->parsed.watch)
        return jobq__cmd_stats_watch(cli);
    if (cli->parsed.interval_ms)
        return jobq__cli_usage(cli, "--interval needs --watch");

    code = jobq__cli_open(cli);
    if (code == 0 && queues.count == 0)
        code = jobq__cli_list_queues(cli, &queues);
    return code ? code : show_queues(cli, &queues);
}
