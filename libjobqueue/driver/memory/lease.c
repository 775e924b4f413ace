/* SPDX-License-Identifier: MIT
 *
 * The memory driver's worker records, leases and maintenance. Maintenance makes due jobs ready,
 * makes the jobs of workers whose lease has expired ready again (rescue), and deletes jobs whose
 * retention has ended.
 */
#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/clock.h"
#include "util/error.h"

bool jobq__memory_lease_expired(const mem_worker *worker)
{
    return worker->lease_expires_at_boot_ms <= jobq__clock_boot_ms();
}

mem_worker *jobq__memory_worker(const mem_store *store, jobq_slice id)
{
    mem_worker *worker = store->workers;

    while (worker && !jobq__slice_equal(worker->id, id))
        worker = worker->next;
    return worker;
}

static void free_worker(mem_worker *worker)
{
    jobq__memory_drop(&worker->id);
    jobq__memory_drop(&worker->host);
    jobq__memory_drop(&worker->queues);
    jobq__memory_drop(&worker->handlers);
    jobq__free(worker->running);
    jobq__free(worker);
}

static void remove_worker(mem_store *store, mem_worker *worker)
{
    mem_worker **link = &store->workers;

    while (*link != worker)
        link = &(*link)->next;
    *link = worker->next;
    free_worker(worker);
}

static int64_t count_reserved(const mem_store *store, const mem_worker *worker)
{
    int64_t n = 0;

    for (const mem_job *job = store->first; job; job = job->next)
        n += job->state == JOBQ_RESERVED && job->worker == worker;
    return n;
}

static mem_worker *add_worker(mem_store *store, jobq_slice id)
{
    mem_worker *worker = jobq__zalloc(sizeof(*worker)), **link = &store->workers;

    if (!worker || !jobq__memory_copy(&worker->id, id)) {
        jobq__free(worker);
        return NULL;
    }
    worker->started_at_ms = jobq__memory_now_ms(store);
    while (*link)
        link = &(*link)->next;
    *link = worker;
    return worker;
}

mem_worker *jobq__memory_ensure_worker(mem_store *store, jobq_slice id, int64_t lease_ms)
{
    mem_worker *worker = jobq__memory_worker(store, id);

    if (worker && !jobq__memory_lease_expired(worker))
        return worker;
    if (!worker)
        worker = add_worker(store, id);
    if (worker) {
        worker->lease_ms = lease_ms;
        worker->lease_expires_at_boot_ms = jobq__clock_boot_ms() + lease_ms;
    }
    return worker;
}

static bool update_description(mem_worker *worker, const jobq_renewal *r)
{
    if (!r->host.p)
        return true;
    worker->pid = r->pid;
    worker->processes = r->processes;
    return jobq__memory_assign(&worker->host, r->host) &&
           jobq__memory_assign(&worker->queues, r->queues) &&
           jobq__memory_assign(&worker->handlers, r->handlers);
}

bool jobq__memory_set_running(mem_worker *worker, const jobq_lease_token *running, size_t count)
{
    size_t size = count * sizeof(*running);
    jobq_lease_token *copy = size ? jobq__memdup(running, size) : NULL;

    if (size && !copy)
        return false;
    jobq__free(worker->running);
    worker->running = copy;
    worker->running_count = count;
    return true;
}

int jobq__memory_renew(void *handle, jobq_renewal *r)
{
    mem_store *store = handle;
    mem_worker *worker = jobq__memory_worker(store, r->worker);
    bool lost_jobs;

    if (!worker)
        worker = add_worker(store, r->worker);
    if (!worker || !update_description(worker, r) ||
        !jobq__memory_set_running(worker, r->running, r->running_count))
        return jobq__error_nomem();
    lost_jobs = worker->lost_jobs;
    worker->lost_jobs = false;
    worker->lease_ms = r->lease_ms;
    worker->lease_expires_at_boot_ms = jobq__clock_boot_ms() + r->lease_ms;
    r->now_ms = jobq__memory_now_ms(store);
    r->reserved = count_reserved(store, worker);
    r->control_version = store->control_version;
    if (lost_jobs)
        return jobq__error_lease_expired("memory", r->worker);
    return 0;
}

int jobq__memory_deregister(void *handle, jobq_slice id)
{
    mem_store *store = handle;
    mem_worker *worker = jobq__memory_worker(store, id);

    if (worker && count_reserved(store, worker) == 0)
        remove_worker(store, worker);
    return 0;
}

int jobq__memory_list_reserved(void *handle, jobq_slice id, jobq_batch *out)
{
    mem_store *store = handle;
    const mem_worker *worker = jobq__memory_worker(store, id);

    for (const mem_job *job = store->first; job && worker; job = job->next)
        if (job->state == JOBQ_RESERVED && job->worker == worker &&
            !jobq__memory_add_delivery(job, out, /* keys_only */ true))
            return jobq__error_nomem();
    return 0;
}

int jobq__memory_workers(void *handle, jobq_batch *out)
{
    mem_store *store = handle;
    int64_t wall_minus_boot = jobq__memory_now_ms(store) - jobq__clock_boot_ms();

    for (const mem_worker *worker = store->workers; worker; worker = worker->next) {
        jobq_worker_record *r;

        if (jobq__memory_lease_expired(worker) && count_reserved(store, worker) == 0)
            continue;
        r = jobq_batch_add_worker(out);
        if (!r)
            return jobq__error_nomem();
        jobq__batch_copy_slice(out, &r->id, worker->id);
        jobq__batch_copy_slice(out, &r->host, worker->host);
        jobq__batch_copy_slice(out, &r->queues, worker->queues);
        jobq__batch_copy_slice(out, &r->handlers, worker->handlers);
        r->pid = worker->pid;
        r->processes = worker->processes;
        r->started_at_ms = worker->started_at_ms;
        r->lease_expires_at_ms = worker->lease_expires_at_boot_ms + wall_minus_boot;
        r->lease_ms = worker->lease_ms;
        r->running = (int64_t)worker->running_count;
        r->reserved = count_reserved(store, worker);
    }
    return 0;
}

