/* SPDX-License-Identifier: MIT
 *
 * The simple wrappers of driver operations. Each validates its arguments, calls the driver, and
 * rejects or corrects implausible results.
 */
#include <jobqueue/inspect.h>

#include "driver/common/common.h"
#include "driver/store/call.h"

enum { STATEMENT_MAX_BYTES = 65536 };

/* ---- workers --------------------------------------------------------------------------------- */

int jobq__store_renew(jobq__store *store, jobq_renewal *params)
{
    int rc = check_lease(params->worker, params->lease_ms);

    rc = rc ? rc : CALL_DRIVER(store, renew, params);
    return rc ? rc : jobq__reply_check_clock(store->driver, params->now_ms);
}

int jobq__store_deregister(jobq__store *store, jobq_slice worker)
{
    return CALL_DRIVER(store, deregister, worker);
}

int jobq__store_list_reserved(jobq__store *store, jobq_slice worker, jobq_batch *out)
{
    const jobq_record *last_old_job = last_job(out);
    const int rc = CALL_DRIVER(store, list_reserved, worker, out);

    return sanitize_new_jobs(rc, out, last_old_job, /* fallback_state */ JOBQ_RESERVED);
}

int jobq__store_leases(jobq__store *store, jobq_batch *out)
{
    const int rc = CALL_DRIVER(store, workers, out);

    return rc ? rc : jobq__reply_sanitize_workers(out);
}

int jobq__store_workers(jobq__store *store, jobq_batch *out)
{
    jobq_worker_record **link = &out->first_worker;
    int64_t now_ms = 0;
    int rc = jobq__store_now(store, &now_ms);

    rc = rc ? rc : jobq__store_leases(store, out);
    if (rc < 0)
        return rc;

    out->last_worker = NULL;
    for (jobq_worker_record *worker = *link; worker; worker = worker->next) {
        if (worker->lease_expires_at_ms <= now_ms) {
            out->count--;
            continue;
        }
        *link = worker;
        out->last_worker = worker;
        link = &worker->next;
    }
    *link = NULL;
    return 0;
}

int jobq__store_wait(jobq__store *store, const jobq_wait *params)
{
    int rc = jobq__store_ensure_ready(store);

    store->cache.has_subscribed = true;
    return rc ? rc : store->driver->wait(store->handle, params);
}

int jobq__store_watch(jobq__store *store, jobq_watch *params)
{
    const int rc = CALL_DRIVER(store, watch, params);

    store->cache.has_subscribed = true;
    return rc;
}

int jobq__store_maintain(jobq__store *store, jobq_maintenance *params)
{
    const int rc = CALL_DRIVER(store, maintain, params);

    jobq__reply_sanitize_time(&params->next_due_ms);
    return rc ? rc : jobq__reply_check_clock(store->driver, params->now_ms);
}

/* ---- reading jobs and queues ----------------------------------------------------------------- */

static int find_jobs(jobq__store *store, jobq_find_params *params)
{
    const jobq_record *last_old_job = last_job(params->out);
    const int rc = CALL_DRIVER(store, find, params);

    return sanitize_new_jobs(rc, params->out, last_old_job, /* fallback_state */ JOBQ_READY);
}

int jobq__store_find_many(jobq__store *store, const jobq_slice *ids, size_t count, bool omits_large,
                          jobq_batch *out)
{
    jobq_find_params params = {.ids = ids, .count = count, .omits_large = omits_large, .out = out};

    return count > 0 ? find_jobs(store, &params) : 0;
}

static int find_job(jobq__store *store, jobq_slice queue, jobq_slice id, bool omits_large,
                    jobq_batch *out)
{
    jobq_find_params params = {
        .queue = queue, .ids = &id, .count = 1, .omits_large = omits_large, .out = out};
    const size_t old_count = out->count;
    const int rc = find_jobs(store, &params);

    return rc == 0 && out->count == old_count ? jobq__error_job_not_found(id) : rc;
}

int jobq__store_find(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    return find_job(store, queue, id, /* omits_large */ false, out);
}

int jobq__store_find_brief(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    return find_job(store, queue, id, /* omits_large */ true, out);
}

