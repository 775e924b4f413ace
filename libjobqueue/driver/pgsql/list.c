/* SPDX-License-Identifier: MIT
 *
 * Finds and lists jobs. Due delayed jobs and jobs with an expired lease are reported as ready, even
 * before maintenance has moved them.
 */
#include <string.h>

#include "driver/cursor.h"
#include "driver/pgsql/pgsql.h"
#include "util/error.h"

#define FIND "SELECT info.* FROM @.job_info(@.find_seq($1, $2), false, @.now_ms()) info"
#define LIST                                                                                     \
    "SELECT info.*, key_rank, key_time, key_seq FROM @.now_ms() now_ms, @.list_jobs($1, $2, $3," \
    " $4, $5, $6, $7, $8, $9, now_ms) page, @.job_info(page.job_seq, $10, now_ms) info ORDER BY" \
    " key_rank, key_time, key_seq"

/* The columns of job_info(), followed by the sort key. */
enum {
    S_QUEUE,
    S_STATE,
    S_RANK,
    S_AVAILABLE,
    S_ID,
    S_NAME,
    S_VERSION,
    S_UNIQUE,
    S_DELIVERIES,
    S_FENCE = S_DELIVERIES + 8,
    S_ENQUEUED,
    S_BASE,
    S_DIED,
    S_REASON,
    S_RESCUED,
    S_WORKER,
    S_LEASE_EXPIRES_AT,
    S_CANCEL,
    S_HEADER,
    S_BODY,
    S_ERROR,
    S_HISTORY,
    S_RESULT,
    S_KEEP_UNTIL,
    S_SORT_KEY
};

/* ---- reading a job --------------------------------------------------------------------------- */

static void read_numeric_fields(const PGresult *res, int row, jobq_record *r)
{
    int64_t *const counters[] = {&r->counters.deliveries, &r->counters.failures,
                                 &r->counters.crashes,    &r->counters.releases,
                                 &r->counters.stalls,     &r->counters.exceptions,
                                 &r->counters.snoozes,      &r->counters.snoozed_since_ms};

    for (int i = 0; i < 8; i++)
        *counters[i] = jobq__pgsql_get(res, row, S_DELIVERIES + i);
    r->priority = (uint8_t)(JOBQ__TOP_PRIORITY - jobq__pgsql_get(res, row, S_RANK));
    r->available_at_ms = jobq__pgsql_get(res, row, S_AVAILABLE);
    r->version = (int32_t)jobq__pgsql_get(res, row, S_VERSION);
    r->fence = jobq__pgsql_get(res, row, S_FENCE);
    r->enqueued_at_ms = jobq__pgsql_get(res, row, S_ENQUEUED);
    r->deadline_base_ms = jobq__pgsql_get(res, row, S_BASE);
    r->died_at_ms = jobq__pgsql_get(res, row, S_DIED);
    r->reason = (uint8_t)jobq__pgsql_get(res, row, S_REASON);
    r->was_rescued = jobq__pgsql_get(res, row, S_RESCUED);
    r->cancel = (uint8_t)jobq__pgsql_get(res, row, S_CANCEL);
    r->keep_until_ms = jobq__pgsql_get(res, row, S_KEEP_UNTIL);
    r->state = (uint8_t)jobq__pgsql_get(res, row, S_STATE);
    r->reserved_until_ms = jobq__pgsql_get(res, row, S_LEASE_EXPIRES_AT);
}

static int read_history(const PGresult *res, int row, jobq_batch *out, jobq_record *r)
{
    pgsql_array entries = jobq__pgsql_array_of(res, row, S_HISTORY);
    jobq_slice entry;

    if (entries.count == 0)
        return 0;
    r->history = jobq_batch_alloc(out, entries.count * sizeof(jobq_slice));
    if (!r->history)
        return jobq__error_nomem();
    while (jobq__pgsql_array_next(&entries, &entry)) {
        r->history[r->history_count] = jobq_batch_copy(out, entry.p, entry.n);
        if (!r->history[r->history_count++].p)
            return jobq__error_nomem();
    }
    return 0;
}

