/* SPDX-License-Identifier: MIT
 *
 * Lists the live workers. It combines the record that each worker's heartbeat stores with the
 * pending requests to pause or stop it. A manual consumer's record has only a host and queues.
 */
#include "core/control/workers.h"

#include <string.h>

#include "core/control/pauses.h"
#include "core/control/worker_status.h"
#include "core/queue.h"
#include "util/alloc.h"
#include "util/error.h"

struct jobq_workers {
    jobq_batch batch; /* the store's records, and the memory of all rows and strings */
    jobq_worker_info *rows;
    size_t count;
    bool is_out_of_memory; /* set by any failed copy, and checked once at the end of fill_rows */
};

static char *copy_string(jobq_workers *workers, jobq_slice string)
{
    char *copy = string.p ? jobq__arena_copy(&workers->batch.arena, string.p, string.n) : NULL;

    workers->is_out_of_memory |= string.p && !copy;
    return copy;
}

/* Splits a copy of a newline-terminated list, such as "high\ndefault\n", into an array of C
 * strings that ends with NULL. */
static char **split_lines(jobq_workers *workers, jobq_slice string)
{
    char *rest = copy_string(workers, string);
    char **lines;
    size_t count = 0;

    for (size_t i = 0; rest && rest[i]; i++)
        count += rest[i] == '\n';
    lines = jobq_batch_alloc(&workers->batch, (count + 1) * sizeof(*lines));
    workers->is_out_of_memory |= !lines;
    for (size_t i = 0; lines && i < count; i++)
        lines[i] = strsep(&rest, "\n");
    return lines;
}

/* Returns NULL if out of memory. */
static jobq__worker_status *read_status(jobq_workers *workers, jobq_slice text)
{
    jobq__worker_status *status = jobq_batch_alloc(&workers->batch, sizeof(*status));
    char **lines = split_lines(workers, text);

    if (!status || !lines)
        return NULL;
    /* A line names at most one child, so room for one pid per line is enough. */
    while (lines[status->child_capacity])
        status->child_capacity++;
    status->child_pids =
        jobq_batch_alloc(&workers->batch, (status->child_capacity + 1) * sizeof(int64_t));
    if (!status->child_pids)
        return NULL;
    for (; *lines; lines++)
        jobq__worker_status_read_line(status, *lines);
    return status;
}

/* A record that a fetch has created has no host, so it is taken from the id, HOST:PID:RANDOM. */
static jobq_slice host_of(const jobq_worker_record *record)
{
    return record->host.n ? record->host : jobq__slice(record->id.p, strcspn(record->id.p, ":"));
}

bool jobq__is_manual_consumer(const jobq_worker_info *worker)
{
    return worker->pid == 0;
}

static int apply_pause_and_stop_requests(jobq_queue *queue, jobq_workers *workers)
{
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &workers->batch};
    const int rc = jobq__store_control(queue->store, &control);

    for (jobq_worker_info *row = workers->rows; rc == 0 && row < workers->rows + workers->count;
         row++) {
        const jobq__worker_requests requests = jobq__worker_requests_of(control.pauses, row->id);

        if (requests.must_stop && !jobq__is_manual_consumer(row))
            row->state = JOBQ_WORKER_STOPPING;
        else if (requests.paused_until_ms != JOBQ__NOT_PAUSED && row->state == JOBQ_WORKER_RUNNING)
            row->state = JOBQ_WORKER_PAUSED;
    }
    return jobq__count_if_failed(queue, rc);
}

static jobq_worker_state reported_state(const jobq__worker_status *status)
{
    if (status->is_stopping)
        return JOBQ_WORKER_STOPPING;
    return status->is_paused ? JOBQ_WORKER_PAUSED : JOBQ_WORKER_RUNNING;
}

