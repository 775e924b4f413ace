/* SPDX-License-Identifier: MIT
 *
 * Describes the server, and lists and controls the workers.
 */
#include <jobqueue/control.h>
#include <jobqueue/sys/admin.h>
#include <jobqueue/sys/rules.h>

#include "server/routes/api.h"

/* Does not contact the store, so that the dashboard can load while the store is down. */
static int get_info(jobq__request *request)
{
    const jobq_server_options *options = &request->server->options;
    jobq__json *json = request->json;

    jobq__json_string(json, "version", jobq_version());
    jobq__json_string(json, "driver", jobq_queue_driver(request->queue));
    jobq__json_string(json, "dsn", jobq_queue_dsn(request->queue));
    jobq__json_string(json, "default_queue", jobq_queue_default(request->queue));
    jobq__json_bool(json, "read_only", options->read_only);
    jobq__json_bool(json, "hide_payloads", options->hide_payloads);
    jobq__json_bool(json, "deletes_only_in_store",
                    !jobq_queue_has_deletion_listener(request->queue));
    return 0;
}

/* ---- workers --------------------------------------------------------------------------------- */

static void write_worker(jobq__json *json, const jobq_worker_info *worker)
{
    jobq__json_open(json, NULL, '{');
    jobq_worker_fields(worker, JOBQ__JSON_FIELDS(json));
    jobq__json_bool(json, "maintenance", worker->is_in_maintenance);
    jobq__json_limit(json, "memory", worker->memory_bytes); /* null for 0 */
    jobq__json_open(json, "jobs", '[');
    for (const jobq_running_job *job = worker->jobs; job < worker->jobs + worker->job_count;
         job++) {
        jobq__json_open(json, NULL, '{');
        jobq__json_string(json, "id", job->id);
        jobq__json_string(json, "name", jobq_display_name(job->name));
        jobq__json_string(json, "queue", job->queue);
        jobq__json_time(json, "started_at", job->started_at_ms);
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
    jobq__json_close(json, '}');
}

/* Names the live workers that the pause holds, and their queues. A client cannot tell them from the
 * pause's target, which may be the id of a worker's predecessor. */
static void write_held_workers(jobq__json *json, const jobq_limit *pause,
                               const jobq_workers *workers)
{
    const jobq_worker_info *worker;

    jobq__json_open(json, "workers", '[');
    for (size_t i = 0; (worker = jobq_workers_get(workers, i)) != NULL; i++) {
        if (!jobq_pause_covers_worker(pause, worker))
            continue;
        jobq__json_open(json, NULL, '{');
        jobq__json_string(json, "id", worker->id);
        jobq__json_open(json, "queues", '[');
        for (const char *const *queue = worker->queues; *queue; queue++)
            jobq__json_string(json, NULL, *queue);
        jobq__json_close(json, ']');
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
}

static int write_paused_workers(jobq__request *request, const jobq_workers *workers)
{
    jobq__json *json = request->json;
    const jobq_limit *pause;
    jobq_limits *pauses = NULL;
    const int rc = jobq_queue_paused_workers(request->queue, &pauses);

    jobq__json_open(json, "pauses", '[');
    for (size_t i = 0; (pause = jobq_limits_get(pauses, i)) != NULL; i++) {
        jobq__json_open(json, NULL, '{');
        jobq__json_string(json, "worker", pause->worker);
        jobq__json_time(json, "until", pause->until_ms);
        jobq__json_string(json, "set_by", pause->attribution.set_by);
        jobq__json_time(json, "set_at", pause->attribution.set_at_ms);
        jobq__json_string(json, "note", pause->attribution.note);
        write_held_workers(json, pause, workers);
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
    jobq_limits_free(pauses);
    return rc;
}

/* The cursor (`after` and `next`) is the number of workers that were already listed. */
static int list_workers(jobq__request *request)
{
    const int limit = jobq__api_limit(request);
    jobq__json *json = request->json;
    jobq_workers *workers;
    int64_t listed = 0;
    size_t total, end;
    char next[24];
    int rc;

    if (limit < 0 || jobq__request_int(request, "after", 0, INT32_MAX, &listed) < 0)
        return JOBQ_EINVAL;

    rc = jobq_queue_workers(request->queue, &workers);
    if (rc < 0)
        return rc;

    total = jobq_workers_count(workers);
    end = (size_t)listed + (size_t)limit;

    jobq__json_open(json, "workers", '[');
    for (size_t i = (size_t)listed; i < end && i < total; i++)
        write_worker(json, jobq_workers_get(workers, i));
    jobq__json_close(json, ']');
    jobq__json_int(json, "total", (int64_t)total);
    snprintf(next, sizeof(next), "%zu", end);
    jobq__json_string(json, "next", end < total ? next : NULL);
    rc = write_paused_workers(request, workers);
    jobq_workers_free(workers);
    return rc;
}

static int pause_worker(jobq__request *request)
{
    int64_t ttl_ms = 0;
    int rc = jobq__request_duration(request, "ttl", /* min_ms */ 0, &ttl_ms);

    if (rc == 0)
        rc = jobq_queue_pause_worker(request->queue, request->path_parameter, ttl_ms,
                                     jobq__request_attribution(request));
    return jobq__api_reply_ok(request, rc);
}

static int resume_worker(jobq__request *request)
{
    return jobq__api_reply_ok(request,
                              jobq_queue_resume_worker(request->queue, request->path_parameter));
}

static int stop_worker(jobq__request *request)
{
    return jobq__api_reply_ok(request,
                              jobq_queue_stop_worker(request->queue, request->path_parameter));
}

const jobq__route jobq__api_status_routes[] = {
    {"GET", "/api/info", .handle = get_info, .never_blocks = true},
    {"GET", "/api/workers", .handle = list_workers},
    {"POST", "/api/workers/{worker}/pause", .handle = pause_worker, .parameters = "note, ttl"},
    {"POST", "/api/workers/{worker}/resume", .handle = resume_worker},
    {"POST", "/api/workers/{worker}/stop", .handle = stop_worker},
    {0},
};