/* ---- maintenance ----------------------------------------------------------------------------- */

enum { MINUTE_MS = 60000 };

static mem_job *first_due(const mem_store *store, int64_t now_ms)
{
    mem_job *best = NULL;

    for (mem_job *job = store->first; job; job = job->next)
        if (job->state == JOBQ_DELAYED && !job->is_successor && job->available_at_ms <= now_ms &&
            (!best || job->available_at_ms < best->available_at_ms))
            best = job;
    return best;
}

static bool was_running(const mem_worker *worker, const mem_job *job)
{
    for (size_t i = 0; i < worker->running_count; i++)
        if (jobq__token_equal(worker->running[i], jobq__memory_token(job)))
            return true;
    return false;
}

/* Records the crash in the job's history. The entry is skipped if memory runs out. */
static void add_crash_entry(mem_job *job, const jobq_maintenance *m)
{
    jobq__buf entry = {0};

    if (!m->crash_entry_head.p)
        return;
    jobq__buf_add(&entry, m->crash_entry_head.p, m->crash_entry_head.n);
    jobq__buf_addc(&entry, (char)job->worker->id.n);
    jobq__buf_add(&entry, job->worker->id.p, job->worker->id.n);
    jobq__buf_add(&entry, m->crash_entry_tail.p, m->crash_entry_tail.n);
    if (!entry.failed)
        jobq__memory_add_history(job, jobq__slice(entry.p, entry.n));
    jobq__buf_free(&entry);
}

/* A job that the worker had reported as running counts as a crash. Any other job counts as a stall
 * (lost before it started), which uses no attempt. `stalls_per_crash` stalls in a row count as one
 * crash. */
static void rescue_job(mem_job *job, const jobq_maintenance *m)
{
    mem_worker *worker = job->worker;

    if (was_running(worker, job) ||
        (m->stalls_per_crash > 0 && job->counters.stalls + 1 >= m->stalls_per_crash)) {
        job->counters.crashes++;
        job->counters.stalls = 0;
        add_crash_entry(job, m);
    } else {
        job->counters.stalls++;
    }
    job->state = JOBQ_READY;
    job->was_rescued = true;
    job->worker = NULL;
    worker->lost_jobs = true;
}

static void rescue_expired(mem_store *store, jobq_maintenance *m)
{
    mem_worker *next;

    for (mem_job *job = store->first; job && m->handled < m->limit; job = job->next)
        if (job->state == JOBQ_RESERVED && jobq__memory_lease_expired(job->worker)) {
            rescue_job(job, m);
            m->handled++;
        }
    for (mem_worker *worker = store->workers; worker; worker = next) {
        next = worker->next;
        if (jobq__memory_lease_expired(worker) && !worker->lost_jobs &&
            count_reserved(store, worker) == 0)
            remove_worker(store, worker);
    }
}

static int purge_expired(mem_store *store, jobq_maintenance *m)
{
    mem_job *next;

    for (mem_job *job = store->first; job && m->handled < m->limit; job = next) {
        next = job->next;
        if (jobq__memory_has_ended(job) && job->keep_until_ms > 0 &&
            job->keep_until_ms <= m->now_ms) {
            if (!jobq__memory_purge(store, job))
                return jobq__error_nomem();
            m->handled++;
        }
    }
    return 0;
}

int64_t jobq__memory_next_due(const mem_store *store, bool with_workers, const mem_worker *except)
{
    int64_t due = 0, wall_minus_boot = jobq__memory_now_ms(store) - jobq__clock_boot_ms();

    for (const mem_job *job = store->first; job; job = job->next) {
        if (job->state == JOBQ_DELAYED && !job->is_successor)
            jobq__keep_earliest(&due, job->available_at_ms);
        if (jobq__memory_has_ended(job) && job->keep_until_ms > 0)
            jobq__keep_earliest(&due, job->keep_until_ms);
    }
    for (const mem_worker *worker = store->workers; worker && with_workers; worker = worker->next)
        if (worker != except && !worker->lost_jobs)
            jobq__keep_earliest(&due, worker->lease_expires_at_boot_ms + wall_minus_boot);
    return due;
}

int jobq__memory_maintain(void *handle, jobq_maintenance *m)
{
    mem_store *store = handle;
    mem_job *job;

    m->now_ms = jobq__memory_now_ms(store);
    m->handled = 0;
    while (m->handled < m->limit && (job = first_due(store, m->now_ms)) != NULL) {
        if (!jobq__memory_prepare(job, jobq__slice(NULL, 0)))
            return jobq__error_nomem();
        jobq__memory_make_available(store, job, job->admission);
        m->handled++;
    }
    if (m->allow_rescue)
        rescue_expired(store, m);
    if (purge_expired(store, m) < 0)
        return JOBQ_ENOMEM;
    jobq__memory_purge_metrics(store, m->now_ms / MINUTE_MS - JOBQ__METRIC_MINUTES);
    m->more = m->handled >= m->limit;
    m->next_due_ms = jobq__memory_next_due(store, m->allow_rescue, NULL);
    return 0;
}
