/* SPDX-License-Identifier: MIT
 *
 * Loads a snapshot of the store's live workers.
 */
#include "core/workers.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/queue.h"
#include "core/worker_status.h"
#include "util/alloc.h"
#include "util/error.h"

typedef struct {
    char **items;
    size_t count;
} string_list;

typedef struct {
    const jobq_worker_record *record;
    const char *id, *host, *label;
    string_list queues, handlers;
    jobq__worker_status status;
} worker_row;

struct jobq_workers {
    jobq_batch batch;
    worker_row *rows;
    size_t count;
};

static int copy_string(jobq_workers *w, const char **out, jobq_slice string)
{
    *out = string.p ? jobq__arena_copy(&w->batch.arena, string.p, string.n) : NULL;
    return string.p && !*out ? jobq__error_nomem() : 0;
}

/* Splits a copy of a newline-terminated list, such as "high\ndefault\n", into C strings. */
static int split_lines(jobq_workers *w, string_list *out, jobq_slice string)
{
    char *p = string.p ? jobq__arena_copy(&w->batch.arena, string.p, string.n) : NULL, *newline;
    size_t count = 0;

    if (!string.p)
        return 0;
    for (size_t i = 0; p && i < string.n; i++)
        count += p[i] == '\n';
    out->items = jobq__arena_alloc(&w->batch.arena, (count + 1) * sizeof(*out->items));
    if (!p || !out->items)
        return jobq__error_nomem();
    for (; (newline = strchr(p, '\n')) != NULL && out->count < count; p = newline + 1) {
        *newline = '\0';
        out->items[out->count++] = p;
    }
    return 0;
}

static int fill_rows(jobq_workers *w)
{
    int rc = 0;

    w->rows = jobq_batch_alloc(&w->batch, w->batch.count * sizeof(*w->rows));
    if (!w->rows)
        return jobq__error_nomem();
    for (const jobq_worker_record *r = w->batch.first_worker; r && rc == 0; r = r->next) {
        worker_row *row = &w->rows[w->count++];
        string_list status = {0};

        row->record = r;
        rc = copy_string(w, &row->id, r->id);
        rc = rc ? rc : copy_string(w, &row->host, r->host);
        rc = rc ? rc : copy_string(w, &row->label, r->label);
        rc = rc ? rc : split_lines(w, &row->queues, r->queues);
        rc = rc ? rc : split_lines(w, &row->handlers, r->handlers);
        rc = rc ? rc : split_lines(w, &status, r->status);
        for (size_t i = 0; i < status.count; i++)
            jobq__worker_status_read_line(&row->status, status.items[i]);
        if (r->reserved == 0) /* the jobs of the last heartbeat have ended since */
            row->status.job_count = 0;
    }
    return rc;
}

int jobq_queue_workers(jobq_queue *queue, jobq_workers **workers_out)
{
    jobq_workers *w;
    int rc;

    jobq__error_clear();
    w = jobq__zalloc(sizeof(*w));
    if (!w)
        return jobq__error_nomem();
    rc = jobq__count_if_failed(queue, jobq__store_workers(queue->store, &w->batch));
    rc = rc < 0 ? rc : fill_rows(w);
    if (rc < 0) {
        jobq_workers_free(w);
        return rc;
    }
    *workers_out = w;
    return 0;
}

size_t jobq_workers_count(const jobq_workers *workers)
{
    return workers ? workers->count : 0;
}

const char *jobq_workers_text(const jobq_workers *workers, size_t i, jobq_workers_text_field which)
{
    const worker_row *r = i < jobq_workers_count(workers) ? &workers->rows[i] : NULL;

    if (!r)
        return NULL;
    return which == JOBQ_WORKERS_ID ? r->id : which == JOBQ_WORKERS_HOST ? r->host : r->label;
}

int64_t jobq_workers_number(const jobq_workers *workers, size_t i, jobq_workers_number_field which)
{
    static const jobq_worker_record none;
    const jobq_worker_record *r = i < jobq_workers_count(workers) ? workers->rows[i].record : &none;
    const int64_t values[] = {
        [JOBQ_WORKERS_PID] = r->pid,
        [JOBQ_WORKERS_PROCESSES] = r->processes,
        [JOBQ_WORKERS_STARTED_AT_MS] = r->started_at_ms,
        [JOBQ_WORKERS_LEASE_EXPIRES_AT_MS] = r->lease_expires_at_ms,
        [JOBQ_WORKERS_LEASE_MS] = r->lease_ms,
        [JOBQ_WORKERS_RUNNING] = r->running,
        [JOBQ_WORKERS_RESERVED] = r->reserved,
        [JOBQ_WORKERS_MEMORY_BYTES] = r == &none ? 0 : workers->rows[i].status.memory_bytes,
    };

    return (size_t)which < JOBQ_ARRAY_LENGTH(values) ? values[which] : 0;
}

static const char *string_at(const string_list *l, size_t k)
{
    return k < l->count ? l->items[k] : NULL;
}

const char *jobq_workers_queue(const jobq_workers *workers, size_t i, size_t k)
{
    return i < jobq_workers_count(workers) ? string_at(&workers->rows[i].queues, k) : NULL;
}

const char *jobq_workers_handler(const jobq_workers *workers, size_t i, size_t k)
{
    return i < jobq_workers_count(workers) ? string_at(&workers->rows[i].handlers, k) : NULL;
}

const jobq_running_job *jobq_workers_job(const jobq_workers *workers, size_t i, size_t k)
{
    if (i >= jobq_workers_count(workers) || k >= workers->rows[i].status.job_count)
        return NULL;
    return &workers->rows[i].status.jobs[k];
}

void jobq_workers_free(jobq_workers *workers)
{
    if (!workers)
        return;
    jobq__batch_free(&workers->batch);
    jobq__free(workers);
}

bool jobq__is_served(const jobq_workers *workers, jobq_slice queue, bool has_reserved)
{
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        const char *name;

        if (has_reserved && !jobq_workers_queue(workers, i, 0))
            return true;
        for (size_t k = 0; (name = jobq_workers_queue(workers, i, k)) != NULL; k++)
            if (jobq__slice_equal(jobq__slice_text(name), queue))
                return true;
    }
    return false;
}
