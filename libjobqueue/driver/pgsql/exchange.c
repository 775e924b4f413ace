/* SPDX-License-Identifier: MIT
 *
 * Settles one batch and reserves the next in a single statement.
 */
#include <string.h>

#include "driver/pgsql/pgsql.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/rng.h"

#define EXCHANGE                                                                              \
    "SELECT * FROM "                                                                          \
    "@.exchange($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, " \
    "$18, $19, $20, $21, $22, $23, $24, $25)"
#define REPAIR "SELECT @.repair_entries($1)"

enum { IDLE_LINGER_US = 1000000 };
/* Columns of a job's row. */
enum {
    C_META,
    C_QUEUE,
    C_RANK,
    C_AVAILABLE,
    C_SEQ,
    C_ID,
    C_NAME,
    C_VERSION,
    C_UNIQUE,
    C_DELIVERIES,
    C_FAILURES,
    C_CRASHES,
    C_RELEASES,
    C_STALLS,
    C_EXCEPTIONS,
    C_SNOOZES,
    C_SNOOZED_SINCE,
    C_FENCE,
    C_ENQUEUED,
    C_BASE,
    C_RESCUED,
    C_CANCEL,
    C_HEADER,
    C_BODY
};

/* ---- the call -------------------------------------------------------------------------------- */

static void put_reservation(pgsql_store *store, pgsql_params *p, const jobq_exchange *x,
                            size_t queues, int64_t nonce)
{
    jobq__pgsql_texts(p, x->queues, queues);
    jobq__pgsql_put_marks(store, p, x->queues, queues);
    jobq__pgsql_int(p, (int64_t)x->want);
    jobq__pgsql_int(p, (int64_t)x->want_rescued);
    jobq__pgsql_int(p, (int64_t)x->want_bytes);
    jobq__pgsql_int(p, nonce);
}