int jobq__store_list(jobq__store *store, jobq_list_params *params)
{
    const jobq_record *last_old_job = last_job(params->out);
    int rc = 0;

    if (params->limit < 1 || params->state >= JOBQ_STATES)
        rc = jobq__error_set(JOBQ_EINVAL,
                             "cannot list jobs with limit %zu and state %d (allowed: limit 1 "
                             "and above, state 0 to 5)",
                             params->limit, params->state);
    else if (params->state != JOBQ_DEAD && !params->queue.p)
        rc = jobq__error_set(JOBQ_EINVAL, "a queue is required to list jobs that are not dead");
    if (rc != 0)
        return rc;
    rc = CALL_DRIVER(store, list, params);
    return sanitize_new_jobs(rc, params->out, last_old_job, /* fallback_state */ params->state);
}

int jobq__store_counts(jobq__store *store, jobq_slice queue, jobq_counts *counts_out)
{
    const int rc = CALL_DRIVER(store, counts, queue, counts_out);

    if (rc == 0)
        jobq__reply_sanitize_counts(counts_out);
    return rc ? rc : jobq__reply_check_clock(store->driver, counts_out->now_ms);
}

int jobq__store_all_queues(jobq__store *store, jobq_batch *out)
{
    return CALL_DRIVER(store, queues, out);
}

int jobq__store_queues(jobq__store *store, jobq_batch *out)
{
    jobq_record *last_kept = out->last, **link;
    const int rc = jobq__store_all_queues(store, out);

    if (rc < 0)
        return rc;

    link = last_kept ? &last_kept->next : &out->first;
    while (*link) {
        const jobq_slice name = (*link)->queue;

        if (jobq__queue_is_internal(name) || name.n == 0 || name.n > QUEUE_MAX_BYTES) {
            *link = (*link)->next;
            out->count--;
        } else {
            last_kept = *link;
            link = &last_kept->next;
        }
    }
    out->last = last_kept;
    return 0;
}

/* ---- administration -------------------------------------------------------------------------- */

int jobq__store_update_jobs(jobq__store *store, jobq_update_params *params)
{
    size_t max = store->driver->max_batch;
    int rc = jobq__store_ensure_ready(store);

    for (size_t done = 0; done < params->count && rc == 0; done += max) {
        jobq_update_params part = *params;

        if (params->action != JOBQ_UPDATE_DELETE)
            part.states =
                JOBQ_STATE_BIT(params->action == JOBQ_UPDATE_RETRY ? JOBQ_DEAD : JOBQ_DELAYED);

        part.ids += done;
        part.fences = params->fences ? params->fences + done : NULL;
        part.results += done;
        part.count = params->count - done < max ? params->count - done : max;
        rc = translate_write_error(store, store->driver->update_jobs(store->handle, &part));
    }
    return rc;
}

int jobq__store_change_queue(jobq__store *store, jobq_queue_change *params)
{
    int rc = check_queue(params->source);

    for (size_t i = 0; i < params->count; i++)
        params->results[i] = JOBQ_ENOTFOUND;
    rc = rc ? rc : check_queue(params->target);
    rc = rc ? rc : jobq__store_ensure_ready(store);
    return rc ? rc
              : translate_write_error(store, store->driver->change_queue(store->handle, params));
}

int jobq__store_reschedule(jobq__store *store, jobq_reschedule_params *params)
{
    const size_t max = store->driver->max_batch;
    int rc = jobq__store_ensure_ready(store);

    for (size_t i = 0; i < params->count; i++)
        params->results[i] = JOBQ_ENOTFOUND;
    for (size_t done = 0; done < params->count && rc == 0; done += max) {
        jobq_reschedule_params part = *params;

        part.ids += done;
        part.results += done;
        part.count = params->count - done < max ? params->count - done : max;
        rc = translate_write_error(store, store->driver->reschedule(store->handle, &part));
    }
    return rc;
}

bool jobq__store_can_hold(const jobq__store *store)
{
    return store->driver->release_holds != NULL;
}

int jobq__store_release_holds(jobq__store *store, jobq_slice queue, const jobq_hold *holds,
                              size_t n)
{
    const size_t max = store->driver->max_batch;
    int rc = check_queue(queue);

    if (!jobq__store_can_hold(store))
        return jobq__error_set(JOBQ_EUNSUPPORTED, "the %s store does not hold jobs",
                               store->driver->name);
    for (size_t done = 0; done < n && rc == 0; done += max)
        rc =
            CALL_DRIVER(store, release_holds, queue, holds + done, n - done < max ? n - done : max);
    return rc;
}

