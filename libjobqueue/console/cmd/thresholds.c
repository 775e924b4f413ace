/* SPDX-License-Identifier: MIT
 *
 * "status --max" and "status --max-age": checks the backlog (ready, delayed, blocked and running
 * jobs) and the waiting time of queues against thresholds, for alerts from cron.
 *
 * The command exits with JOBQ__EXIT_ALARM if a threshold is exceeded. A threshold of -1 is not
 * checked. Writes to cli->json have no effect without --json.
 */
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "util/str.h"

typedef struct {
    const char *queue;
    int64_t max; /* the threshold for the backlog */
    int64_t stats[JOBQ_STATS];
    bool over_max, over_age;
} queue_check;

/* Builds the check for one argument, and returns 0 or an exit code. The argument is a queue, but
 * under the alias queue:monitor it may include the threshold, as in "mail:100". That is split at
 * the last colon, because queue names may contain colons. */
static int parse_check(jobq__cli *cli, const char *arg, queue_check *out)
{
    const char *colon = cli->parsed.max_after_colon ? strrchr(arg, ':') : NULL;

    *out = (queue_check){.queue = arg, .max = cli->parsed.max_backlog};
    if (colon) {
        if (!jobq__str_int(colon + 1, strlen(colon + 1), &out->max) || out->max < 0)
            return jobq__cli_usage(
                cli, "expected QUEUE:MAX with a non-negative integer MAX, got \"%s\"", arg);
        out->queue = jobq__cli_format(cli, "%.*s", (int)(colon - arg), arg);
    }
    if (out->max < 0 && cli->parsed.max_age_ms < 0)
        return jobq__cli_usage(cli, "\"%s\" has no threshold; use %s:MAX or --max-age", arg, arg);
    return 0;
}

static int run_checks(jobq__cli *cli, queue_check *checks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        queue_check *check = &checks[i];

        if (jobq_queue_stats(cli->queue, check->queue, strlen(check->queue), check->stats) < 0)
            return jobq__cli_fail(cli);
        /* Warn only on a terminal. cron would mail the note until a new queue is first used. */
        if (cli->terminal.tty_err && cli->parsed.args.count)
            jobq__cli_warn_unknown_queues(cli, &check->queue, 1);
        check->over_max = check->max >= 0 && check->stats[JOBQ_STAT_BACKLOG] > check->max;
        check->over_age = cli->parsed.max_age_ms >= 0 &&
                          check->stats[JOBQ_STAT_OLDEST_READY_AGE_MS] > cli->parsed.max_age_ms;
    }
    return 0;
}

static void print_check_json(const jobq__cli *cli, const queue_check *check)
{
    const int64_t *stats = check->stats;

    jobq__json_open(cli->json, NULL, '{');
    jobq__json_string(cli->json, "queue", check->queue);
    jobq__json_int(cli->json, "backlog", stats[JOBQ_STAT_BACKLOG]);
    jobq__json_int(cli->json, "ready", stats[JOBQ_STAT_READY]);
    jobq__json_int(cli->json, "delayed", stats[JOBQ_STAT_DELAYED]);
    jobq__json_int(cli->json, "blocked", stats[JOBQ_STAT_BLOCKED]);
    jobq__json_int(cli->json, "reserved", stats[JOBQ_STAT_RESERVED]);
    if (check->max >= 0)
        jobq__json_int(cli->json, "max", check->max);
    else
        jobq__json_null(cli->json, "max");
    jobq__json_seconds(cli->json, "oldest_ready_age", stats[JOBQ_STAT_OLDEST_READY_AGE_MS]);
    jobq__json_seconds(cli->json, "max_age", cli->parsed.max_age_ms);
    jobq__json_bool(cli->json, "over_max", check->over_max);
    jobq__json_bool(cli->json, "over_age", check->over_age);
    jobq__json_bool(cli->json, "paused", stats[JOBQ_STAT_PAUSED]);
    jobq__json_limit(cli->json, "capacity", stats[JOBQ_STAT_CAPACITY]);
    jobq__json_close(cli->json, '}');
}

/* Prints a line such as "mail: backlog 12 (3 ready, 4 delayed, 0 blocked, 5 running), max 10:
 * OVER; oldest ready 45 s, max 30 s: OVER" */
static void print_check(jobq__cli *cli, const queue_check *check)
{
    const int64_t *stats = check->stats, age = stats[JOBQ_STAT_OLDEST_READY_AGE_MS];
    bool color = cli->terminal.color_out && (check->over_max || check->over_age);

    printf("%s%s: backlog %lld (%lld ready, %lld delayed, %lld blocked, %lld running)",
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
        printf("; capacity %lld of %lld used",
               (long long)(stats[JOBQ_STAT_BACKLOG] + stats[JOBQ_STAT_DEAD]),
               (long long)stats[JOBQ_STAT_CAPACITY]);
    printf("%s%s\n", stats[JOBQ_STAT_PAUSED] ? "; paused" : "",
           jobq__terminal_style(color, JOBQ__STYLE_OFF));
}

/* Lists the queues to check: those in the arguments, or else all. Returns 0 or an exit code. */
static int open_and_select_queues(jobq__cli *cli, jobq__arg_list *queues)
{
    int code;

    if (cli->parsed.max_after_colon && cli->parsed.args.count == 0)
        return jobq__cli_usage(cli, "queue:monitor needs QUEUE:MAX...");

    cli->if_missing = JOBQ__IF_MISSING_FAIL; /* an empty store would pass every check */
    code = jobq__cli_open(cli);
    if (code)
        return code;
    return cli->parsed.args.count ? jobq__cli_split_arguments(cli, queues)
                                  : jobq__cli_list_queues(cli, queues);
}

int jobq__cmd_status_thresholds(jobq__cli *cli)
{
    jobq__arg_list queues = {0};
    int code = open_and_select_queues(cli, &queues);
    const size_t n = queues.count;
    queue_check *checks;
    int64_t queues_over = 0;

    if (code)
        return code;

    checks = jobq__arena_alloc(&cli->arena, n * sizeof(*checks));
    if (!checks)
        return jobq__cli_out_of_memory(cli);
    for (size_t i = 0; i < n && code == 0; i++)
        code = parse_check(cli, queues.items[i], &checks[i]);
    if (code == 0)
        code = run_checks(cli, checks, n);
    if (code)
        return code;

    jobq__json_open(cli->json, "queues", '[');
    for (size_t i = 0; i < n; i++) {
        queues_over += checks[i].over_max || checks[i].over_age;
        print_check_json(cli, &checks[i]);
        if (jobq__cli_prints_text(cli))
            print_check(cli, &checks[i]);
    }
    jobq__json_close(cli->json, ']');
    jobq__json_int(cli->json, "over", queues_over);
    return queues_over ? JOBQ__EXIT_ALARM : JOBQ__EXIT_OK;
}
