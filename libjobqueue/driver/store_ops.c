/* SPDX-License-Identifier: MIT
 *
 * The store layer, through which the rest of the library calls the driver of a store (the database
 * that holds the jobs). A typical function jobq__store_X:
 *
 * 1. validates its arguments, so that the drivers need not,
 * 2. connects if necessary and calls the driver's operation X (CALL_DRIVER), and
 * 3. rejects or corrects implausible results, which damaged data could cause (reply_check.c).
 *
 * interface.h documents the operations and their parameters. The first three sections, on
 * connecting, pushing and the exchange, also retry or split calls. Most later functions just follow
 * the pattern.
 */
#include "driver/driver.h"

#include <errno.h>
#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "driver/reply_check.h"
#include "driver/store.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork.h"
#include "util/str.h"

enum {
    ID_MAX_BYTES = 128,
    QUEUE_MAX_BYTES = 128,
    NAME_MAX_BYTES = 255,
    UNIQUE_MAX_BYTES = 1024,
    STATEMENT_MAX_BYTES = 65536,
    PRIORITY_MAX = 9
};

/* jobq__store_push assumes that a connection still works if it was used this recently. */
enum { RECENTLY_USED_MS = 10000 };

/* ---- connecting ------------------------------------------------------------------------------ */

void jobq__store_disconnect(jobq__store *store)
{
    if (!store->handle)
        return;
    if (store->fork_generation == jobq__fork_generation())
        store->driver->close(store->handle);
    else
        store->driver->after_fork(store->handle); /* the parent still uses the connection */
    store->handle = NULL;
    store->schema_done = false;
}

bool jobq__store_is_open(const jobq__store *store)
{
    return store->handle && store->fork_generation == jobq__fork_generation();
}

void jobq__store_free(jobq__store *store)
{
    if (!store)
        return;
    jobq__store_disconnect(store);
    if (store->attachment.destroy) /* the user data of jobq_queue_attach */
        store->attachment.destroy(store->attachment.data);
    jobq__arena_free(&store->arena);
    jobq__free(store);
}

/* Checks the TLS files before connecting, so that a missing file is a fatal error and is not
 * retried. */
static int check_tls_files(const jobq__store *store)
{
    const jobq_driver_config *config = &store->config;
    const char *const files[] = {config->ca, config->cert, config->key};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(files); i++)
        if (files[i] && access(files[i], R_OK) != 0)
            return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, store->driver->name, errno,
                                          "%s: cannot read %s: %s", store->driver->name, files[i],
                                          strerror(errno));
    return 0;
}

/* Connections can be kept open in a cache between web requests. Returns whether this one was taken
 * from the cache and has not been used since. */
static bool needs_validation(const jobq__store *store)
{
    return store->cache.idle_since_ms != 0;
}

static void mark_as_validated(jobq__store *store)
{
    store->cache.idle_since_ms = 0;
}

/* Closes a cached connection that no longer works. While it was cached, its server, tables or file
 * may have disappeared. A cheap read finds that out, so that the caller's operation runs on a new
 * connection instead of failing. */
static void disconnect_if_stale(jobq__store *store)
{
    jobq_capacity_params probe = {.queue = jobq__slice_text("default"), .read = true};

    mark_as_validated(store);
    if (jobq__store_is_open(store) && store->driver->capacity(store->handle, &probe) < 0) {
        jobq__store_disconnect(store);
        jobq__error_clear();
    }
}

/* Opens the driver's handle, unless this process already has a working one. */
static int open_handle(jobq__store *store)
{
    int rc;

    if (needs_validation(store))
        disconnect_if_stale(store);
    if (jobq__store_is_open(store))
        return 0;

    jobq__store_disconnect(store);
    /* Warn before creating the default SQLite file, because the user may have forgotten the DSN. */
    if (store->is_default && store->config.migrate && jobq__store_file_is_missing(store))
        dprintf(STDERR_FILENO, "jobqueue: JOBQUEUE_DSN is not set; creating the store %s\n",
                store->file);
    rc = check_tls_files(store);
    rc = rc ? rc : store->driver->open(&store->config, &store->handle);
    if (rc < 0)
        return rc;
    store->fork_generation = jobq__fork_generation();
    return 0;
}