static int fill_rows(jobq_workers *workers)
{
    workers->rows =
        jobq_batch_alloc(&workers->batch, workers->batch.count * sizeof(*workers->rows));
    for (const jobq_worker_record *record = workers->batch.first_worker; record;
         record = record->next) {
        const jobq__worker_status *status = read_status(workers, record->status);

        if (!workers->rows || !status)
            return jobq__error_nomem();
        workers->rows[workers->count++] = (jobq_worker_info){
            .id = copy_string(workers, record->id),
            .host = copy_string(workers, host_of(record)),
            .name = copy_string(workers, record->label),
            .queues = (const char *const *)split_lines(workers, record->queues),
            .handlers = (const char *const *)split_lines(workers, record->handlers),
            .pid = record->pid,
            .processes = record->processes,
            .started_at_ms = record->started_at_ms,
            .lease_ms = record->lease_ms,
            .lease_expires_at_ms = record->lease_expires_at_ms,
            /* The running list can still have jobs that were settled since it was stored. */
            .running = jobq__min(record->running, record->reserved),
            .reserved = record->reserved,
            .memory_bytes = status->memory_bytes,
            .child_pids = status->child_pids,
            .child_count = status->child_count,
            .is_unresponsive = status->is_unresponsive,
            .is_in_maintenance = status->is_in_maintenance,
            .state = reported_state(status),
            .jobs = status->jobs,
            /* The status is as old as the last heartbeat. If the worker holds no job now, the jobs
             * that it lists have ended. */
            .job_count = record->reserved ? status->job_count : 0};
    }
    return workers->is_out_of_memory ? jobq__error_nomem() : 0;
}

int jobq_queue_workers(jobq_queue *queue, jobq_workers **workers_out)
{
    jobq_workers *workers;
    int rc;

    jobq__error_clear();
    workers = jobq__zalloc(sizeof(*workers));
    if (!workers)
        return jobq__error_nomem();
    rc = jobq__count_if_failed(queue, jobq__store_workers(queue->store, &workers->batch));
    if (rc >= 0)
        rc = fill_rows(workers);
    if (rc >= 0 && workers->count > 0)
        rc = apply_pause_and_stop_requests(queue, workers);
    if (rc < 0) {
        jobq_workers_free(workers);
        return rc;
    }
    *workers_out = workers;
    return 0;
}

size_t jobq_workers_count(const jobq_workers *workers)
{
    return workers ? workers->count : 0;
}

const jobq_worker_info *jobq_workers_get(const jobq_workers *workers, size_t i)
{
    return i < jobq_workers_count(workers) ? &workers->rows[i] : NULL;
}

void jobq_workers_free(jobq_workers *workers)
{
    if (!workers)
        return;
    jobq__batch_free(&workers->batch);
    jobq__free(workers);
}

static bool lists_queue(const jobq_worker_info *worker, jobq_slice queue)
{
    for (size_t i = 0; worker->queues[i]; i++)
        if (jobq__slice_equal(jobq__slice_text(worker->queues[i]), queue))
            return true;
    return false;
}

void jobq_worker_count_add(jobq_worker_count *count, const jobq_worker_info *worker)
{
    if (worker->state != JOBQ_WORKER_RUNNING)
        return;
    count->total++;
    count->in_maintenance += worker->is_in_maintenance;
    count->unresponsive += worker->is_unresponsive;
}

jobq_worker_count jobq_workers_count_running(const jobq_workers *workers, const char *queue)
{
    jobq_worker_count count = {0};

    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        if (!queue || lists_queue(&workers->rows[i], jobq__slice_text(queue)))
            jobq_worker_count_add(&count, &workers->rows[i]);
    return count;
}

bool jobq__is_served(const jobq_workers *workers, jobq_slice queue)
{
    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        if (workers->rows[i].state == JOBQ_WORKER_RUNNING && lists_queue(&workers->rows[i], queue))
            return true;
    return false;
}

const jobq_worker_info *jobq__workers_find(const jobq_workers *workers, jobq_slice id)
{
    const jobq_worker_info *worker;

    for (size_t i = 0; (worker = jobq_workers_get(workers, i)) != NULL; i++)
        if (jobq__slice_equal(jobq__slice_text(worker->id), id))
            return worker;
    return NULL;
}

bool jobq__worker_has_started_job(const jobq_worker_info *worker, const char *job_id)
{
    /* A manual consumer reports only counts, so this job is known to be running only if the
     * consumer has started every job that it has reserved. */
    if (jobq__is_manual_consumer(worker))
        return worker->reserved > 0 && worker->running >= worker->reserved;
    for (size_t i = 0; i < worker->job_count; i++)
        if (strcmp(worker->jobs[i].id, job_id) == 0)
            return true;
    return false;
}

const char *jobq__worker_state_name(jobq_worker_state state)
{
    static const char *const names[] = {[JOBQ_WORKER_RUNNING] = "running",
                                        [JOBQ_WORKER_PAUSED] = "paused",
                                        [JOBQ_WORKER_STOPPING] = "stopping"};

    return names[state];
}
