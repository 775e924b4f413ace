/* SPDX-License-Identifier: MIT
 *
 * Worker records and leases. A renewal is a single UPDATE unless the worker is new or its jobs have
 * been rescued.
 */
#include "driver/mysql/mysql.h"
#include "util/error.h"

/* A worker's key is the time in microseconds, followed by ten bits of the connection id.
 * AUTO_INCREMENT would restart at 1 after TRUNCATE and collide with the job states. */
#define NEW_KEY                                                                      \
    "LAST_INSERT_ID(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))*1024" \
    "+CONNECTION_ID()%1024)"
/* ?4 says whether ?5 to ?9 contain a new description of the worker. */
#define RENEW                                                                                      \
    "UPDATE jobqueue_worker SET lease_expires_at=" NOW_MS "+?2, lease=?2, running=?3, rescued=0, " \
    "host=IF(?4, ?5, host), pid=IF(?4, ?6, pid), queues=IF(?4, ?7, queues), "                      \
    "handlers=IF(?4, ?8, handlers), processes=IF(?4, ?9, processes) WHERE id=?1"
#define RENEW_UNLESS_RESCUED RENEW " AND rescued=0"
#define ADD                                                                                 \
    "INSERT INTO jobqueue_worker(worker, id, lease_expires_at, lease, running, host, pid, " \
    "queues, handlers, processes, started_at) VALUES(" NEW_KEY ", ?1, " NOW_MS              \
    "+?2, ?2, ?3, ?5, ?6, ?7, ?8, ?9, " NOW_MS ")"
#define GET "SELECT rescued FROM jobqueue_worker WHERE id=?1 FOR UPDATE"
#define COUNT_RESERVED                                                            \
    "SELECT " NOW_MS ", (SELECT COUNT(*) FROM jobqueue_job j " BY_STATE           \
    "WHERE j.state_or_worker=(SELECT worker FROM jobqueue_worker WHERE id=?1)), " \
    "(SELECT control FROM jobqueue_control WHERE id=1)"
#define RESTART_LEASE \
    "UPDATE jobqueue_worker SET lease_expires_at=" NOW_MS "+?2, lease=?2 WHERE worker=?1"
#define ADD_MINIMAL                                                                 \
    "INSERT INTO jobqueue_worker(worker, id, lease_expires_at, lease, started_at) " \
    "VALUES(" NEW_KEY ", ?1, " NOW_MS "+?2, ?2, " NOW_MS ")"
#define DEREGISTER                                 \
    "DELETE FROM jobqueue_worker WHERE id=?1 AND " \
    "NOT " HAS_JOBS("jobqueue_worker.worker")
#define LIST_RESERVED                                                                 \
    "SELECT j.id, j.queue, j.seq, j.fence, j.nonce, j.cancel FROM jobqueue_worker w " \
    "STRAIGHT_JOIN jobqueue_job j " BY_STATE                                          \
    "ON j.state_or_worker=w.worker WHERE w.id=?1 ORDER BY j.seq"
#define WORKERS                                                                                 \
    "SELECT w.id, w.host, w.queues, w.handlers, w.pid, w.processes, w.started_at, "             \
    "w.lease_expires_at, w.lease, OCTET_LENGTH(w.running), (SELECT COUNT(*) FROM jobqueue_job " \
    "j " BY_STATE "WHERE j.state_or_worker=w.worker) "                                          \
    "FROM jobqueue_worker w WHERE w.lease_expires_at>" NOW_MS                                   \
    " OR " HAS_JOBS("w.worker") " ORDER BY w.worker"

/* Runs in the transaction of an exchange. */
int jobq__mysql_ensure_worker(mysql_store *store, jobq_slice id, int64_t lease_ms,
                              mysql_state *state)
{
    mysql_arg args[] = {number_arg(state->worker), number_arg(lease_ms)};
    int64_t rc = 0;

    if (state->worker && state->alive)
        return 0;
    if (state->worker)
        rc = jobq__mysql_run(store, RESTART_LEASE, args);
    if (rc == 0) {
        args[0] = bytes_arg(id);
        rc = jobq__mysql_run(store, ADD_MINIMAL, args);
        if (rc > 0)
            state->worker = jobq__mysql_last_id(store, ADD_MINIMAL);
    }
    return rc < 0 ? (int)rc : 0;
}

/* ---- renew ----------------------------------------------------------------------------------- */

typedef struct {
    jobq_renewal *r;
    mysql_arg args[9];
    bool was_rescued;
} renew_params;

static void fill_args(renew_params *w)
{
    const jobq_renewal *r = w->r;
    const mysql_arg filled[9] = {bytes_arg(r->worker),
                                 number_arg(r->lease_ms),
                                 bytes_arg(jobq__slice(r->running_count ? r->running : NULL,
                                                       r->running_count * sizeof(r->running[0]))),
                                 number_arg(r->host.p != NULL),
                                 bytes_arg(r->host),
                                 number_arg(r->pid),
                                 bytes_arg(r->queues),
                                 bytes_arg(r->handlers),
                                 number_arg(r->processes)};

    memcpy(w->args, filled, sizeof(filled));
}