int jobq__store_control(jobq__store *store, jobq_control *params)
{
    int rc = params->queue.p ? check_length("queue", params->queue, 1, QUEUE_MAX_BYTES) : 0;

    rc = rc ? rc : CALL_DRIVER(store, control, params);
    if (rc == 0)
        jobq__reply_sanitize_control(params);
    return rc ? rc : jobq__reply_check_clock(store->driver, params->now_ms);
}

int jobq__store_cancel_many(jobq__store *store, jobq_cancel_params *jobs, size_t n)
{
    const size_t max = store->driver->max_batch;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = check_length("id", jobs[i].id, 1, ID_MAX_BYTES);
    for (size_t done = 0; done < n && rc == 0; done += max)
        rc = CALL_DRIVER(store, cancel, jobs + done, n - done < max ? n - done : max);
    return rc;
}

int jobq__store_cancel(jobq__store *store, jobq_cancel_params *params)
{
    return jobq__store_cancel_many(store, params, 1);
}

int jobq__store_clear(jobq__store *store, jobq_clear_params *params)
{
    int rc = check_length("queue", params->queue, 1, QUEUE_MAX_BYTES);

    return rc ? rc : CALL_DRIVER(store, clear, params);
}

int jobq__store_capacity(jobq__store *store, jobq_capacity_params *params)
{
    int rc = check_length("queue", params->queue, 1, QUEUE_MAX_BYTES);

    if (rc == 0 && params->value < 0)
        rc = jobq__error_set(JOBQ_EINVAL, "capacity %lld is out of range (allowed: 0 and above)",
                             (long long)params->value);
    return rc ? rc : CALL_DRIVER(store, capacity, params);
}

/* ---- statistics ------------------------------------------------------------------------------ */

int jobq__store_add_activity(jobq__store *store, const jobq_activity *entries, size_t n)
{
    int rc;

    if (n == 0)
        return 0;
    rc = CALL_DRIVER(store, add_activity, entries, n);
    store->was_full = rc == JOBQ_ACTIVITY_STORE_FULL;
    return rc < 0 ? rc : 0;
}

bool jobq__store_was_full(const jobq__store *store)
{
    return store->was_full;
}

int jobq__store_memory_limit(jobq__store *store, int64_t *bytes_out)
{
    if (store->driver->memory_limit)
        return CALL_DRIVER(store, memory_limit, bytes_out);
    *bytes_out = 0;
    return 0;
}

int jobq__store_read_activity(jobq__store *store, jobq_activity_range *range)
{
    int rc = range->queue.p ? check_queue(range->queue) : 0;

    range->entries = NULL;
    if (range->before_ms == 0)
        range->before_ms = INT64_MAX;
    rc = rc ? rc : CALL_DRIVER(store, read_activity, range);
    if (rc == 0)
        jobq__reply_sanitize_activity(range);
    return rc;
}

int jobq__store_pop_activity(jobq__store *store, jobq_activity_range *range)
{
    int rc;

    range->entries = NULL;
    rc = CALL_DRIVER(store, pop_activity, range);
    if (rc == 0)
        jobq__reply_sanitize_activity(range);
    return rc;
}

int jobq__store_trim_activity(jobq__store *store, const jobq_activity_range *range)
{
    return CALL_DRIVER(store, trim_activity, range);
}

/* ---- the coordinator ------------------------------------------------------------------------- */

static int check_keys(const jobq_kv *items, size_t count)
{
    int rc = check_count("keys", count, JOBQ_KV_MAX_KEYS);

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = check_length("key", items[i].key, 1, JOBQ_KV_MAX_KEY);
    return rc;
}

