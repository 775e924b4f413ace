/* SPDX-License-Identifier: MIT
 *
 * Pausing queues, restarting workers, cancelling jobs and clearing queues. Changes that concern
 * workers increment the control version, which each worker compares with the last one it saw. To
 * avoid deadlocks, a transaction always locks that row last.
 */
#include "driver/mysql/mysql.h"
#include "util/buf.h"
#include "util/error.h"

#define SHOW                                                                                 \
    "SELECT " NOW_MS ", IFNULL(c.control, 0), IFNULL(c.generation, 0), p.queue, p.until_at " \
    "FROM (SELECT 1 AS one) o LEFT JOIN jobqueue_control c ON c.id=1 "                       \
    "LEFT JOIN jobqueue_pause p ON p.until_at=0 OR p.until_at>" NOW_MS " ORDER BY p.queue"
enum { NOW, CONTROL, GENERATION, QUEUE, UNTIL };
#define PAUSE                                                                             \
    "INSERT INTO jobqueue_pause(queue, until_at) VALUES(?1, IF(?2>0, " NOW_MS "+?2, 0)) " \
    "ON DUPLICATE KEY UPDATE until_at=IF(?2>0, " NOW_MS "+?2, 0)"
#define RESUME "DELETE FROM jobqueue_pause WHERE queue=?1"
#define INCREMENT_CONTROL(more)                                                     \
    "INSERT INTO jobqueue_control(id, control, generation) VALUES(1, 1, " more ") " \
    "ON DUPLICATE KEY UPDATE control=control+1, generation=generation+" more
#define CHANGED INCREMENT_CONTROL("0")
#define RESTART INCREMENT_CONTROL("1")
#define FIND                                                                                   \
    "SELECT seq, state_or_worker, history, IF(has_successor, queue, NULL), IF(has_successor, " \
    "unique_key, NULL) FROM jobqueue_job WHERE id=?1 AND (state_or_worker<=2 OR "              \
    "state_or_worker=5 OR state_or_worker>=16) FOR UPDATE"
#define BURY \
    "UPDATE jobqueue_job SET " SET_DEAD("?2", "?5") ", history=IF(?3, ?4, history) WHERE seq=?1"
#define REQUEST_CANCEL "UPDATE jobqueue_job SET cancel=GREATEST(cancel, ?2) WHERE seq=?1"
/* Locked rows are skipped, because another transaction is reserving or changing them. */
#define WAITING(state)                                                                           \
    "SELECT seq, IF(has_successor, unique_key, NULL) "                                           \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_state) "                                        \
    "WHERE state_or_worker=" state " AND queue=?1 ORDER BY ranking, available_at, seq LIMIT ?2 " \
    "FOR UPDATE SKIP LOCKED"
#define DROP "DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY) WHERE seq IN ({?})"

/* ---- pauses and the generation --------------------------------------------------------------- */

static int read_pause(const mysql_statement *rows, jobq_batch *out, jobq_pause ***link)
{
    jobq_pause *pause = jobq_batch_alloc(out, sizeof(*pause));

    if (!pause)
        return jobq__error_nomem();
    if (jobq__mysql_length(rows, QUEUE) > 0 && !jobq__mysql_copy(rows, QUEUE, out, &pause->queue))
        return jobq__error_nomem();
    pause->until_ms = jobq__mysql_number(rows, UNTIL);
    **link = pause;
    *link = &pause->next;
    return 0;
}

static int read_control(mysql_store *store, jobq_control *c)
{
    mysql_statement *rows = NULL;
    jobq_pause *first = NULL, **link = &first;
    int rc = jobq__mysql_select(store, SHOW, NULL, &rows);

    while (rc == 0 && jobq__mysql_next_row(rows)) {
        c->now_ms = jobq__mysql_number(rows, NOW);
        c->control_version = jobq__mysql_number(rows, CONTROL);
        c->generation = jobq__mysql_number(rows, GENERATION);
        if (!jobq__mysql_is_null(rows, QUEUE))
            rc = read_pause(rows, c->out, &link);
    }
    jobq__mysql_free_rows(rows);
    if (rc == 0)
        c->pauses = first;
    return rc;
}

static int run_control(mysql_store *store, void *payload)
{
    jobq_control *c = payload;
    /* An empty name stands for all queues. */
    const mysql_arg args[] = {bytes_arg(c->queue.p ? c->queue : jobq__slice("", 0)),
                              number_arg(c->ttl_ms)};
    int64_t rc = 0;

    if (c->action == JOBQ_CONTROL_PAUSE)
        rc = jobq__mysql_run(store, PAUSE, args);
    else if (c->action == JOBQ_CONTROL_RESUME)
        rc = jobq__mysql_run(store, RESUME, args);
    if (rc >= 0 && c->action != JOBQ_CONTROL_READ)
        rc = jobq__mysql_run(store, c->action == JOBQ_CONTROL_RESTART ? RESTART : CHANGED, NULL);
    return rc < 0 ? (int)rc : read_control(store, c);
}

int jobq__mysql_control(void *handle, jobq_control *c)
{
    int flags = c->action == JOBQ_CONTROL_READ ? 0 : MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN;

    return jobq__mysql_run_operation(handle, flags, run_control, c);
}

/* ---- cancel ---------------------------------------------------------------------------------- */

typedef struct {
    int64_t seq, state;
    jobq__buf history;
    jobq_batch strings;
    jobq_slice queue, key; /* set only if a successor waits for the unique key */
} waiting_job;

