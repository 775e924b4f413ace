/* SPDX-License-Identifier: MIT
 *
 * The capacity command: shows or sets the maximum number of jobs in a queue.
 */
#include <string.h>

#include "console/console.h"
#include "util/str.h"

#define CAPACITY_MAX INT64_C(1000000000000)

static void print_capacity(jobq__cli *cli, const char *queue, int64_t capacity)
{
    jobq__json j;

    if (cli->parsed.quiet)
        return;
    if (cli->parsed.json) {
        jobq__json_begin(&j, stdout);
        jobq__json_open(&j, NULL, '{');
        jobq__json_string(&j, "queue", queue);
        jobq__json_limit(&j, "capacity", capacity);
        jobq__json_close(&j, '}');
        return;
    }
    if (capacity)
        printf("%s: at most %lld job%s\n", jobq__cli_sanitize(cli, queue, strlen(queue)),
               (long long)capacity, jobq__plural(capacity));
    else
        printf("%s: no limit\n", jobq__cli_sanitize(cli, queue, strlen(queue)));
}

static int parse_capacity(const jobq__cli *cli, const char *arg, int64_t *out)
{
    if (jobq__str_int(arg, strlen(arg), out) && *out >= 0 && *out <= CAPACITY_MAX)
        return 0;
    return jobq__cli_usage(
        cli, "capacity must be an integer from 0 (no limit) to 1000000000000, got \"%s\"", arg);
}

/* Reading the capacity must not create a missing store. */
static int show_capacity(jobq__cli *cli, const char *queue)
{
    jobq__command read_only = *cli->command;
    const jobq__command *original = cli->command;
    int64_t values[JOBQ_STATS];
    int code;

    read_only.store = JOBQ__IF_MISSING_EMPTY;
    cli->command = &read_only;
    code = jobq__cli_open(cli);
    cli->command = original;
    if (code)
        return code;
    if (jobq_queue_stats(cli->queue, queue, strlen(queue), values) < 0)
        return jobq__cli_fail(cli);
    print_capacity(cli, queue, values[JOBQ_STAT_CAPACITY]);
    return JOBQ__EXIT_OK;
}

int jobq__cmd_capacity(jobq__cli *cli)
{
    const jobq__arg_list *args = &cli->parsed.args;
    const char *queue = args->items[0];
    int64_t capacity;
    int code;

    if (args->count == 1)
        return show_capacity(cli, queue);
    code = parse_capacity(cli, args->items[1], &capacity);
    if (code == 0)
        code = jobq__cli_open(cli);
    if (code)
        return code;
    if (jobq_queue_set_capacity(cli->queue, queue, strlen(queue), capacity) < 0)
        return jobq__cli_fail(cli);
    print_capacity(cli, queue, capacity);
    return JOBQ__EXIT_OK;
}
