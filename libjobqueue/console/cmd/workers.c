/* SPDX-License-Identifier: MIT
 *
 * The workers command, which lists the live workers.
 */

#include <string.h>

#include "api/inspect/fields.h"
#include "console/commands.h"
#include "console/format/pauses.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "core/control/pauses.h"
#include "core/control/workers.h"

static void write_worker_json(jobq__json *j, const jobq_worker_info *worker,
                              const jobq_queue *store)
{
    jobq__json_open(j, NULL, '{');
    jobq_worker_fields(worker, JOBQ__JSON_FIELDS(j));
    jobq__emit_worker_status(JOBQ__JSON_FIELDS(j), worker);
    jobq__json_open(j, "paused", '[');
    for (const char *const *queue = worker->queues; *queue; queue++)
        if (jobq__pauses_apply_to(store, jobq__slice_text(*queue)))
            jobq__json_string(j, NULL, *queue);
    jobq__json_close(j, ']');
    jobq__json_close(j, '}');
}

/* Formats a list such as "high, default (paused)", or "-" if it is empty. */
static const char *format_queues(jobq__cli *cli, const char *const *queues)
{
    enum { SHOWN = 8 };
    const char *list = "";
    size_t n = 0;

    while (queues[n])
        n++;
    for (size_t i = 0; i < n && i < SHOWN; i++) {
        const bool is_paused = jobq__pauses_apply_to(cli->queue, jobq__slice_text(queues[i]));

        list = jobq__cli_format(cli, "%s%s%s%s", list, i ? ", " : "",
                                jobq__cli_sanitize(cli, queues[i]), is_paused ? " (paused)" : "");
    }
    if (n > SHOWN)
        return jobq__cli_format(cli, "%s and %zu more", list, n - SHOWN);
    return n ? list : "-";
}

static void print_running_jobs(jobq__cli *cli, const jobq_workers *workers)
{
    jobq__table t;

    putchar('\n');
    jobq__table_begin(&t, cli, "RUNNING JOB", "QUEUE", "NAME", "STARTED", "WORKER", (char *)NULL);
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        const jobq_worker_info *w = jobq_workers_get(workers, i);

        for (size_t k = 0; k < w->job_count; k++) {
            jobq__table_add(&t, jobq__cli_sanitize(cli, w->jobs[k].id));
            jobq__table_add(&t, jobq__cli_sanitize(cli, w->jobs[k].queue));
            jobq__table_add(&t, jobq_display_name(jobq__cli_sanitize(cli, w->jobs[k].name)));
            jobq__table_add(&t, jobq__cli_time(cli, w->jobs[k].started_at_ms));
            jobq__table_add(&t, jobq__cli_sanitize(cli, w->id));
        }
    }
    jobq__table_end(&t);
}

static void print_workers(jobq__cli *cli, const jobq_workers *workers)
{
    size_t job_count = 0;
    jobq__table t;

    jobq__table_begin(&t, cli, "ID", "HOST", "STATE", ">PID", ">PROCESSES", ">RUNNING", "STARTED",
                      "QUEUES", (char *)NULL);
    jobq__json_open(cli->json, "workers", '[');
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        const jobq_worker_info *w = jobq_workers_get(workers, i);
        const char *host = w->host && *w->host ? w->host : "-";

        if (w->name)
            host = jobq__cli_format(cli, "%s (%s)", host, w->name);
        jobq__table_add(&t, jobq__cli_sanitize(cli, w->id));
        jobq__table_add(&t, jobq__cli_sanitize(cli, host));
        jobq__table_add(&t, jobq__worker_state_label(w));
        jobq__table_add_int(&t, w->pid);
        jobq__table_add_int(&t, w->processes);
        jobq__table_add_int(&t, w->reserved);
        jobq__table_add(&t, jobq__cli_time(cli, w->started_at_ms));
        jobq__table_add(&t, format_queues(cli, w->queues));
        write_worker_json(cli->json, w, cli->queue);
        job_count += w->job_count;
    }
    jobq__json_close(cli->json, ']');
    jobq__table_end(&t);
    if (job_count > 0 && jobq__cli_prints_text(cli))
        print_running_jobs(cli, workers);
    jobq__note_prefetching(cli, workers);
}

int jobq__cmd_workers(jobq__cli *cli)
{
    jobq_workers *workers;
    int code = jobq__cli_open(cli);

    if (code)
        return code;

    if (jobq_queue_workers(cli->queue, &workers) < 0)
        return jobq__cli_fail(cli);
    /* print_workers marks the paused queues, for which the handle's cache of pauses must be loaded.
     * -1 says that the current version of the pauses is unknown. */
    if (jobq_workers_count(workers) &&
        jobq__pauses_refresh(cli->queue, /* control_version */ -1) < 0)
        code = jobq__cli_fail(cli);
    else if (cli->parsed.json || jobq_workers_count(workers))
        print_workers(cli, workers);
    else
        jobq__cli_notice(cli, "no live workers");
    if (code == 0)
        code = jobq__print_worker_pauses(cli);
    jobq_workers_free(workers);
    return code;
}