static int bury(mysql_store *store, const jobq_cancel_params *c, const waiting_job *job)
{
    const mysql_arg args[] = {
        number_arg(job->seq), number_arg(c->reason), number_arg(c->history.p != NULL),
        bytes_arg(jobq__slice(job->history.n ? job->history.p : NULL, job->history.n)),
        number_arg(c->keep_ms)};
    int64_t ignored = 0, rc = jobq__mysql_run(store, BURY, args);

    if (rc >= 0 && c->keep_ms > 0)
        rc = jobq__mysql_add_expiry(store, job->seq);
    if (rc >= 0 && job->key.p)
        rc = jobq__mysql_pass_key(store, job->queue, job->key, &ignored);
    return rc < 0 ? (int)rc : jobq__mysql_push_failure_hook(store, c->failure_hook);
}

static int request_cancel(mysql_store *store, const jobq_cancel_params *c, int64_t seq)
{
    const mysql_arg args[] = {number_arg(seq),
                              number_arg(c->hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT)};
    int64_t rc = jobq__mysql_run(store, REQUEST_CANCEL, args);

    if (rc >= 0)
        rc = jobq__mysql_run(store, CHANGED, NULL);
    return rc < 0 ? (int)rc : 0;
}

/* Locks an unfinished job. Returns 1, 0 if there is none, or an error. */
static int lock_unfinished_job(mysql_store *store, const jobq_cancel_params *c, waiting_job *job)
{
    const mysql_arg id = bytes_arg(c->id);
    mysql_statement *rows = NULL;
    jobq_slice history = {NULL, 0};
    int rc = jobq__mysql_select(store, FIND, &id, &rows);

    if (rc == 0 && jobq__mysql_next_row(rows)) {
        rc = 1;
        job->seq = jobq__mysql_number(rows, 0);
        job->state = jobq__mysql_number(rows, 1);
        if (!jobq__mysql_copy(rows, 2, &job->strings, &history) ||
            !jobq__mysql_copy(rows, 3, &job->strings, &job->queue) ||
            !jobq__mysql_copy(rows, 4, &job->strings, &job->key) ||
            (c->history.p && !jobq__mysql_add_history(history, c->history, &job->history)))
            rc = jobq__error_nomem();
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static int cancel(mysql_store *store, void *payload)
{
    jobq_cancel_params *c = payload;
    waiting_job job = {0};
    int rc = lock_unfinished_job(store, c, &job);

    c->result = rc > 0 ? 0 : JOBQ_ENOTFOUND;
    if (rc > 0 && job.state >= MIN_WORKER_KEY) {
        c->result = JOBQ_EEXISTS;
        rc = request_cancel(store, c, job.seq);
    } else if (rc > 0) {
        rc = bury(store, c, &job);
    }
    jobq__buf_free(&job.history);
    jobq__batch_free(&job.strings);
    return rc;
}

int jobq__mysql_cancel(void *handle, jobq_cancel_params *c)
{
    return jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, cancel, c);
}

/* ---- clear ----------------------------------------------------------------------------------- */

typedef struct {
    jobq_clear_params *c;
    size_t limit, count;
    mysql_arg seqs[MYSQL_MAX_BATCH];
    jobq_batch strings;
    jobq_slice *keys; /* unique keys that have a successor */
    size_t key_count;
} clear_params;

static int lock_waiting_jobs(mysql_store *store, clear_params *work, const char *sql)
{
    const mysql_arg args[] = {bytes_arg(work->c->queue),
                              number_arg((int64_t)(work->limit - work->count))};
    mysql_statement *rows = NULL;
    int rc = work->count < work->limit ? jobq__mysql_select(store, sql, args, &rows) : 0;

    while (rc == 0 && work->count < work->limit && jobq__mysql_next_row(rows)) {
        work->seqs[work->count++] = number_arg(jobq__mysql_number(rows, 0));
        if (!jobq__mysql_is_null(rows, 1) &&
            !jobq__mysql_copy(rows, 1, &work->strings, &work->keys[work->key_count++]))
            rc = jobq__error_nomem();
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static int delete_jobs(mysql_store *store, clear_params *work)
{
    int64_t ignored = 0, rc = 0;

    if (work->count)
        rc = jobq__mysql_run_list(store, DROP, NULL, (mysql_list){work->seqs, work->count},
                                  (mysql_list){NULL, 0});
    for (size_t i = 0; i < work->key_count && rc >= 0; i++)
        rc = jobq__mysql_pass_key(store, work->c->queue, work->keys[i], &ignored);
    return rc < 0 ? (int)rc : 0;
}

static int clear(mysql_store *store, void *payload)
{
    static const char *const queries[] = {WAITING("0"), WAITING("1"), WAITING("2"), WAITING("5")};
    clear_params *work = payload;
    int rc;

    work->count = work->key_count = 0;
    jobq__batch_reset(&work->strings);
    work->keys = jobq_batch_alloc(&work->strings, MYSQL_MAX_BATCH * sizeof(*work->keys));
    rc = work->keys ? 0 : jobq__error_nomem();
    for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]) && rc == 0; i++)
        rc = lock_waiting_jobs(store, work, queries[i]);
    return rc ? rc : delete_jobs(store, work);
}

int jobq__mysql_clear(void *handle, jobq_clear_params *c)
{
    clear_params work = {.c = c, .limit = c->limit < MYSQL_MAX_BATCH ? c->limit : MYSQL_MAX_BATCH};
    int rc =
        jobq__mysql_run_operation(handle, MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, clear, &work);

    if (rc == 0) {
        c->cleared = work.count;
        c->more = work.count == work.limit;
    }
    jobq__batch_free(&work.strings);
    return rc;
}
