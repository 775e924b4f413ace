/* SPDX-License-Identifier: MIT
 *
 * The workers command lists live workers. The monitor command checks queues against thresholds.
 */
#include <string.h>

#include "console/console.h"
#include "util/str.h"

/* ---- workers --------------------------------------------------------------------------------- */

typedef const char *(*item_getter)(const jobq_workers *workers, size_t i, size_t k);

/* Lists the worker's queues that are paused. */
static void put_paused(jobq__json *j, const jobq_workers *w, size_t i, const jobq__pauses *pauses)
{
    const char *queue;

    jobq__json_open(j, "paused", '[');
    for (size_t k = 0; (queue = jobq_workers_queue(w, i, k)) != NULL; k++)
        if (jobq__pauses_have(pauses, queue))
            jobq__json_string(j, NULL, queue);
    jobq__json_close(j, ']');
}

static void put_worker(jobq__json *j, const jobq_workers *w, size_t i, const jobq__pauses *pauses)
{
    jobq__json_open(j, NULL, '{');
    jobq_workers_fields(w, i, JOBQ__JSON_FIELDS(j));
    put_paused(j, w, i, pauses);
    jobq__json_close(j, '}');
}

static void print_workers_json(const jobq_workers *w, const jobq__pauses *pauses)
{
    jobq__json j;

    jobq__json_begin(&j, stdout);
    jobq__json_open(&j, NULL, '{');
    jobq__json_open(&j, "workers", '[');
    for (size_t i = 0; i < jobq_workers_count(w); i++)
        put_worker(&j, w, i, pauses);
    jobq__json_close(&j, ']');
    jobq__json_close(&j, '}');
}

/* Formats a list such as "high, default (paused)", or "-" if it is empty. `pauses` is NULL if the
 * items are not queues. */
static const char *format_list(jobq__cli *cli, const jobq_workers *w, size_t i, item_getter at,
                               const jobq__pauses *pauses)
{
    jobq__buf all = {0};
    const char *text;

    for (size_t k = 0; (text = at(w, i, k)) != NULL; k++)
        jobq__buf_addf(&all, "%s%s%s", k ? ", " : "", jobq__cli_sanitize(cli, text, strlen(text)),
                       pauses && jobq__pauses_have(pauses, text) ? " (paused)" : "");
    text = jobq__cli_format(cli, "%s", all.n ? jobq__buf_text(&all) : "-");
    jobq__buf_free(&all);
    return text;
}

static const char *format_field(jobq__cli *cli, const jobq_workers *w, size_t i,
                                jobq_workers_text_field which)
{
    const char *text = jobq_workers_text(w, i, which);

    return text && *text ? jobq__cli_sanitize(cli, text, strlen(text)) : "-";
}

/* "host", or "host (name)" */
static const char *format_host(jobq__cli *cli, const jobq_workers *w, size_t i)
{
    const char *host = format_field(cli, w, i, JOBQ_WORKERS_HOST);

    return jobq_workers_text(w, i, JOBQ_WORKERS_LABEL)
               ? jobq__cli_format(cli, "%s (%s)", host, format_field(cli, w, i, JOBQ_WORKERS_LABEL))
               : host;
}

static void print_workers(jobq__cli *cli, const jobq_workers *w, const jobq__pauses *pauses)
{
    static const jobq_workers_number_field numbers[] = {
        JOBQ_WORKERS_PROCESSES, JOBQ_WORKERS_RUNNING, JOBQ_WORKERS_RESERVED};
    jobq__table t;

    jobq__table_begin(&t, cli, "ID", "HOST", ">PID", ">PROCESSES", ">RUNNING", ">RESERVED",
                      "STARTED", "QUEUES", "HANDLERS", (char *)NULL);
    for (size_t i = 0; i < jobq_workers_count(w); i++) {
        jobq__table_add(&t, format_field(cli, w, i, JOBQ_WORKERS_ID));
        jobq__table_add(&t, format_host(cli, w, i));
        jobq__table_addf(&t, "%lld", (long long)jobq_workers_number(w, i, JOBQ_WORKERS_PID));
        for (size_t k = 0; k < sizeof(numbers) / sizeof(numbers[0]); k++)
            jobq__table_addf(&t, "%lld", (long long)jobq_workers_number(w, i, numbers[k]));
        jobq__table_add(&t,
                        jobq__cli_time(cli, jobq_workers_number(w, i, JOBQ_WORKERS_STARTED_AT_MS)));
        jobq__table_add(&t, format_list(cli, w, i, jobq_workers_queue, pauses));
        jobq__table_add(&t, format_list(cli, w, i, jobq_workers_handler, NULL));
    }
    jobq__table_end(&t);
}