/* Opens the store and, if automatic migration is enabled, ensures that the schema is current. */
static int ensure_ready(jobq__store *store)
{
    int rc;

    if (store->is_view) /* a view borrows the application's own database connection */
        return 0;
    rc = open_handle(store);
    if (rc < 0 || store->schema_done)
        return rc;
    if (store->config.migrate)
        rc = store->driver->schema(store->handle);
    store->schema_done = rc == 0;
    return rc;
}

/* Calls a driver operation, after opening the store if necessary. */
#define CALL_DRIVER(store, operation, ...)        \
    (ensure_ready(store) < 0 ? jobq__error_code() \
                             : (store)->driver->operation((store)->handle, __VA_ARGS__))

/* Corrects invalid fields in the jobs that a driver call has appended to `out`, even if the call
 * then failed. `last` was the last job in `out` before the call, or NULL. An invalid state becomes
 * `fallback_state`. Returns `rc`, the result of the call, unless memory runs out. */
static int sanitize_new_jobs(int rc, jobq_batch *out, const jobq_record *last,
                             uint8_t fallback_state)
{
    if (!out || jobq__reply_sanitize_jobs(out, last ? last->next : out->first, fallback_state) == 0)
        return rc;
    return JOBQ_ENOMEM;
}

/* Returns `rc`, the result of a write, but turns JOBQ_ENOMEM into JOBQ_EUNKNOWN for a database
 * server. Memory may have run out after the commit, while the driver read the reply, and
 * JOBQ_ENOMEM would wrongly promise that nothing has changed. */
static int translate_write_error(const jobq__store *store, int rc)
{
    const bool is_in_process = store->driver->features & JOBQ_FEATURE_HOST_CLOCK; /* like SQLite */

    if (rc != JOBQ_ENOMEM || store->is_view || is_in_process)
        return rc;
    return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, store->driver->name, 0,
                                  "%s: out of memory; the write may or may not have been committed",
                                  store->driver->name);
}

/* Explicit migration. Clearing `migrate` tells the driver that this is not the automatic migration
 * at first use, so the driver also recreates missing schema objects. */
int jobq__store_schema(jobq__store *store)
{
    const bool migrate = store->config.migrate;
    int rc = open_handle(store);

    store->config.migrate = false;
    if (rc == 0)
        rc = store->driver->schema(store->handle);
    store->config.migrate = migrate;
    if (rc == 0)
        store->schema_done = true;
    return rc;
}

/* ---- push ------------------------------------------------------------------------------------ */

static int check_length(const char *field, jobq_slice value, size_t min, size_t max)
{
    if ((value.p || min == 0) && value.n >= min && value.n <= max)
        return 0;
    return jobq__error_invalid(field, "the %s has %zu byte%s (allowed: %zu to %zu)", field, value.n,
                               jobq__plural((int64_t)value.n), min, max);
}

/* Rejects a feature that the store does not support, rather than ignoring it. */
static int check_feature(const jobq_driver *driver, bool used, unsigned feature, const char *name)
{
    if (!used || driver->features & feature)
        return 0;
    return jobq__error_set(JOBQ_EUNSUPPORTED, "the %s store does not support %s", driver->name,
                           name);
}

/* Checks the length of a queue name. The library's internal queues are named after a user's queue
 * with a one-byte prefix, so they may be one byte longer. */
static int check_queue(jobq_slice queue)
{
    return check_length("queue", queue, 1,
                        QUEUE_MAX_BYTES + (jobq__queue_is_internal(queue) ? 1 : 0));
}