static int read_job_info(const PGresult *res, int row, jobq_batch *out)
{
    jobq_record *r = jobq_batch_add(out);

    if (!r || !jobq__pgsql_copy(res, row, S_QUEUE, out, &r->queue) ||
        !jobq__pgsql_copy(res, row, S_ID, out, &r->id) ||
        !jobq__pgsql_copy(res, row, S_NAME, out, &r->name) ||
        !jobq__pgsql_copy(res, row, S_UNIQUE, out, &r->unique) ||
        !jobq__pgsql_copy(res, row, S_HEADER, out, &r->header) ||
        !jobq__pgsql_copy(res, row, S_BODY, out, &r->body) ||
        !jobq__pgsql_copy(res, row, S_ERROR, out, &r->error) ||
        !jobq__pgsql_copy(res, row, S_RESULT, out, &r->stored_result) ||
        !jobq__pgsql_copy(res, row, S_WORKER, out, &r->reserved_by))
        return jobq__error_nomem();
    read_numeric_fields(res, row, r);
    return read_history(res, row, out, r);
}

static int find(pgsql_store *store, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    pgsql_params p = {0};
    PGresult *res;
    int rc;

    jobq__pgsql_text(&p, id);
    jobq__pgsql_text(&p, queue);
    rc = jobq__pgsql_run(store, ST_FIND, FIND, &p, false, &res);
    if (rc < 0)
        return rc;
    if (PQntuples(res) == 0)
        rc = jobq__error_job_not_found(id);
    else
        rc = read_job_info(res, 0, out);
    PQclear(res);
    return rc;
}

int jobq__pgsql_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, find(store, queue, id, out));
}

/* ---- lists ----------------------------------------------------------------------------------- */

static void put_list(pgsql_params *p, const jobq_list_params *l, const jobq__cursor *cursor)
{
    jobq__pgsql_int(p, l->state);
    jobq__pgsql_text(p, l->queue);
    jobq__pgsql_int(p, (int64_t)l->limit + 1);
    for (int i = 0; i < 3; i++)
        jobq__pgsql_int(p, cursor->set ? cursor->part[i] : INT64_C(-4000000000000000000));
    jobq__pgsql_text(p, l->name);
    jobq__pgsql_int(p, l->reason);
    jobq__pgsql_int(p, l->older_than_ms);
    jobq__pgsql_bool(p, l->keys_only);
}

/* An extra row beyond the limit means that there is another page. */
static int read_page(const PGresult *res, jobq_list_params *l)
{
    size_t rows = (size_t)PQntuples(res), count = rows < l->limit ? rows : l->limit;
    int64_t sort_key[3];
    int rc = 0;

    for (size_t row = 0; row < count && rc == 0; row++) {
        for (int i = 0; i < 3; i++)
            sort_key[i] = jobq__pgsql_get(res, (int)row, S_SORT_KEY + i);
        rc = read_job_info(res, (int)row, l->out);
        rc = rc ? rc : jobq__cursor_set(sort_key, l);
    }
    if (rows > count)
        l->next = l->last;
    return rc;
}

static int list(pgsql_store *store, jobq_list_params *l)
{
    pgsql_params p = {0};
    jobq__cursor cursor;
    PGresult *res;
    int rc = jobq__cursor_read(l->after, &cursor);

    l->next = l->last = jobq__slice(NULL, 0);
    if (rc < 0)
        return rc;
    put_list(&p, l, &cursor);
    rc = jobq__pgsql_run(store, ST_LIST, LIST, &p, false, &res);
    if (rc < 0)
        return rc;
    rc = read_page(res, l);
    PQclear(res);
    return rc;
}

int jobq__pgsql_list(void *handle, jobq_list_params *l)
{
    pgsql_store *store = handle;
    int rc = jobq__pgsql_enter(store, false);

    return rc < 0 ? rc : jobq__pgsql_leave(store, list(store, l));
}
