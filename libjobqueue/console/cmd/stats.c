/* SPDX-License-Identifier: MIT
 *
 * The stats command. With --watch it redraws the terminal on each refresh. Without a terminal it
 * appends a table, or one line with --json. A '>' before a column title aligns it right.
 */
#include <errno.h>
#include <jobqueue/control.h>
#include <signal.h>
#include <string.h>
#include <time.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "console/format/table.h"
#include "server/json.h"
#include "util/clock.h"
#include "util/platform.h"

typedef struct {
    const char *queue;
    int64_t values[JOBQ_STATS];
    int64_t paused_until_ms; /* 0: until it is resumed */
    jobq_metrics *metrics;   /* one entry per minute with activity; only with --minutes */
    size_t minutes;
} stats_row;

static const jobq_stat columns[] = {JOBQ_STAT_READY,    JOBQ_STAT_DELAYED, JOBQ_STAT_BLOCKED,
                                    JOBQ_STAT_RESERVED, JOBQ_STAT_DEAD,    JOBQ_STAT_BACKLOG};
enum { COLUMN_COUNT = sizeof(columns) / sizeof(columns[0]) };

/* ---- snapshot -------------------------------------------------------------------------------- */

static int fetch_row(jobq__cli *cli, stats_row *row)
{
    const size_t n = strlen(row->queue);

    if (jobq_queue_stats(cli->queue, row->queue, n, row->values) < 0 ||
        (row->values[JOBQ_STAT_PAUSED] &&
         jobq_queue_is_paused(cli->queue, row->queue, n, &row->paused_until_ms) < 0) ||
        (cli->parsed.minutes && jobq_queue_metrics(cli->queue, row->queue, n, cli->parsed.minutes,
                                                   &row->metrics, &row->minutes) < 0))
        return jobq__cli_fail(cli);
    return 0;
}

static void print_json(const jobq__cli *cli, const stats_row *rows, size_t n)
{
    jobq__json j = jobq__json_begin(stdout);

    if (cli->parsed.watch_ms)
        jobq__json_time(&j, "time", jobq__clock_wall_ms());
    jobq__json_open(&j, "queues", '[');
    for (size_t i = 0; i < n; i++) {
        const stats_row *row = &rows[i];

        jobq__json_open(&j, NULL, '{');
        jobq_stats_fields(row->queue, strlen(row->queue), row->values, JOBQ__JSON_FIELDS(&j));
        jobq__json_time(&j, "paused_until", row->paused_until_ms);
        if (cli->parsed.minutes)
            jobq_metrics_fields(row->metrics, row->minutes, JOBQ__JSON_FIELDS(&j));
        jobq__json_close(&j, '}');
    }
    jobq__json_close(&j, ']');
    jobq__json_close(&j, '}');
}

/* The end of a pause comes from the store's clock and is shown in the local time zone. */
static const char *format_paused(jobq__cli *cli, const stats_row *row)
{
    if (!row->values[JOBQ_STAT_PAUSED])
        return "no";
    if (!row->paused_until_ms)
        return "yes";
    return jobq__cli_format(cli, "until %s", jobq__cli_time(cli, row->paused_until_ms));
}

static bool any_capacity(const stats_row *rows, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (rows[i].values[JOBQ_STAT_CAPACITY])
            return true;
    return false;
}

static void print_table(jobq__cli *cli, const stats_row *rows, size_t n)
{
    const bool limited = any_capacity(rows, n);
    jobq__table t;

    if (limited)
        jobq__table_begin(&t, cli, "QUEUE", ">READY", ">DELAYED", ">BLOCKED", ">RESERVED", ">DEAD",
                          ">BACKLOG", ">CAPACITY", ">OLDEST", "PAUSED", (char *)NULL);
    else
        jobq__table_begin(&t, cli, "QUEUE", ">READY", ">DELAYED", ">BLOCKED", ">RESERVED", ">DEAD",
                          ">BACKLOG", ">OLDEST", "PAUSED", (char *)NULL);
    for (size_t i = 0; i < n; i++) {
        jobq__table_add(&t, jobq__cli_sanitize(cli, rows[i].queue));
        for (size_t k = 0; k < COLUMN_COUNT; k++)
            jobq__table_add_int(&t, rows[i].values[columns[k]]);
        if (limited)
            jobq__table_add(&t, jobq__cli_limit(cli, rows[i].values[JOBQ_STAT_CAPACITY]));
        jobq__table_add(&t, jobq__cli_duration(cli, rows[i].values[JOBQ_STAT_OLDEST_READY_AGE_MS]));
        jobq__table_add(&t, format_paused(cli, &rows[i]));
    }
    jobq__table_end(&t);
}

static jobq_metrics sum_metrics(const stats_row *row)
{
    jobq_metrics sum = {0};

    for (size_t i = 0; i < row->minutes; i++) {
        for (int k = 0; k < JOBQ_METRICS; k++)
            sum.counts[k] += row->metrics[i].counts[k];
        for (int k = 0; k < JOBQ_RUN_BUCKETS; k++)
            sum.runs[k] += row->metrics[i].runs[k];
    }
    return sum;
}

