/* SPDX-License-Identifier: MIT
 *
 * The capacity command: shows or sets the maximum number of jobs in a queue.
 */
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "util/str.h"

#define CAPACITY_MAX INT64_C(1000000000000)

int jobq__cmd_capacity(jobq__cli *cli)
{
    const jobq__arg_list *args = &cli->parsed.args;
    const char *queue = args->items[0], *limit = args->count > 1 ? args->items[1] : NULL;
    int64_t capacity = 0, stats[JOBQ_STATS];
    int code;

    if (!limit)
        cli->if_missing = JOBQ__IF_MISSING_EMPTY; /* reading must not create a store */
    else if (!jobq__str_int(limit, strlen(limit), &capacity) || capacity < 0 ||
             capacity > CAPACITY_MAX)
        return jobq__cli_usage(cli,
                               "capacity must be an integer from 0 (no limit) to %lld, got \"%s\"",
                               (long long)CAPACITY_MAX, limit);
    code = jobq__cli_open(cli);
    if (code)
        return code;

    if (limit) {
        if (jobq_queue_set_capacity(cli->queue, queue, strlen(queue), capacity) < 0)
            return jobq__cli_fail(cli);
    } else {
        if (jobq_queue_stats(cli->queue, queue, strlen(queue), stats) < 0)
            return jobq__cli_fail(cli);
        capacity = stats[JOBQ_STAT_CAPACITY];
    }

    jobq__json_string(cli->json, "queue", queue);
    jobq__json_limit(cli->json, "capacity", capacity);
    if (jobq__cli_prints_text(cli) && capacity)
        printf("%s: at most %lld job%s\n", jobq__cli_sanitize(cli, queue), (long long)capacity,
               jobq__plural(capacity));
    else if (jobq__cli_prints_text(cli))
        printf("%s: no limit\n", jobq__cli_sanitize(cli, queue));
    return JOBQ__EXIT_OK;
}