static int read_reserved_count(mysql_store *store, jobq_renewal *r)
{
    const mysql_arg id = bytes_arg(r->worker);
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, COUNT_RESERVED, &id, &rows);

    if (rc == 0 && jobq__mysql_next_row(rows)) {
        r->now_ms = jobq__mysql_number(rows, 0);
        r->reserved = jobq__mysql_number(rows, 1);
        r->control_version = jobq__mysql_number(rows, 2);
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

/* Handles a worker that has no record or whose jobs have been rescued. */
static int renew_slowly(mysql_store *store, renew_params *w)
{
    int64_t was_rescued = 0, rc;
    bool found = false;

    rc = jobq__mysql_begin(store);
    rc = rc ? rc : jobq__mysql_select_int(store, GET, w->args, &found, &was_rescued);
    if (rc < 0)
        return (int)rc;
    rc = jobq__mysql_run(store, found ? RENEW : ADD, w->args);
    w->was_rescued = found && was_rescued;
    return rc < 0 ? (int)rc : jobq__mysql_commit(store);
}

static int renew_record(mysql_store *store, void *payload)
{
    renew_params *w = payload;
    int64_t rc = jobq__mysql_run(store, RENEW_UNLESS_RESCUED, w->args);

    w->was_rescued = false;
    if (rc == 0)
        rc = renew_slowly(store, w);
    return rc < 0 ? (int)rc : read_reserved_count(store, w->r);
}

int jobq__mysql_renew(void *handle, jobq_renewal *r)
{
    renew_params w = {.r = r};
    int rc;

    fill_args(&w);
    rc = jobq__mysql_run_operation(handle, 0, renew_record, &w);
    if (rc == 0 && w.was_rescued)
        rc = jobq__error_lease_expired("mysql", r->worker);
    return rc;
}

static int delete_worker(mysql_store *store, void *payload)
{
    int64_t rc = jobq__mysql_run(store, DEREGISTER, payload);

    return rc < 0 ? (int)rc : 0;
}

int jobq__mysql_deregister(void *handle, jobq_slice worker)
{
    mysql_arg id = bytes_arg(worker);

    return jobq__mysql_run_operation(handle, 0, delete_worker, &id);
}

/* ---- listing --------------------------------------------------------------------------------- */

typedef struct {
    jobq_slice worker;
    jobq_batch *out;
} list_params;

static int read_reserved_jobs(mysql_statement *rows, jobq_batch *out)
{
    while (jobq__mysql_next_row(rows)) {
        jobq_record *r = jobq_batch_add(out);

        if (!r || !jobq__mysql_copy(rows, 0, out, &r->id) ||
            !jobq__mysql_copy(rows, 1, out, &r->queue))
            return jobq__error_nomem();
        r->fence = jobq__mysql_number(rows, 3);
        r->state = 2;
        r->cancel = (uint8_t)jobq__mysql_number(rows, 5);
        r->token.word[0] = (uint64_t)jobq__mysql_number(rows, 2);
        r->token.word[1] = (uint64_t)r->fence;
        r->token.word[2] = (uint64_t)jobq__mysql_number(rows, 4);
    }
    return 0;
}

static int query_reserved_jobs(mysql_store *store, void *payload)
{
    const list_params *l = payload;
    const mysql_arg id = bytes_arg(l->worker);
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, LIST_RESERVED, &id, &rows);

    rc = rc ? rc : read_reserved_jobs(rows, l->out);
    jobq__mysql_free_rows(rows);
    return rc;
}

int jobq__mysql_list_reserved(void *handle, jobq_slice worker, jobq_batch *out)
{
    list_params l = {worker, out};

    return jobq__mysql_run_operation(handle, 0, query_reserved_jobs, &l);
}

static int read_workers(mysql_statement *rows, jobq_batch *out)
{
    while (jobq__mysql_next_row(rows)) {
        jobq_worker_record *r = jobq_batch_add_worker(out);

        if (!r || !jobq__mysql_copy(rows, 0, out, &r->id) ||
            !jobq__mysql_copy(rows, 1, out, &r->host) ||
            !jobq__mysql_copy(rows, 2, out, &r->queues) ||
            !jobq__mysql_copy(rows, 3, out, &r->handlers))
            return jobq__error_nomem();
        r->pid = jobq__mysql_number(rows, 4);
        r->processes = jobq__mysql_number(rows, 5);
        r->started_at_ms = jobq__mysql_number(rows, 6);
        r->lease_expires_at_ms = jobq__mysql_number(rows, 7);
        r->lease_ms = jobq__mysql_number(rows, 8);
        r->running = jobq__mysql_number(rows, 9) / (int64_t)sizeof(jobq_lease_token);
        r->reserved = jobq__mysql_number(rows, 10);
    }
    return 0;
}

static int list_workers(mysql_store *store, void *payload)
{
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, WORKERS, NULL, &rows);

    rc = rc ? rc : read_workers(rows, payload);
    jobq__mysql_free_rows(rows);
    return rc;
}

int jobq__mysql_workers(void *handle, jobq_batch *out)
{
    return jobq__mysql_run_operation(handle, 0, list_workers, out);
}