/* Bucket i of the run-time histogram ends at 2^i ms. Formats the bucket that contains the quantile,
 * such as "<= 64 ms", or "-" if no job ran. */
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
        const jobq_metrics sum = sum_metrics(&rows[i]);

        jobq__table_add(&t, jobq__cli_sanitize(cli, rows[i].queue));
        for (int k = 0; k < JOBQ_METRICS; k++)
            jobq__table_add_int(&t, sum.counts[k]);
        jobq__table_add(&t, format_quantile(cli, &sum, 0.5));
        jobq__table_add(&t, format_quantile(cli, &sum, 0.95));
    }
    jobq__table_end(&t);
}

static void print_watch_header(jobq__cli *cli)
{
    const char *dsn = cli->display_dsn;
    int64_t now = jobq__clock_wall_ms();

    if (cli->terminal.tty_out)
        printf("\033[H\033[J%s  %s  every %.10g s, press Ctrl-C to quit\n\n",
               jobq__cli_time(cli, now), jobq__cli_sanitize(cli, dsn),
               (double)cli->parsed.watch_ms / 1000);
    else
        printf("%s\n", jobq__cli_time(cli, now));
}

static void print_tables(jobq__cli *cli, const stats_row *rows, size_t n)
{
    if (cli->parsed.watch_ms)
        print_watch_header(cli);
    if (n)
        print_table(cli, rows, n);
    if (n && cli->parsed.minutes)
        print_metrics(cli, rows, n);
    if (n == 0)
        jobq__cli_notice(cli, "the store has no queues yet");
}

/* Fetches all rows before anything is printed, so that a failure cannot leave partial output. */
static int show_queues(jobq__cli *cli, const jobq__arg_list *queues)
{
    stats_row *rows = jobq__arena_alloc(&cli->arena, (queues->count + 1) * sizeof(*rows));
    int code = 0;

    if (!rows)
        return jobq__cli_out_of_memory(cli);
    for (size_t i = 0; i < queues->count && code == 0; i++) {
        rows[i].queue = queues->items[i];
        code = fetch_row(cli, &rows[i]);
    }
    if (code == 0 && jobq__cli_prints_json(cli))
        print_json(cli, rows, queues->count);
    if (code == 0 && jobq__cli_prints_text(cli))
        print_tables(cli, rows, queues->count);
    for (size_t i = 0; i < queues->count; i++)
        jobq_metrics_free(rows[i].metrics);
    return code;
}

static int show_snapshot(jobq__cli *cli)
{
    char **names;
    size_t count;
    int code;

    if (cli->parsed.args.count)
        return show_queues(cli, &cli->parsed.args);
    if (jobq_queue_names(cli->queue, &names, &count) < 0)
        return jobq__cli_fail(cli);
    code = show_queues(cli, &(jobq__arg_list){(const char **)names, count});
    jobq_names_free(names, count);
    return code;
}

/* ---- --watch --------------------------------------------------------------------------------- */

/* Waits up to `ms` and returns true on SIGINT or SIGTERM. The caller blocks both signals, so none
 * is lost between calls. */
static bool wait_for_stop(const sigset_t *signals, int64_t ms)
{
    const int64_t until = jobq__clock_mono_ms() + ms;
    int64_t left;
    int received;

    do {
        left = until - jobq__clock_mono_ms();
        left = left > 0 ? left : 0;
        received = jobq__os_signal_wait(signals, left);
    } while (received < 0 && errno == EINTR);
    return received > 0;
}

/* Uses a temporary arena so that memory does not grow with each refresh. */
static int refresh(jobq__cli *cli)
{
    int code = cli->store_missing ? jobq__cli_open(cli) : 0; /* the store may exist by now */
    const jobq__arena saved = cli->arena;

    if (code)
        return code;
    cli->arena = (jobq__arena){0};
    jobq__terminal_detect(&cli->terminal, cli->parsed.no_color); /* it may be resized */
    code = show_snapshot(cli);
    if (code == 0 && !cli->terminal.tty_out && jobq__cli_prints_text(cli))
        putchar('\n');
    fflush(stdout);
    jobq__arena_free(&cli->arena);
    cli->arena = saved;
    return code;
}

/* An error on the first refresh ends the command. Later errors are printed and retried. */
static int watch(jobq__cli *cli)
{
    sigset_t signals, saved_mask;
    bool succeeded = false, stop = false;
    int code = 0;

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, &saved_mask);
    if (cli->terminal.tty_out)
        setvbuf(stdout, NULL, _IOFBF, 1 << 16); /* write each frame at once */
    while (!stop) {
        code = refresh(cli);
        succeeded = succeeded || code == 0;
        stop = !succeeded || ferror(stdout) || wait_for_stop(&signals, cli->parsed.watch_ms);
    }
    pthread_sigmask(SIG_SETMASK, &saved_mask, NULL);
    return succeeded ? JOBQ__EXIT_OK : code;
}

int jobq__cmd_stats(jobq__cli *cli)
{
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    return cli->parsed.watch_ms ? watch(cli) : show_snapshot(cli);
}
