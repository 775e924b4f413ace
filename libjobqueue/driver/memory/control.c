/* SPDX-License-Identifier: MIT
 *
 * Pausing, restarting, cancelling and clearing in the memory driver. The control version counts
 * pauses, restarts and cancel requests, so that workers notice them. The generation changes only
 * with a restart.
 */
#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/error.h"

/* ---- pauses and restarts --------------------------------------------------------------------- */

static bool is_pause_of(const mem_pause *pause, jobq_slice queue)
{
    return queue.p ? pause->queue.p && jobq__slice_equal(pause->queue, queue) : !pause->queue.p;
}

static mem_pause **find_pause(mem_store *store, jobq_slice queue)
{
    mem_pause **link = &store->pauses;

    while (*link && !is_pause_of(*link, queue))
        link = &(*link)->next;
    return link;
}

static void drop_pause(mem_pause **link)
{
    mem_pause *pause = *link;

    *link = pause->next;
    jobq__memory_drop(&pause->queue);
    jobq__free(pause);
}

void jobq__memory_drop_pauses(mem_store *store)
{
    while (store->pauses)
        drop_pause(&store->pauses);
}

static int add_pause(mem_store *store, const jobq_control *c)
{
    mem_pause **link = find_pause(store, c->queue);

    if (!*link) {
        mem_pause *pause = jobq__zalloc(sizeof(*pause));

        if (!pause || !jobq__memory_copy(&pause->queue, c->queue)) {
            jobq__free(pause);
            return jobq__error_nomem();
        }
        *link = pause;
    }
    (*link)->until_ms = c->ttl_ms > 0 ? jobq__memory_now_ms(store) + c->ttl_ms : 0;
    store->control_version++;
    return 0;
}

static int end_pause(mem_store *store, const jobq_control *c)
{
    mem_pause **link = find_pause(store, c->queue);

    if (*link)
        drop_pause(link);
    store->control_version++;
    return 0;
}

static int copy_pauses(const mem_store *store, jobq_control *c)
{
    jobq_pause **link = &c->pauses;

    c->pauses = NULL;
    for (const mem_pause *pause = store->pauses; pause; pause = pause->next) {
        jobq_pause *copy;

        if (pause->until_ms > 0 && pause->until_ms <= c->now_ms)
            continue;
        copy = jobq_batch_alloc(c->out, sizeof(*copy));
        if (!copy || !jobq__batch_copy_slice(c->out, &copy->queue, pause->queue))
            return jobq__error_nomem();
        copy->until_ms = pause->until_ms;
        *link = copy;
        link = &copy->next;
    }
    return 0;
}

int jobq__memory_control(void *handle, jobq_control *c)
{
    mem_store *store = handle;
    int rc = 0;

    if (c->action == JOBQ_CONTROL_PAUSE)
        rc = add_pause(store, c);
    else if (c->action == JOBQ_CONTROL_RESUME)
        rc = end_pause(store, c);
    else if (c->action == JOBQ_CONTROL_RESTART)
        store->generation = ++store->control_version;
    if (rc < 0)
        return rc;
    c->now_ms = jobq__memory_now_ms(store);
    c->generation = store->generation;
    c->control_version = store->control_version;
    return copy_pauses(store, c);
}

/* ---- cancel, clear --------------------------------------------------------------------------- */

static int mark_cancelled(mem_store *store, mem_job *job, const jobq_cancel_params *c)
{
    if (!jobq__memory_add_history(job, c->history) ||
        !jobq__memory_prepare(job, jobq__slice(NULL, 0)) ||
        !jobq__memory_add_failure_hook(store, c->failure_hook))
        return jobq__error_nomem();
    jobq__memory_release_key(store, job);
    job->is_successor = false;
    job->state = JOBQ_DEAD;
    job->reason = c->reason;
    job->died_at_ms = jobq__memory_now_ms(store);
    job->keep_until_ms = c->keep_ms > 0 ? job->died_at_ms + c->keep_ms : 0;
    job->was_rescued = false;
    job->cancel = JOBQ_CANCEL_NONE;
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_DEAD);
    return 0;
}

static int delete_waiting(mem_store *store, mem_job *job)
{
    if (!jobq__memory_prepare(job, jobq__slice(NULL, 0)))
        return jobq__error_nomem();
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_CLEARED);
    jobq__memory_remove(store, job);
    return 0;
}

int jobq__memory_cancel(void *handle, jobq_cancel_params *c)
{
    mem_store *store = handle;
    mem_job *job = jobq__memory_by_id(store, c->id);

    c->result = JOBQ_ENOTFOUND;
    if (!job || jobq__memory_has_ended(job))
        return 0;
    if (job->state == JOBQ_RESERVED) {
        if (job->cancel != JOBQ_CANCEL_HARD)
            job->cancel = c->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT;
        store->control_version++;
        c->result = JOBQ_EEXISTS; /* only the job's worker can stop it */
        return 0;
    }
    c->result = c->deletes ? delete_waiting(store, job) : mark_cancelled(store, job, c);
    return c->result;
}

int jobq__memory_clear(void *handle, jobq_clear_params *c)
{
    mem_store *store = handle;
    mem_job *next;

    c->cleared = 0;
    c->more = false;
    for (mem_job *job = store->first; job && !c->more; job = next) {
        next = job->next;
        if (job->state == JOBQ_RESERVED || jobq__memory_has_ended(job) ||
            !jobq__slice_equal(job->queue, c->queue))
            continue;
        c->more = c->cleared == c->limit;
        if (c->more)
            break;
        if (delete_waiting(store, job) < 0)
            return JOBQ_ENOMEM;
        c->cleared++;
    }
    return 0;
}