int jobq__store_kv_read(jobq__store *store, jobq_kv_read *params)
{
    int rc = check_length("queue", params->queue, 1, QUEUE_MAX_BYTES);

    rc = rc ? rc : check_keys(params->keys, params->key_count);
    rc = rc ? rc : check_count("ranges", params->range_count, JOBQ_KV_MAX_RANGES);
    if (rc == 0 && params->claim) {
        rc = check_count("journal entries", params->max_entries, JOBQ_KV_MAX_ITEMS);
        rc = rc ? rc : check_count("arrivals", params->max_arrivals, JOBQ_KV_MAX_ITEMS);
    }

    for (size_t i = 0; i < params->range_count && rc == 0; i++)
        rc = check_count("keys in a range", params->ranges[i].limit, JOBQ_KV_MAX_ITEMS);
    rc = rc ? rc : CALL_DRIVER(store, kv_read, params);
    rc = rc ? rc : jobq__reply_check_kv_read(store->driver, params);
    if (rc == 0 && !params->claim_refused)
        jobq__reply_sanitize_journal(params);
    return rc;
}

int jobq__store_peek(jobq__store *store, jobq_peek *peek)
{
    int rc = check_length("queue", peek->queue, 1, QUEUE_MAX_BYTES);

    rc = rc ? rc : check_count("ranges", peek->range_count, JOBQ_KV_MAX_ITEMS);
    for (size_t i = 0; i < peek->range_count && rc == 0; i++) {
        jobq_peek_range *range = &peek->ranges[i];
        const bool selects_ready_jobs = !range->lane.p && peek->range_count == 1;

        range->jobs = NULL;
        range->count = 0;
        rc = check_count("jobs in a range", range->limit, JOBQ_KV_MAX_ITEMS);
        if (rc == 0 && !selects_ready_jobs)
            rc = check_length("lane", range->lane, 1, JOBQ_LANE_MAX);
    }
    if (rc || peek->range_count == 0)
        return rc;
    rc = CALL_DRIVER(store, peek, peek);
    rc = rc ? rc : jobq__reply_check_peek(store->driver, peek);
    return rc ? rc : jobq__reply_sanitize_peek(peek);
}

/* Only a commit with the claim may move jobs. */
static int check_moves(const jobq_kv_commit *commit)
{
    int rc = check_count("moves", commit->move_count, commit->claim ? JOBQ_KV_MAX_KEYS : 0);

    for (size_t i = 0; i < commit->move_count && rc == 0; i++)
        rc = check_length("lane", commit->moves[i].lane, 1, JOBQ_LANE_MAX);
    return rc;
}

int jobq__store_kv_commit(jobq__store *store, jobq_kv_commit *commit)
{
    size_t admitted = 0;
    int rc = check_length("queue", commit->queue, 1, QUEUE_MAX_BYTES);

    for (size_t i = 0; i < commit->admission_count; i++)
        admitted += (size_t)commit->admissions[i].count;
    rc = rc ? rc : check_keys(commit->writes, commit->write_count);
    rc = rc ? rc : check_count("messages", commit->message_count, JOBQ_KV_MAX_ITEMS);
    rc = rc ? rc : check_count("pushes", commit->push_count, JOBQ_KV_MAX_ITEMS);
    rc = rc ? rc : check_moves(commit);
    rc = rc ? rc : check_count("admitted jobs", admitted, JOBQ_KV_MAX_ITEMS);
    for (size_t i = 0; i < commit->push_count && rc == 0; i++)
        rc = jobq__store_check_push(store->driver, &commit->pushes[i]);
    return rc ? rc : translate_write_error(store, CALL_DRIVER(store, kv_commit, commit));
}

/* ---- attachments ----------------------------------------------------------------------------- */

static int check_attachment_writes(const jobq_driver *driver, const jobq_kv *writes, size_t count)
{
    int rc = check_count("attachments", count, JOBQ_ATTACHMENT_MAX_WRITES);

    for (size_t i = 0; i < count && rc == 0; i++) {
        rc = check_length("attachment key", writes[i].key, 1, JOBQ_ATTACHMENT_KEY_MAX);
        if (rc == 0 && writes[i].value.n > driver->max_body)
            rc = jobq__error_set(JOBQ_ELIMIT,
                                 "the value has %zu bytes, the %s driver accepts at most %zu",
                                 writes[i].value.n, driver->name, driver->max_body);
        for (size_t j = 0; j < i && rc == 0; j++)
            if (jobq__slice_equal(writes[i].key, writes[j].key))
                rc = jobq__error_set(JOBQ_EINVAL, "one call writes an attachment twice");
    }
    return rc;
}