static int check_push(const jobq_driver *driver, const jobq_push *item)
{
    int rc = check_length("id", item->id, 1, ID_MAX_BYTES);

    rc = rc ? rc : check_queue(item->queue);
    rc = rc ? rc : check_length("name", item->name, 1, NAME_MAX_BYTES);
    rc = rc ? rc : check_length("unique", item->unique, item->unique.p ? 1 : 0, UNIQUE_MAX_BYTES);
    rc = rc ? rc : check_length("group", item->group, item->group.p ? 1 : 0, JOBQ_GROUP_MAX);
    if (rc == 0)
        rc = check_feature(driver, item->guard, JOBQ_FEATURE_USER_STATEMENT,
                           "guards, which are Redis scripts; check the condition in your own "
                           "transaction, and push through its connection");
    if (rc)
        return rc;
    if (item->priority > PRIORITY_MAX)
        return jobq__error_set(JOBQ_EINVAL, "priority %d is out of range (allowed: 0 to %d)",
                               item->priority, PRIORITY_MAX);
    if (item->version < 1)
        return jobq__error_set(JOBQ_EINVAL, "version %d is out of range (allowed: 1 and above)",
                               (int)item->version);
    if (item->body.n > driver->max_body || item->header.n > driver->max_body)
        return jobq__error_set(
            JOBQ_ELIMIT, "the body has %zu byte%s, the %s driver accepts at most %zu", item->body.n,
            jobq__plural((int64_t)item->body.n), driver->name, driver->max_body);
    return 0;
}

/* Pushes the items in parts of the driver's batch size. After an error, earlier parts stay stored,
 * and all remaining items get the error code as their result. */
static int check_and_push(jobq__store *store, jobq_push *items, size_t n)
{
    size_t max = store->driver->max_batch, done = 0;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = check_push(store->driver, &items[i]);
    if (rc == 0)
        rc = ensure_ready(store);
    while (rc == 0 && done < n) {
        const size_t part = n - done < max ? n - done : max;

        rc = translate_write_error(store, store->driver->push(store->handle, items + done, part));
        rc = rc ? rc : jobq__reply_check_pushes(store->driver, items + done, part);
        if (rc == 0)
            done += part;
    }
    for (; done < n; done++)
        items[done].result = rc;
    return rc;
}

/* To save a round trip, a push of one job skips disconnect_if_stale() if the cached connection was
 * used recently. If the push then fails with an error that means nothing was stored, it is repeated
 * on a new connection. */
int jobq__store_push(jobq__store *store, jobq_push *items, size_t n)
{
    if (n == 1 && needs_validation(store) &&
        jobq__clock_mono_ms() - store->cache.idle_since_ms < RECENTLY_USED_MS) {
        int rc;

        mark_as_validated(store);
        rc = check_and_push(store, items, n);
        if (rc != JOBQ_EIO && rc != JOBQ_ECONF)
            return rc;
        jobq__store_disconnect(store);
        jobq__error_clear();
        items->result = 0;
    }
    return check_and_push(store, items, n);
}

/* ---- exchange -------------------------------------------------------------------------------- */

/* An exchange stores the outcomes of a worker's finished jobs (its settlements) and reserves up to
 * `want` new jobs. It is normally one driver call, made by send_part. It is split into several
 * calls (parts) in three cases:
 *
 * - It exceeds the driver's batch size. jobq__store_exchange sends one batch at a time.
 * - Another transaction has locked one of the jobs. send_part_isolating_failures finds that job by
 *   bisection, and stores the other settlements.
 * - The store rejects a value. send_one_by_one then sends each settlement separately.
 *
 * Only the last part reserves jobs. A settlement's result is JOBQ__UNCONFIRMED until the store has
 * answered for it. */

static void sanitize_due_times(jobq_exchange *exchange)
{
    jobq__reply_sanitize_time(&exchange->next_due_ms);
    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++) {
        jobq__reply_sanitize_time(&exchange->status[i].due_at_ms);
        jobq__reply_sanitize_time(&exchange->status[i].claimed_until_ms);
    }
}

static const jobq_record *last_job(const jobq_batch *batch)
{
    return batch ? batch->last : NULL;
}

/* Whether the `n` settlements at `settle` are the last of the exchange. A part without settlements
 * does only the remaining work, such as reserving jobs, and so is always the last. */
static bool is_last_part(const jobq_exchange *exchange, const jobq_settlement *settle, size_t n)
{
    return n == 0 || settle + n == exchange->settle + exchange->settle_count;
}

