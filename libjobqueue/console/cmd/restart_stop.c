/* SPDX-License-Identifier: MIT
 *
 * The restart and stop commands. They store a request for the workers, and do not wait for them to
 * react.
 */
#include <jobqueue/control.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "util/str.h"

/* Asks the workers of `queue` (NULL for all) to restart; with --name, only those of that name. */
static int restart_selected(jobq__cli *cli, const char *queue)
{
    const char *name = cli->parsed.name;
    const int rc = jobq_queue_restart_selected(cli->queue, queue, queue ? strlen(queue) : 0, name,
                                               name ? strlen(name) : 0);

    return rc < 0 ? jobq__cli_fail(cli) : JOBQ__EXIT_OK;
}

/* Returns false if that is unknown. */
static bool has_no_workers(jobq__cli *cli)
{
    jobq_workers *workers = NULL;
    const bool is_empty =
        jobq_queue_workers(cli->queue, &workers) == 0 && jobq_workers_count(workers) == 0;

    jobq_workers_free(workers);
    return is_empty;
}

int jobq__cmd_restart(jobq__cli *cli)
{
    int code = jobq__cli_open(cli);
    int64_t generation;
    bool had_no_workers;

    if (code)
        return code;

    had_no_workers = has_no_workers(cli); /* after the request, they may have exited already */
    if (cli->parsed.queues.count == 0)
        code = restart_selected(cli, /* queue */ NULL);
    /* A queue without workers does not keep those of the other queues from restarting. */
    for (size_t i = 0; i < cli->parsed.queues.count && code != JOBQ__EXIT_USAGE; i++) {
        const int result = restart_selected(cli, cli->parsed.queues.items[i]);

        code = result ? result : code;
    }
    if (code)
        return code;

    generation = jobq_queue_restart_mark(cli->queue).generation;
    if (generation < 0)
        return jobq__cli_fail(cli);
    jobq__json_int(cli->json, "generation", generation);
    if (jobq__cli_prints_text(cli))
        puts(had_no_workers ? "restart requested, but no worker is alive; this command starts none"
                            : "restart requested: workers will exit once no job runs; their "
                              "process manager must start them again");
    return JOBQ__EXIT_OK;
}

int jobq__cmd_stop(jobq__cli *cli)
{
    const int code = jobq__cli_open(cli);
    int count;

    if (code)
        return code;

    count = jobq_queue_stop_worker(cli->queue, cli->parsed.args.items[0]);
    if (count < 0)
        return jobq__cli_fail(cli);
    jobq__json_int(cli->json, "stopping", count);
    if (jobq__cli_prints_text(cli))
        printf("%d worker%s stopping; a process manager may start new ones\n", count,
               jobq__plural(count));
    return JOBQ__EXIT_OK;
}