int jobq__store_attachments(jobq__store *store, jobq_attachments *params)
{
    int rc = check_queue(params->queue);

    params->result = 0;
    params->awaited_value = jobq__slice(NULL, 0);
    params->items = NULL;
    params->item_count = 0;
    /* Only a view lacks this operation. */
    if (!store->driver->attachments)
        return jobq__error_set(JOBQ_EUNSUPPORTED, "steps and signals cannot be accessed through "
                                                  "the application's connection");
    rc = rc ? rc : check_length("id", params->id, 1, ID_MAX_BYTES);
    if (rc == 0 && params->worker.p)
        rc = check_length("worker", params->worker, 1, ID_MAX_BYTES);
    if (rc == 0 && params->awaited.p)
        rc = params->worker.p
                 ? check_length("awaited key", params->awaited, 1, JOBQ_ATTACHMENT_KEY_MAX)
                 : jobq__error_set(JOBQ_EINVAL, "an awaited key requires a lease");
    rc = rc ? rc : check_attachment_writes(store->driver, params->writes, params->write_count);
    rc = rc ? rc : CALL_DRIVER(store, attachments, params);
    return rc ? rc : jobq__reply_check_attachments(store->driver, params);
}

/* ---- the application's statements and transactions ------------------------------------------- */

int jobq__store_execute_fenced(jobq__store *store, jobq_fenced_params *params)
{
    int rc = check_length("execute_fenced", params->statement.text, 1, STATEMENT_MAX_BYTES);

    if (rc == 0)
        rc = check_feature(store->driver, /* used */ true, JOBQ_FEATURE_USER_STATEMENT,
                           "fenced statements, which are Redis scripts; write in your own "
                           "transaction, and execute the job's done statement in it");
    return rc ? rc : CALL_DRIVER(store, execute_fenced, params);
}

int jobq__store_tx_statement(jobq__store *store, jobq_tx_params *params)
{
    int rc = params->push ? jobq__store_check_push(store->driver, params->push) : 0;

    if (rc == 0)
        rc = check_feature(store->driver, /* used */ true, JOBQ_FEATURE_TX_STATEMENT,
                           "transaction statements");
    return rc ? rc : CALL_DRIVER(store, tx_statement, params);
}

int jobq__store_identify(jobq__store *store, jobq_database *database)
{
    return CALL_DRIVER(store, tx_dialect->identify, database);
}

/* ---- other operations ------------------------------------------------------------------------ */

int jobq__store_count_backlog(jobq__store *store, jobq_backlog_page *page)
{
    page->count = 0;
    return CALL_DRIVER(store, count_backlog, page);
}

int jobq__store_deferred_queues(jobq__store *store, jobq_batch *out)
{
    return store->driver->deferred_queues ? CALL_DRIVER(store, deferred_queues, out) : 0;
}

int jobq__store_restore(jobq__store *store, const jobq_restore *params)
{
    return CALL_DRIVER(store, restore, params);
}

int jobq__store_schema_version(jobq__store *store, int64_t *version_out)
{
    return CALL_DRIVER(store, schema_version, version_out);
}

int jobq__store_now(jobq__store *store, int64_t *now_ms_out)
{
    const int rc = CALL_DRIVER(store, now, now_ms_out);

    return rc ? rc : jobq__reply_check_clock(store->driver, *now_ms_out);
}

/* ---- for tests ------------------------------------------------------------------------------- */

int jobq__store_advance_time(jobq__store *store, int64_t ms)
{
    if (!store->driver->advance_time)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "cannot advance the clock of a %s store; use the DSN \"memory:\"",
                               store->driver->name);
    return CALL_DRIVER(store, advance_time, ms);
}

int jobq__store_label_writes(jobq__store *store, int64_t label)
{
    if (!store->driver->label_writes)
        return jobq__error_set(JOBQ_EUNSUPPORTED, "only a memory store can label writes");
    return CALL_DRIVER(store, label_writes, label);
}

int jobq__store_undo_writes(jobq__store *store, int64_t label)
{
    if (!store->driver->undo_writes)
        return jobq__error_set(JOBQ_EUNSUPPORTED, "only a memory store can undo writes");
    return CALL_DRIVER(store, undo_writes, label);
}
