/* SPDX-License-Identifier: MIT
 *
 * The monitor command: checks the backlog (ready, delayed, blocked and reserved jobs) and the
 * waiting time of queues against thresholds.
 */
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "payload/json_writer.h"
#include "util/str.h"

typedef struct {
    const char *queue;
    int64_t max; /* -1: none */
    int64_t stats[JOBQ_STATS];
    bool over_max, over_age;
} queue_check;

/* Parses "mail:100". Splits at the last colon, because queue names may contain colons. */
static int parse_check(jobq__cli *cli, const char *arg, queue_check *out)
{
    char *spec = jobq__arena_copy(&cli->arena, arg, strlen(arg)),
         *colon = spec ? strrchr(spec, ':') : NULL;

    if (!spec)
        return jobq__cli_out_of_memory(cli);
    out->queue = spec;
    out->max = -1;
    if (!colon && cli->parsed.max_age_ms < 0)
        return jobq__cli_usage(cli, "monitor: \"%s\" has no threshold; use %s:MAX or --max-age",
                               spec, spec);
    if (!colon)
        return 0;
    if (!jobq__str_int(colon + 1, strlen(colon + 1), &out->max) || out->max < 0)
        return jobq__cli_usage(
            cli, "monitor: expected QUEUE:MAX with a non-negative integer MAX, got \"%s\"", spec);
    *colon = '\0';
    return 0;
}

static int run_checks(jobq__cli *cli, queue_check *checks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        queue_check *check = &checks[i];

        if (jobq_queue_stats(cli->queue, check->queue, strlen(check->queue), check->stats) < 0)
            return jobq__cli_fail(cli);
        check->over_max = check->max >= 0 && check->stats[JOBQ_STAT_BACKLOG] > check->max;
        check->over_age = cli->parsed.max_age_ms >= 0 &&
                          check->stats[JOBQ_STAT_OLDEST_READY_AGE_MS] > cli->parsed.max_age_ms;
    }
    return 0;
}

static void print_monitor_json(const jobq__cli *cli, const queue_check *checks, size_t n,
                               int64_t over)
{
    jobq__json j = jobq__json_begin(stdout);

    jobq__json_open(&j, "queues", '[');
    for (size_t i = 0; i < n; i++) {
        const int64_t *stats = checks[i].stats;

        jobq__json_open(&j, NULL, '{');
        jobq__json_string(&j, "queue", checks[i].queue);
        jobq__json_int(&j, "backlog", stats[JOBQ_STAT_BACKLOG]);
        jobq__json_int(&j, "ready", stats[JOBQ_STAT_READY]);
        jobq__json_int(&j, "delayed", stats[JOBQ_STAT_DELAYED]);
        jobq__json_int(&j, "blocked", stats[JOBQ_STAT_BLOCKED]);
        jobq__json_int(&j, "reserved", stats[JOBQ_STAT_RESERVED]);
        if (checks[i].max >= 0)
            jobq__json_int(&j, "max", checks[i].max);
        else
            jobq__json_null(&j, "max");
        jobq__json_seconds(&j, "oldest_ready_age", stats[JOBQ_STAT_OLDEST_READY_AGE_MS]);
        jobq__json_seconds(&j, "max_age", cli->parsed.max_age_ms);
        jobq__json_bool(&j, "over_max", checks[i].over_max);
        jobq__json_bool(&j, "over_age", checks[i].over_age);
        jobq__json_bool(&j, "paused", stats[JOBQ_STAT_PAUSED]);
        jobq__json_limit(&j, "capacity", stats[JOBQ_STAT_CAPACITY]);
        jobq__json_close(&j, '}');
    }
    jobq__json_close(&j, ']');
    jobq__json_int(&j, "over", over);
    jobq__json_close(&j, '}');
}

/* Prints a line such as "mail: backlog 12 (3 ready, 4 delayed, 0 blocked, 5 reserved), max 10:
 * OVER; oldest ready 45 s, max 30 s: OVER" */
static void print_check(jobq__cli *cli, const queue_check *check)
{
    const int64_t *stats = check->stats, age = stats[JOBQ_STAT_OLDEST_READY_AGE_MS];
    bool color = cli->terminal.color_out && (check->over_max || check->over_age);

    printf("%s%s: backlog %lld (%lld ready, %lld delayed, %lld blocked, %lld reserved)",
           jobq__terminal_style(color, JOBQ__STYLE_RED), jobq__cli_sanitize(cli, check->queue),
           (long long)stats[JOBQ_STAT_BACKLOG], (long long)stats[JOBQ_STAT_READY],
           (long long)stats[JOBQ_STAT_DELAYED], (long long)stats[JOBQ_STAT_BLOCKED],
           (long long)stats[JOBQ_STAT_RESERVED]);
    if (check->max >= 0)
        printf(", max %lld: %s", (long long)check->max, check->over_max ? "OVER" : "ok");
    printf("; oldest ready %s", age < 0 ? "none" : jobq__cli_duration(cli, age));
    if (cli->parsed.max_age_ms >= 0)
        printf(", max %s: %s", jobq__cli_duration(cli, cli->parsed.max_age_ms),
               check->over_age ? "OVER" : "ok");
    if (stats[JOBQ_STAT_CAPACITY])
        printf("; capacity %lld of %lld used", (long long)stats[JOBQ_STAT_TOTAL],
               (long long)stats[JOBQ_STAT_CAPACITY]);
    printf("%s%s\n", stats[JOBQ_STAT_PAUSED] ? "; paused" : "",
           jobq__terminal_style(color, JOBQ__STYLE_OFF));
}

static int parse_checks(jobq__cli *cli, queue_check **checks_out, size_t *count_out)
{
    jobq__arg_list specs = {0};
    int code = 0;

    for (size_t i = 0; i < cli->parsed.args.count && code == 0; i++)
        code = jobq__arg_list_split(cli, &specs, cli->parsed.args.items[i], "monitor");
    if (code)
        return code;
    *count_out = specs.count;
    *checks_out = jobq__arena_alloc(&cli->arena, specs.count * sizeof(**checks_out));
    if (!*checks_out)
        return jobq__cli_out_of_memory(cli);
    for (size_t i = 0; i < specs.count && code == 0; i++)
        code = parse_check(cli, specs.items[i], &(*checks_out)[i]);
    return code;
}

int jobq__cmd_monitor(jobq__cli *cli)
{
    queue_check *checks = NULL;
    int64_t over = 0;
    size_t n = 0;
    int code = parse_checks(cli, &checks, &n);

    if (code == 0)
        code = jobq__cli_open(cli);
    if (code == 0)
        code = run_checks(cli, checks, n);
    if (code)
        return code;
    for (size_t i = 0; i < n; i++)
        over += checks[i].over_max || checks[i].over_age;
    if (jobq__cli_prints_json(cli))
        print_monitor_json(cli, checks, n, over);
    for (size_t i = 0; i < n && jobq__cli_prints_text(cli); i++)
        print_check(cli, &checks[i]);
    return over ? JOBQ__EXIT_ALARM : JOBQ__EXIT_OK;
}