int jobq__cmd_workers(jobq__cli *cli)
{
    jobq__pauses pauses = {.first = NULL};
    jobq_workers *w;
    int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (jobq_queue_workers(cli->queue, &w) < 0)
        return jobq__cli_fail(cli);
    code = jobq_workers_count(w) ? jobq__pauses_read(cli, &pauses) : 0;
    if (code == 0 && cli->parsed.json && !cli->parsed.quiet)
        print_workers_json(w, &pauses);
    if (code == 0 && jobq__cli_prints_text(cli) && jobq_workers_count(w))
        print_workers(cli, w, &pauses);
    if (code == 0 && jobq__cli_prints_text(cli) && !jobq_workers_count(w))
        jobq__cli_notice(cli, "no live workers");
    jobq_workers_free(w);
    jobq__pauses_free(&pauses);
    return code;
}

/* ---- monitor --------------------------------------------------------------------------------- */

typedef struct {
    const char *queue;
    int64_t max; /* -1: none */
    int64_t values[JOBQ_STATS];
    bool over_max, over_age;
} queue_check;

/* Parses "mail:100". Splits at the last colon, because queue names may contain colons. */
static int parse_check(jobq__cli *cli, const char *arg, size_t n, queue_check *out)
{
    char *text = jobq__arena_copy(&cli->arena, arg, n), *colon = text ? strrchr(text, ':') : NULL;

    if (!text)
        return jobq__cli_usage(cli, "out of memory");
    out->queue = text;
    out->max = -1;
    if (!colon && cli->parsed.max_age_ms < 0)
        return jobq__cli_usage(cli, "monitor: \"%s\" has no threshold; use %s:MAX or --max-age",
                               text, *text ? text : "QUEUE");
    if (!colon)
        return 0;
    if (!jobq__str_int(colon + 1, strlen(colon + 1), &out->max) || out->max < 0)
        return jobq__cli_usage(
            cli, "monitor: expected QUEUE:MAX with a non-negative integer MAX, got \"%s\"", text);
    *colon = '\0';
    return 0;
}

static size_t count_checks(const jobq__arg_list *args)
{
    size_t n = 0;

    for (size_t i = 0; i < args->count; i++) {
        n++;
        for (const char *p = args->items[i]; (p = strchr(p, ',')) != NULL; p++)
            n++;
    }
    return n;
}

static int parse_checks(jobq__cli *cli, queue_check *list)
{
    const jobq__arg_list *args = &cli->parsed.args;
    int code = 0;

    for (size_t i = 0; i < args->count; i++)
        for (const char *p = args->items[i]; code == 0;) {
            size_t n = strcspn(p, ",");

            code = parse_check(cli, p, n, list++);
            p += n;
            if (*p++ == '\0')
                break;
        }
    return code;
}

static int run_checks(jobq__cli *cli, queue_check *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        queue_check *w = &list[i];

        if (jobq_queue_stats(cli->queue, w->queue, strlen(w->queue), w->values) < 0)
            return jobq__cli_fail(cli);
        w->over_max = w->max >= 0 && w->values[JOBQ_STAT_BACKLOG] > w->max;
        w->over_age = cli->parsed.max_age_ms >= 0 &&
                      w->values[JOBQ_STAT_OLDEST_READY_AGE_MS] > cli->parsed.max_age_ms;
    }
    return 0;
}