static void copy_part_output(jobq_exchange *exchange, const jobq_exchange *part, int rc)
{
    exchange->running_stored = rc == 0 && part->running_stored;
    exchange->now_ms = part->now_ms;
    exchange->next_due_ms = part->next_due_ms;
    exchange->control_version = part->control_version;
    exchange->settled = part->settled;
    exchange->found_lock = part->found_lock;
    exchange->exhausted = part->exhausted;
    exchange->ready_jobs_locked = part->ready_jobs_locked;
}

/* Makes one driver call, which stores the `n` settlements at `settle` and reserves up to `want`
 * jobs, and copies its output to `exchange`.
 *
 * An exchange also replaces the store's list of the worker's running jobs, which count as crashed
 * if the worker dies. A finished job must stay on that list until its outcome is stored, so only
 * the last part sends the new list. A running_count of 0 keeps the old one. */
static int send_part(jobq__store *store, jobq_exchange *exchange, jobq_settlement *settle, size_t n,
                     size_t want)
{
    const bool is_last = is_last_part(exchange, settle, n);
    const jobq_record *last = last_job(exchange->out);
    jobq_exchange part = *exchange;
    int rc;

    part.settle = settle;
    part.settle_count = n;
    part.want = want;
    /* The driver needs the queues only to reserve jobs, or to report their status at the end. */
    part.queue_count = want || (is_last && exchange->status) ? exchange->queue_count : 0;
    if (exchange->status)
        memset(exchange->status, 0, exchange->queue_count * sizeof(*exchange->status));
    part.running_count = is_last ? exchange->running_count : 0;
    /* Clear the output flags that an earlier part may have set. */
    part.exhausted = part.ready_jobs_locked = part.running_stored = part.found_lock = false;

    rc = store->driver->exchange(store->handle, &part);
    if (n > 0)
        rc = translate_write_error(store, rc);
    rc = rc ? rc : jobq__reply_check_clock(store->driver, part.now_ms);
    rc = sanitize_new_jobs(rc, exchange->out, last, JOBQ_RESERVED);
    sanitize_due_times(&part);

    copy_part_output(exchange, &part, rc);
    /* `settled` means that the settlements were committed before the error occurred. */
    for (size_t i = 0; rc < 0 && !part.settled && i < n; i++)
        settle[i].result = JOBQ__UNCONFIRMED;
    return rc;
}

/* Executes one settlement. If the store rejects it, retries without the error and the history
 * entry, which are the likely cause. A second rejection becomes the settlement's result and does
 * not fail the call. */
static int send_single_settlement(jobq__store *store, jobq_exchange *exchange,
                                  jobq_settlement *settlement)
{
    jobq_settlement stripped = *settlement;
    int rc = send_part(store, exchange, settlement, 1, /* want */ 0);

    if (rc != JOBQ_EINVAL)
        return rc;
    memset(&stripped.error, 0, sizeof(stripped.error));
    memset(&stripped.history, 0, sizeof(stripped.history));
    rc = send_part(store, exchange, &stripped, 1, /* want */ 0);
    settlement->result = rc == JOBQ_EINVAL ? JOBQ_EINVAL : stripped.result;
    return rc == JOBQ_EINVAL ? 0 : rc;
}

/* Repeats a part that the store has rejected, with one call for each settlement. After the last
 * part, a further call does the rest of the exchange, such as reserving jobs. */
static int send_one_by_one(jobq__store *store, jobq_exchange *exchange, jobq_settlement *settle,
                           size_t n, size_t want)
{
    const bool has_other_work = want || exchange->running_count || exchange->status;

    for (size_t i = 0; i < n; i++) {
        const int rc = send_single_settlement(store, exchange, &settle[i]);

        if (rc != 0)
            return rc;
    }
    jobq__error_clear(); /* rejections are reported per settlement */
    if (has_other_work && is_last_part(exchange, settle, n))
        return send_part(store, exchange, NULL, 0, want);
    return 0;
}