/* Removes the listener registration of a worker that has been busy for IDLE_LINGER_US. */
static void put_idle(pgsql_store *store, pgsql_params *p, bool *unregister)
{
    *unregister =
        store->idle_until_us && jobq__clock_mono_us() - store->idle_since_us > IDLE_LINGER_US;
    if (store->idle_until_us)
        jobq__pgsql_int(p, store->idle_key);
    else
        jobq__pgsql_null(p, PG_INT8);
    jobq__pgsql_bool(p, *unregister);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static bool read_slices(const PGresult *res, int row, jobq_batch *out, jobq_record *r)
{
    return jobq__pgsql_copy(res, row, C_ID, out, &r->id) &&
           jobq__pgsql_copy(res, row, C_NAME, out, &r->name) &&
           jobq__pgsql_copy(res, row, C_UNIQUE, out, &r->unique) &&
           jobq__pgsql_copy(res, row, C_HEADER, out, &r->header) &&
           jobq__pgsql_copy(res, row, C_BODY, out, &r->body);
}

static void read_numeric_fields(const PGresult *res, int row, int64_t nonce, jobq_record *r)
{
    int64_t *const counters[] = {&r->counters.deliveries, &r->counters.failures,
                                 &r->counters.crashes,    &r->counters.releases,
                                 &r->counters.stalls,     &r->counters.exceptions,
                                 &r->counters.snoozes,      &r->counters.snoozed_since_ms};

    for (int i = 0; i < 8; i++)
        *counters[i] = jobq__pgsql_get(res, row, C_DELIVERIES + i);
    r->priority = (uint8_t)(JOBQ__TOP_PRIORITY - jobq__pgsql_get(res, row, C_RANK));
    if (r->priority > JOBQ__TOP_PRIORITY) /* a corrupt row; the rank is used as an array index */
        r->priority = 0;
    r->available_at_ms = jobq__pgsql_get(res, row, C_AVAILABLE);
    r->version = (int32_t)jobq__pgsql_get(res, row, C_VERSION);
    r->fence = jobq__pgsql_get(res, row, C_FENCE);
    r->enqueued_at_ms = jobq__pgsql_get(res, row, C_ENQUEUED);
    r->deadline_base_ms = jobq__pgsql_get(res, row, C_BASE);
    if (r->deadline_base_ms == 0)
        r->deadline_base_ms = r->enqueued_at_ms;
    r->was_rescued = jobq__pgsql_get(res, row, C_RESCUED);
    r->cancel = (uint8_t)jobq__pgsql_get(res, row, C_CANCEL);
    r->state = PG_RESERVED;
    r->token.word[0] = (uint64_t)jobq__pgsql_get(res, row, C_SEQ);
    r->token.word[1] = (uint64_t)r->fence;
    r->token.word[2] = (uint64_t)nonce;
}

/* Reads one queue's jobs starting at *row and advances its low-water marks. Returns the last rank
 * read, -1 if there were no jobs, or an error. */
static int read_queue(const PGresult *res, int *row, const jobq_exchange *x, size_t at,
                      int64_t nonce, pgsql_marks *marks)
{
    jobq_slice queue = {0};
    int last_rank = -1;

    for (; *row < PQntuples(res) && jobq__pgsql_get(res, *row, C_QUEUE) == (int64_t)at + 1;
         ++*row) {
        jobq_record *r = jobq_batch_add(x->out);

        if (r && !queue.p)
            queue = jobq_batch_copy(x->out, x->queues[at].p, x->queues[at].n);
        if (!r || !queue.p || !read_slices(res, *row, x->out, r))
            return jobq__error_nomem();
        r->queue = queue;
        read_numeric_fields(res, *row, nonce, r);
        last_rank = JOBQ__TOP_PRIORITY - r->priority;
        if (marks && !r->was_rescued)
            jobq__pgsql_advance_mark(marks, last_rank, r->available_at_ms,
                                     (int64_t)r->token.word[0], x->now_ms);
    }
    return last_rank;
}

/* `full` means that the scan may have stopped at a limit before it reached the lower priorities. */
static int read_queues(pgsql_store *store, const PGresult *res, pgsql_array *meta, size_t queues,
                       const jobq_exchange *x, int64_t nonce)
{
    int row = 1;
    bool full = x->want_bytes > 0 || (size_t)PQntuples(res) - 1 >= x->want;

    for (size_t i = 0; i < queues; i++) {
        int64_t epoch = jobq__pgsql_array_int(meta), us = jobq__pgsql_array_int(meta);
        pgsql_marks *marks = epoch >= 0 && queues <= PG_QUEUES_CACHED
                                 ? jobq__pgsql_get_marks(store, x->queues[i])
                                 : NULL;
        int last_rank;

        if (marks)
            jobq__pgsql_record_scan(marks, epoch, us);
        last_rank = read_queue(res, &row, x, i, nonce, marks);
        if (last_rank < -1)
            return last_rank;
        if (marks && us >= 0 && full && last_rank >= 0)
            jobq__pgsql_reset_marks_after(marks, last_rank);
    }
    return 0;
}

/* ---- the exchange ---------------------------------------------------------------------------- */

/* Returns whether the reservation ran out of jobs before it reached any limit. */
static bool is_exhausted(const PGresult *res, const jobq_exchange *x)
{
    size_t got = (size_t)PQntuples(res) - 1, bytes = 0, rescued_count = 0;

    for (int row = 1; row < PQntuples(res); row++) {
        bytes += (size_t)PQgetlength(res, row, C_BODY);
        rescued_count += jobq__pgsql_get(res, row, C_RESCUED) != 0;
    }
    return got < x->want && (x->want_bytes == 0 || bytes < x->want_bytes) &&
           rescued_count < x->want_rescued;
}

static int read_result(pgsql_store *store, const PGresult *res, jobq_exchange *x, size_t queues,
                       int64_t nonce)
{
    pgsql_array meta;
    int64_t delayed_ms;
    int rc;

    if (PQntuples(res) < 1)
        return jobq__error_set_driver(JOBQ_EPROTO, 0, "postgresql", 0,
                                      "postgresql: an exchange without an answer");
    meta = jobq__pgsql_array_of(res, 0, C_META);
    x->now_ms = jobq__pgsql_array_int(&meta);
    x->next_due_ms = jobq__pgsql_array_int(&meta);
    delayed_ms = jobq__pgsql_array_int(&meta);
    x->control_version = store->control = jobq__pgsql_array_int(&meta);
    x->running_stored = jobq__pgsql_array_int(&meta) != 0;
    rc = read_queues(store, res, &meta, queues, x, nonce);
    x->exhausted = queues > 0 && is_exhausted(res, x);
    if (rc == 0)
        jobq__pgsql_record_exchange(store, x, (size_t)PQntuples(res) - 1, delayed_ms);
    return rc ? rc : jobq__pgsql_read_settled(&meta, x);
}

/* If nothing was reserved, checks whether another transaction has locked ready jobs. */
static int check_locked_jobs(pgsql_store *store, jobq_exchange *x, size_t queues,
                             const jobq_record *last)
{
    int rc;

    if (!x->want_skipped_locked || queues == 0 || !x->out || x->out->last != last)
        return 0;
    rc = jobq__pgsql_is_any_ready(store, x->queues, queues, &x->skipped_locked);
    if (x->skipped_locked)
        x->exhausted = false;
    return rc;
}

static int exchange(pgsql_store *store, jobq_exchange *x)
{
    const jobq_record *last = x->out ? x->out->last : NULL;
    size_t queues = x->want > 0 ? x->queue_count : 0;
    int64_t nonce = (int64_t)(jobq__rng_u64() >> 2);
    pgsql_params p = {0};
    PGresult *res;
    bool unregister;
    int rc;

    jobq__pgsql_text(&p, x->worker);
    jobq__pgsql_int(&p, x->lease_ms);
    jobq__pgsql_put_settlements(&p, x->settle, x->settle_count);
    jobq__pgsql_put_results(&p, x->settle, x->settle_count);
    jobq__pgsql_put_failure_hooks(&p, x->settle, x->settle_count);
    put_reservation(store, &p, x, queues, nonce);
    jobq__pgsql_int(&p, jobq__pgsql_due_mark(store));
    put_idle(store, &p, &unregister);
    jobq__pgsql_put_wakeups(store, &p, x->queues, queues);
    jobq__pgsql_put_running(&p, x->running, x->running_count);
    rc = jobq__pgsql_run(store, ST_EXCHANGE, EXCHANGE, &p, x->settle_count > 0, &res);
    if (rc < 0)
        return rc;
    x->settled = true;
    if (unregister)
        store->idle_until_us = 0;
    rc = read_result(store, res, x, queues, nonce);
    PQclear(res);
    return rc ? rc : check_locked_jobs(store, x, queues, last);
}

/* Removes the jobs that a failed call added to the batch. */
static void truncate_batch(jobq_batch *out, jobq_record *last, size_t count)
{
    out->last = last;
    out->count = count;
    if (last)
        last->next = NULL;
    else
        out->first = NULL;
}

static int repair_entries(pgsql_store *store, const jobq_exchange *x)
{
    pgsql_params p = {0};
    PGresult *res = NULL;
    int rc;

    jobq__pgsql_texts(&p, x->queues, x->queue_count);
    rc = jobq__pgsql_run(store, ST_REPAIR, REPAIR, &p, false, &res);
    PQclear(res);
    return rc;
}

int jobq__pgsql_exchange(void *handle, jobq_exchange *x)
{
    pgsql_store *store = handle;
    jobq_record *last = x->out ? x->out->last : NULL;
    size_t count = x->out ? x->out->count : 0;
    int rc = jobq__pgsql_enter(store, false);

    x->settled = false;
    if (rc < 0)
        return rc;
    rc = exchange(store, x);
    if (rc == JOBQ_EINVAL && x->want > 0 && jobq__pgsql_last_error_is("23505")) {
        /* A job has more than one entry and cannot be reserved twice. */
        rc = repair_entries(store, x);
        rc = rc < 0 ? rc : exchange(store, x);
    }
    if (rc < 0 && x->out)
        truncate_batch(x->out, last, count);
    return jobq__pgsql_leave(store, rc);
}