static void print_monitor_json(const jobq__cli *cli, const queue_check *list, size_t n,
                               int64_t over)
{
    jobq__json j;

    jobq__json_begin(&j, stdout);
    jobq__json_open(&j, NULL, '{');
    jobq__json_open(&j, "queues", '[');
    for (size_t i = 0; i < n; i++) {
        const int64_t *v = list[i].values;

        jobq__json_open(&j, NULL, '{');
        jobq__json_string(&j, "queue", list[i].queue);
        jobq__json_int(&j, "backlog", v[JOBQ_STAT_BACKLOG]);
        jobq__json_int(&j, "ready", v[JOBQ_STAT_READY]);
        jobq__json_int(&j, "delayed", v[JOBQ_STAT_DELAYED]);
        jobq__json_int(&j, "reserved", v[JOBQ_STAT_RESERVED]);
        if (list[i].max >= 0)
            jobq__json_int(&j, "max", list[i].max);
        else
            jobq__json_null(&j, "max");
        if (v[JOBQ_STAT_OLDEST_READY_AGE_MS] >= 0)
            jobq__json_real(&j, "oldest_ready_age",
                            (double)v[JOBQ_STAT_OLDEST_READY_AGE_MS] / 1000);
        else
            jobq__json_null(&j, "oldest_ready_age");
        if (cli->parsed.max_age_ms >= 0)
            jobq__json_real(&j, "max_age", (double)cli->parsed.max_age_ms / 1000);
        else
            jobq__json_null(&j, "max_age");
        jobq__json_bool(&j, "over_max", list[i].over_max);
        jobq__json_bool(&j, "over_age", list[i].over_age);
        jobq__json_bool(&j, "paused", v[JOBQ_STAT_PAUSED]);
        jobq__json_limit(&j, "capacity", v[JOBQ_STAT_CAPACITY]);
        jobq__json_close(&j, '}');
    }
    jobq__json_close(&j, ']');
    jobq__json_int(&j, "over", over);
    jobq__json_close(&j, '}');
}

/* "mail: backlog 12 (3 ready, 4 delayed, 5 reserved), max 10: OVER; oldest ready 45 s,
 * max 30 s: OVER" */
static void print_check(jobq__cli *cli, const queue_check *w)
{
    const int64_t *v = w->values, age = v[JOBQ_STAT_OLDEST_READY_AGE_MS];
    bool color = cli->terminal.color_out && (w->over_max || w->over_age);

    printf("%s%s: backlog %lld (%lld ready, %lld delayed, %lld reserved)",
           jobq__terminal_style(color, JOBQ__STYLE_RED),
           jobq__cli_sanitize(cli, w->queue, strlen(w->queue)), (long long)v[JOBQ_STAT_BACKLOG],
           (long long)v[JOBQ_STAT_READY], (long long)v[JOBQ_STAT_DELAYED],
           (long long)v[JOBQ_STAT_RESERVED]);
    if (w->max >= 0)
        printf(", max %lld: %s", (long long)w->max, w->over_max ? "OVER" : "ok");
    printf("; oldest ready %s", age < 0 ? "none" : jobq__cli_duration(cli, age));
    if (cli->parsed.max_age_ms >= 0)
        printf(", max %s: %s", jobq__cli_duration(cli, cli->parsed.max_age_ms),
               w->over_age ? "OVER" : "ok");
    if (v[JOBQ_STAT_CAPACITY])
        printf("; capacity %lld of %lld used",
               (long long)(v[JOBQ_STAT_BACKLOG] + v[JOBQ_STAT_DEAD]),
               (long long)v[JOBQ_STAT_CAPACITY]);
    printf("%s%s\n", v[JOBQ_STAT_PAUSED] ? "; paused" : "",
           jobq__terminal_style(color, JOBQ__STYLE_OFF));
}

int jobq__cmd_monitor(jobq__cli *cli)
{
    size_t n = count_checks(&cli->parsed.args);
    queue_check *list = jobq__arena_alloc(&cli->arena, n * sizeof(*list));
    int64_t over = 0;
    int code;

    if (!list)
        return jobq__cli_usage(cli, "out of memory");
    code = parse_checks(cli, list);
    if (code == 0)
        code = jobq__cli_open(cli);
    if (code == 0)
        code = run_checks(cli, list, n);
    if (code)
        return code;
    for (size_t i = 0; i < n; i++)
        over += list[i].over_max || list[i].over_age;
    if (cli->parsed.json && !cli->parsed.quiet)
        print_monitor_json(cli, list, n, over);
    for (size_t i = 0; i < n && jobq__cli_prints_text(cli); i++)
        print_check(cli, &list[i]);
    return over ? JOBQ__EXIT_ALARM : JOBQ__EXIT_OK;
}