/* Like send_part, but a settlement that cannot be stored fails alone, in its own `result`. */
static int send_part_isolating_failures(jobq__store *store, jobq_exchange *exchange,
                                        jobq_settlement *settle, size_t n, size_t want)
{
    const size_t half = n / 2;
    int rc = send_part(store, exchange, settle, n, want);

    /* Without a lock conflict, the result is final unless the store has rejected a value. */
    if (!exchange->found_lock)
        return rc == JOBQ_EINVAL && n > 0 ? send_one_by_one(store, exchange, settle, n, want) : rc;

    /* Another transaction has locked one of the jobs. Halve the part until that job stands alone.
     * Its outcome will not be stored, so the store must keep the old list of running jobs. */
    jobq__error_clear();
    exchange->running_count = 0;
    if (n == 1) {
        settle->result = JOBQ_EBUSY;
        return is_last_part(exchange, settle, n) ? send_part(store, exchange, NULL, 0, want) : 0;
    }
    rc = send_part_isolating_failures(store, exchange, settle, half, /* want */ 0);
    return rc ? rc : send_part_isolating_failures(store, exchange, settle + half, n - half, want);
}

static int check_lease(jobq_slice worker, int64_t lease_ms)
{
    const int rc = check_length("worker", worker, 1, ID_MAX_BYTES);

    if (rc < 0 || lease_ms > 0)
        return rc;
    return jobq__error_set(JOBQ_EINVAL, "lease %lld ms is out of range (allowed: above 0)",
                           (long long)lease_ms);
}

static bool all_have_results(const jobq_exchange *exchange)
{
    for (size_t i = 0; i < exchange->settle_count; i++)
        if (exchange->settle[i].result == JOBQ__UNCONFIRMED)
            return false;
    return true;
}

int jobq__store_exchange(jobq__store *store, jobq_exchange *exchange)
{
    size_t max = store->driver->max_batch, done = 0, left, want = 0;
    int rc = check_lease(exchange->worker, exchange->lease_ms);

    for (size_t i = 0; i < exchange->queue_count && rc == 0; i++)
        rc = check_queue(exchange->queues[i]);
    for (size_t i = 0; i < exchange->settle_count; i++)
        exchange->settle[i].result = JOBQ__UNCONFIRMED;
    if (rc == 0)
        rc = ensure_ready(store);
    for (; rc == 0 && exchange->settle_count - done > max; done += max)
        rc = send_part_isolating_failures(store, exchange, exchange->settle + done, max,
                                          /* want */ 0);

    /* The last part also reserves as many jobs as still fit into the batch. */
    left = exchange->settle_count - done;
    if (exchange->queue_count > 0 && left < max)
        want = exchange->want < max - left ? exchange->want : max - left;
    if (rc == 0)
        rc = send_part_isolating_failures(store, exchange, left ? exchange->settle + done : NULL,
                                          left, want);
    exchange->settled = rc == 0 || all_have_results(exchange);
    return rc;
}

/* ---- the coordinator's data ----------------------------------------------------------------- */

/* The coordinator is the part of the library that applies limits and fires schedules. It reads a
 * queue's key-value pairs, and then commits its changes. These functions enforce the size limits of
 * one such call. */

static int check_count(const char *what, size_t count, size_t max)
{
    if (count <= max)
        return 0;
    return jobq__error_set(JOBQ_ELIMIT, "one call has %zu %s (allowed: at most %zu)", count, what,
                           max);
}

static int check_keys(const jobq_kv *items, size_t count)
{
    int rc = check_count("keys", count, JOBQ_KV_MAX_KEYS);

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = check_length("key", items[i].key, 1, JOBQ_KV_MAX_KEY);
    return rc;
}

/* Reads keys and pending job events: journal entries, such as "job 7 is done", and arrivals, which
 * count the jobs that have begun to wait for a limit. With `claim`, it first locks the queue's
 * data. If another process has that lock, the driver sets `claim_refused` and reads nothing. */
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

/* Reads jobs that wait for a limit. They are kept in lists called lanes. */
int jobq__store_peek(jobq__store *store, jobq_peek *peek)
{
    int rc = check_length("queue", peek->queue, 1, QUEUE_MAX_BYTES);

    rc = rc ? rc : check_count("ranges", peek->range_count, JOBQ_KV_MAX_ITEMS);
    for (size_t i = 0; i < peek->range_count && rc == 0; i++) {
        jobq_peek_range *range = &peek->ranges[i];

        range->jobs = NULL;
        range->count = 0;
        rc = check_count("jobs in a range", range->limit, JOBQ_KV_MAX_ITEMS);
        /* A range without a lane selects ready jobs instead, and must be the only range. */
        if (rc == 0 && (range->lane.p || peek->range_count > 1))
            rc = check_length("lane", range->lane, 1, JOBQ_LANE_MAX);
    }
    if (rc || peek->range_count == 0)
        return rc;
    rc = CALL_DRIVER(store, peek, peek);
    rc = rc ? rc : jobq__reply_check_peek(store->driver, peek);
    return rc ? rc : jobq__reply_sanitize_peek(peek);
}

/* Checks the moves of jobs between lanes. A commit without the lock (`claim`) may have none. */
static int check_moves(const jobq_kv_commit *commit)
{
    int rc = check_count("moves", commit->move_count, commit->claim ? JOBQ_KV_MAX_KEYS : 0);

    for (size_t i = 0; i < commit->move_count && rc == 0; i++)
        rc = check_length("lane", commit->moves[i].lane, 1, JOBQ_LANE_MAX);
    return rc;
}

/* Atomically writes keys, pushes jobs, and admits jobs (makes them ready once their limits
 * allow). */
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
        rc = check_push(store->driver, &commit->pushes[i]);
    return rc ? rc : translate_write_error(store, CALL_DRIVER(store, kv_commit, commit));
}

/* ---- attachments ----------------------------------------------------------------------------- */

/* Attachments are key-value pairs that are stored with a job, such as intermediate results. */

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
    if (!store->driver->attachments) /* a view of the application's connection */
        return jobq__error_set(JOBQ_EUNSUPPORTED, "steps and signals cannot be accessed through "
                                                  "the application's connection");
    rc = rc ? rc : check_length("id", params->id, 1, ID_MAX_BYTES);
    if (rc == 0 && params->worker.p)
        rc = check_length("worker", params->worker, 1, ID_MAX_BYTES);
    /* A job can wait for a key to be written, but only the worker that runs it may request that. */
    if (rc == 0 && params->awaited.p)
        rc = params->worker.p
                 ? check_length("awaited key", params->awaited, 1, JOBQ_ATTACHMENT_KEY_MAX)
                 : jobq__error_set(JOBQ_EINVAL, "an awaited key requires a lease");
    rc = rc ? rc : check_attachment_writes(store->driver, params->writes, params->write_count);
    rc = rc ? rc : CALL_DRIVER(store, attachments, params);
    return rc ? rc : jobq__reply_check_attachments(store->driver, params);
}

/* ---- workers --------------------------------------------------------------------------------- */

/* The heartbeat, which extends the worker's lease. */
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
    const jobq_record *last = last_job(out);
    const int rc = CALL_DRIVER(store, list_reserved, worker, out);

    return sanitize_new_jobs(rc, out, last, JOBQ_RESERVED);
}

/* Lists the live workers, and those whose lease has expired but which still hold jobs. */
int jobq__store_leases(jobq__store *store, jobq_batch *out)
{
    const int rc = CALL_DRIVER(store, workers, out);

    return rc ? rc : jobq__reply_sanitize_workers(out);
}

/* Lists only the workers whose lease is valid. */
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
        *link = out->last_worker = worker;
        link = &worker->next;
    }
    *link = NULL;
    return 0;
}

/* Blocks until a job may be ready. */
int jobq__store_wait(jobq__store *store, const jobq_wait *params)
{
    int rc = ensure_ready(store);

    /* Clearing the key keeps this connection out of the cache. Waiting subscribes to notifications,
     * which would pile up unread while the connection is cached. */
    store->cache.key = jobq__slice(NULL, 0);
    return rc ? rc : store->driver->wait(store->handle, params);
}

/* Finds out which of many queues have work. */
int jobq__store_watch(jobq__store *store, jobq_watch *params)
{
    const int rc = CALL_DRIVER(store, watch, params);

    store->cache.key = jobq__slice(NULL, 0); /* as in jobq__store_wait */
    return rc;
}

int jobq__store_maintain(jobq__store *store, jobq_maintenance *params)
{
    const int rc = CALL_DRIVER(store, maintain, params);

    jobq__reply_sanitize_time(&params->next_due_ms);
    return rc ? rc : jobq__reply_check_clock(store->driver, params->now_ms);
}

/* ---- reading jobs and queues ----------------------------------------------------------------- */

static int find_job(jobq__store *store, jobq_slice queue, jobq_slice id, bool omits_large,
                    jobq_batch *out)
{
    const jobq_record *last = last_job(out);

    return sanitize_new_jobs(CALL_DRIVER(store, find, queue, id, omits_large, out), out, last,
                             JOBQ_READY);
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
    const jobq_record *last = last_job(params->out);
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
    return sanitize_new_jobs(CALL_DRIVER(store, list, params), params->out, last, params->state);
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

/* Lists the queues, without the library's internal queues and invalid names. */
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

/* Retries jobs, deletes them or runs them now, in parts of the driver's batch size. */
int jobq__store_update_jobs(jobq__store *store, jobq_update_params *params)
{
    size_t max = store->driver->max_batch;
    int rc = ensure_ready(store);

    for (size_t done = 0; done < params->count && rc == 0; done += max) {
        jobq_update_params part = *params;

        /* A retry applies only to dead jobs, and "run now" only to delayed ones. */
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
    rc = rc ? rc : ensure_ready(store);
    return rc ? rc
              : translate_write_error(store, store->driver->change_queue(store->handle, params));
}

/* Reads or changes pauses and restart requests. */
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

/* ---- statistics and diagnostics -------------------------------------------------------------- */

int jobq__store_add_activity(jobq__store *store, const jobq_activity *entries, size_t n)
{
    return n ? CALL_DRIVER(store, add_activity, entries, n) : 0;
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

int jobq__store_diagnose(jobq__store *store, jobq_diagnose_params *params)
{
    int rc = open_handle(store); /* a missing schema is a finding, not an error */

    return rc ? rc : store->driver->diagnose(store->handle, params);
}

/* ---- the application's statements and transactions ------------------------------------------- */

/* Executes the application's statement only if the worker still owns its job. */
int jobq__store_execute_fenced(jobq__store *store, jobq_fenced_params *params)
{
    int rc = check_length("execute_fenced", params->statement.text, 1, STATEMENT_MAX_BYTES);

    if (rc == 0)
        rc = check_feature(store->driver, /* used */ true, JOBQ_FEATURE_USER_STATEMENT,
                           "fenced statements, which are Redis scripts; write in your own "
                           "transaction, and execute the job's done statement in it");
    return rc ? rc : CALL_DRIVER(store, execute_fenced, params);
}

/* Builds the SQL with which the application pushes or completes a job in its own transaction. */
int jobq__store_tx_statement(jobq__store *store, jobq_tx_params *params)
{
    int rc = params->push ? check_push(store->driver, params->push) : 0;

    if (rc == 0)
        rc = check_feature(store->driver, /* used */ true, JOBQ_FEATURE_TX_STATEMENT,
                           "transaction statements");
    return rc ? rc : CALL_DRIVER(store, tx_statement, params);
}

/* Identifies the store's database, to check that the application's connection uses the same one. */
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

/* Lists the queues in which an application's transaction has left a push or signal to carry out. */
int jobq__store_deferred_queues(jobq__store *store, jobq_batch *out)
{
    return store->driver->deferred_queues ? CALL_DRIVER(store, deferred_queues, out) : 0;
}

/* Inserts jobs exactly as they were read from another store. */
int jobq__store_restore(jobq__store *store, const jobq_restore *params)
{
    return CALL_DRIVER(store, restore, params);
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

/* Test helpers label the writes to a memory store, so that jobq__store_undo_writes can revert them
 * when the application rolls back. */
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
