/* SPDX-License-Identifier: MIT
 *
 * Maintenance in bounded steps: promotes delayed jobs, rescues the jobs of expired workers, and
 * deletes jobs whose retention has ended. Locked rows are left for the next call. If nothing is
 * due, nothing is written.
 */
#include "driver/mysql/mysql.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/clock.h"
#include "util/error.h"

/* How long a worker's record is kept after its lease has expired. */
#define WORKER_RETENTION_MS "3600000"
enum { RETRY_DELAY_MS = 50 }; /* retry delay when all due rows are locked */
enum { REPAIR_INTERVAL_US = 5000000 };

#define DUE                                                        \
    "SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_due) " \
    "WHERE due>=0 AND due<=?1 ORDER BY due, seq LIMIT ?2 FOR UPDATE SKIP LOCKED"
#define PROMOTE \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET state_or_worker=0, due=NULL WHERE seq IN ({?})"
#define EXPIRED_DONE                                                               \
    "SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_due) "                 \
    "WHERE due>=" DUE_DONE " AND due<=?1+" DUE_DONE " ORDER BY due, seq LIMIT ?2 " \
    "FOR UPDATE SKIP LOCKED"
#define DROP "DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY) WHERE seq IN ({?})"
/* Expired dead jobs are found in jobqueue_expiry, and deleted only if they are still dead. */
#define EXPIRED_DEAD                                        \
    "SELECT seq FROM jobqueue_expiry WHERE keep_until<=?1 " \
    "ORDER BY keep_until, seq LIMIT ?2 FOR UPDATE SKIP LOCKED"
#define DROP_DEAD                                                            \
    "DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY) WHERE seq IN ({?}) " \
    "AND state_or_worker=4 AND keep_until<=" NOW_MS
#define DELETE_EXPIRY                                                    \
    "DELETE FROM jobqueue_expiry WHERE keep_until<=?1 AND seq IN ({?}) " \
    "ORDER BY keep_until, seq LIMIT ?2"
#define EXPIRED                                            \
    "SELECT w.worker FROM jobqueue_worker w "              \
    "WHERE w.worker>?2 AND " LEASE_EXPIRY_OF_W "<=" NOW_MS \
    " AND " HAS_JOBS("w.worker") " ORDER BY w.worker LIMIT 1"
#define LOCK_EXPIRED                                 \
    "SELECT w.running, w.id FROM jobqueue_worker w " \
    "WHERE w.worker=?2 AND " LEASE_EXPIRY_OF_W "<=" NOW_MS " FOR UPDATE SKIP LOCKED"
#define LOCK_RESERVED                                                                        \
    "SELECT seq, nonce, stalls, history FROM jobqueue_job FORCE INDEX (jobqueue_job_state) " \
    "WHERE state_or_worker=?1 ORDER BY seq LIMIT ?2 FOR UPDATE SKIP LOCKED"
#define LOSE                                     \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) " \
    "SET state_or_worker=1, rescued=1, nonce=0, " INCREMENT("stalls") " WHERE seq IN ({?})"
#define CRASH                                                                              \
    "UPDATE jobqueue_job SET state_or_worker=1, rescued=1, nonce=0, stalls=0, " INCREMENT( \
        "crashes") ", "                                                                    \
                   "history=IF(?2, ?3, history) WHERE seq=?1"
/* Jobs whose worker record was deleted by hand have no lease that could expire. */
#define WITHOUT_OWNER                                                           \
    "state_or_worker>=16 AND NOT EXISTS(SELECT 1 FROM jobqueue_worker w WHERE " \
    "w.worker=jobqueue_job.state_or_worker)"
#define OWNERLESS                                                    \
    "SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_state) " \
    "WHERE " WITHOUT_OWNER " LIMIT ?1"
#define LOSE_OWNERLESS LOSE " AND " WITHOUT_OWNER
#define MARK_RESCUED "UPDATE jobqueue_worker SET rescued=1 WHERE worker=?1"
/* Old records are locked first and checked for jobs in a second statement. A stalled exchange
 * either still holds its lock on the record, or has committed jobs that the second statement
 * sees. */
#define OLD "FROM jobqueue_worker WHERE lease_expires_at+" WORKER_RETENTION_MS "<?1 "
#define ANY_OLD "SELECT worker " OLD "LIMIT 1"
#define SWEEP_OLD "SELECT worker " OLD "LIMIT ?2 FOR UPDATE SKIP LOCKED"
#define SWEEP                                                \
    "DELETE FROM jobqueue_worker WHERE worker IN ({?}) AND " \
    "NOT " HAS_JOBS("jobqueue_worker.worker")

typedef struct {
    jobq_maintenance *m;
    mysql_arg *seqs; /* buffer for the rows of one step */
} maintain_params;

static size_t limit_of(const jobq_maintenance *m)
{
    return m->limit < MYSQL_MAX_BATCH ? m->limit : MYSQL_MAX_BATCH;
}

static size_t remaining_limit(const jobq_maintenance *m)
{
    return limit_of(m) - m->handled;
}

/* Applies `change` to the rows that `select` returns, up to the remaining limit. */
static int run_step(mysql_store *store, const maintain_params *work, const char *select,
                    const char *change)
{
    jobq_maintenance *m = work->m;
    const mysql_arg args[] = {number_arg(m->now_ms), number_arg((int64_t)remaining_limit(m))};
    mysql_statement *rows = NULL;
    size_t n = 0;
    int64_t rc = jobq__mysql_select(store, select, args, &rows);

    while (rc == 0 && n < remaining_limit(m) && jobq__mysql_next_row(rows))
        work->seqs[n++] = number_arg(jobq__mysql_number(rows, 0));
    jobq__mysql_free_rows(rows);
    if (rc == 0 && n)
        rc = jobq__mysql_run_list(store, change, NULL, (mysql_list){work->seqs, n},
                                  (mysql_list){NULL, 0});
    if (rc >= 0)
        m->handled += n;
    return rc < 0 ? (int)rc : 0;
}

static int run_step_in_transaction(mysql_store *store, const maintain_params *work,
                                   const char *select, const char *change)
{
    size_t before = work->m->handled;
    int rc = remaining_limit(work->m) > 0 ? jobq__mysql_begin(store) : 0;

    if (rc < 0 || !store->in_transaction)
        return rc;
    rc = run_step(store, work, select, change);
    rc = rc ? rc : jobq__mysql_commit(store);
    if (rc < 0)
        work->m->handled = before;
    return rc;
}

/* ---- expired workers ------------------------------------------------------------------------- */

typedef struct {
    int64_t key;
    jobq_lease_token *running;
    size_t running_count;
    jobq__buf lost; /* history entry for crashed jobs; empty = none */
    jobq_batch strings;
} expired_worker;

static int format_crash_history(const jobq_maintenance *m, mysql_statement *rows, jobq__buf *out)
{
    size_t n = jobq__mysql_length(rows, 1);

    if (!m->crash_entry_head.p)
        return 0;
    jobq__buf_add(out, m->crash_entry_head.p, m->crash_entry_head.n);
    jobq__buf_addc(out, (char)n);
    if (jobq__buf_reserve(out, n)) {
        jobq__mysql_read(rows, 1, out->p + out->n, n);
        out->n += n;
    }
    jobq__buf_add(out, m->crash_entry_tail.p, m->crash_entry_tail.n);
    return out->failed ? jobq__error_nomem() : 0;
}

/* Returns 1 if the worker was locked and is still expired, 0 if not, or an error. */
static int lock_worker(mysql_store *store, const jobq_maintenance *m, const mysql_arg *args,
                       expired_worker *w)
{
    mysql_statement *rows = NULL;
    jobq_slice running = {NULL, 0};
    int rc = jobq__mysql_select(store, LOCK_EXPIRED, args, &rows);

    if (rc == 0 && jobq__mysql_next_row(rows)) {
        rc = jobq__mysql_copy(rows, 0, &w->strings, &running) ? 1 : jobq__error_nomem();
        rc = rc > 0 && format_crash_history(m, rows, &w->lost) < 0 ? JOBQ_ENOMEM : rc;
        w->running = (jobq_lease_token *)running.p;
        w->running_count = running.n / sizeof(jobq_lease_token);
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static bool was_running(const expired_worker *w, int64_t seq, int64_t nonce)
{
    for (size_t i = 0; i < w->running_count; i++)
        if (w->running[i].word[0] == (uint64_t)seq && w->running[i].word[2] == (uint64_t)nonce)
            return true;
    return false;
}

typedef struct {
    int64_t seq;
    jobq_slice history;
} crash;

/* An expired worker's jobs, divided into stalls and crashes. */
typedef struct {
    mysql_arg *lost;
    size_t lost_count;
    crash *crashes;
    size_t crash_count;
} rescue_plan;

/* A job in the worker's running list counts as a crash. Any other job counts as a loss, which uses
 * up no attempt, until stalls_per_crash stalls add up to a crash. */
static int classify_jobs(mysql_statement *rows, const jobq_maintenance *m, expired_worker *w,
                         rescue_plan *v)
{
    while (jobq__mysql_next_row(rows)) {
        int64_t seq = jobq__mysql_number(rows, 0),
                stalls = saturating_increment(jobq__mysql_number(rows, 2));

        if (!was_running(w, seq, jobq__mysql_number(rows, 1)) &&
            (m->stalls_per_crash <= 0 || stalls < m->stalls_per_crash)) {
            v->lost[v->lost_count++] = number_arg(seq);
            continue;
        }
        v->crashes[v->crash_count].seq = seq;
        if (!jobq__mysql_copy(rows, 3, &w->strings, &v->crashes[v->crash_count++].history))
            return jobq__error_nomem();
    }
    return 0;
}

static int plan_rescue(mysql_store *store, const jobq_maintenance *m, expired_worker *w,
                       rescue_plan *v)
{
    const mysql_arg args[] = {number_arg(w->key), number_arg((int64_t)remaining_limit(m))};
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, LOCK_RESERVED, args, &rows);

    rc = rc ? rc : classify_jobs(rows, m, w, v);
    jobq__mysql_free_rows(rows);
    return rc;
}

static int record_crash(mysql_store *store, const expired_worker *w, const crash *c)
{
    jobq__buf history = {0};
    mysql_arg args[3];
    int64_t rc;

    if (w->lost.n &&
        !jobq__mysql_add_history(c->history, jobq__slice(w->lost.p, w->lost.n), &history)) {
        jobq__buf_free(&history);
        return jobq__error_nomem();
    }
    args[0] = number_arg(c->seq);
    args[1] = number_arg(history.n > 0);
    args[2] = bytes_arg(jobq__slice(history.n ? history.p : NULL, history.n));
    rc = jobq__mysql_run(store, CRASH, args);
    jobq__buf_free(&history);
    return rc < 0 ? (int)rc : 0;
}

static int apply_rescue(mysql_store *store, const expired_worker *w, const rescue_plan *v)
{
    const mysql_arg key = number_arg(w->key);
    int64_t rc = 0;

    if (v->lost_count)
        rc = jobq__mysql_run_list(store, LOSE, NULL, (mysql_list){v->lost, v->lost_count},
                                  (mysql_list){NULL, 0});
    for (size_t i = 0; i < v->crash_count && rc >= 0; i++)
        rc = record_crash(store, w, &v->crashes[i]);
    if (rc >= 0 && v->lost_count + v->crash_count)
        rc = jobq__mysql_run(store, MARK_RESCUED, &key);
    return rc < 0 ? (int)rc : 0;
}

static int rescue_jobs(mysql_store *store, const maintain_params *work, const mysql_arg *args,
                       expired_worker *w)
{
    rescue_plan v = {.lost = work->seqs};
    int rc = lock_worker(store, work->m, args, w);

    if (rc > 0) {
        v.crashes = jobq__alloc(remaining_limit(work->m) * sizeof(*v.crashes));
        rc = v.crashes ? plan_rescue(store, work->m, w, &v) : jobq__error_nomem();
        rc = rc ? rc : apply_rescue(store, w, &v);
        jobq__free(v.crashes);
    }
    rc = rc ? rc : jobq__mysql_commit(store);
    if (rc == 0)
        work->m->handled += v.lost_count + v.crash_count;
    return rc;
}

static int rescue_worker(mysql_store *store, const maintain_params *work, const mysql_arg *args)
{
    expired_worker w = {.key = args[1].number};
    int rc = jobq__mysql_begin(store);

    rc = rc ? rc : rescue_jobs(store, work, args, &w);
    jobq__buf_free(&w.lost);
    jobq__batch_free(&w.strings);
    return rc;
}

/* Deleted worker records do not count as handled jobs. */
static int delete_old_workers(mysql_store *store, const maintain_params *work)
{
    const mysql_arg now = number_arg(work->m->now_ms);
    const size_t before = work->m->handled;
    int64_t ignored;
    bool found = false;
    int rc = jobq__mysql_select_int(store, ANY_OLD, &now, &found, &ignored);

    if (rc == 0 && found)
        rc = run_step_in_transaction(store, work, SWEEP_OLD, SWEEP);
    work->m->handled = before;
    return rc;
}

static int rescue_expired_workers(mysql_store *store, const maintain_params *work)
{
    mysql_arg args[2] = {number_arg(store->started_at_ms), number_arg(0)};
    bool found = true;
    int rc = 0;

    while (rc == 0 && found && remaining_limit(work->m) > 0) {
        rc = jobq__mysql_select_int(store, EXPIRED, args, &found, &args[1].number);
        if (rc == 0 && found)
            rc = rescue_worker(store, work, args);
    }
    return rc ? rc : delete_old_workers(store, work);
}

/* ---- running the steps ----------------------------------------------------------------------- */

static int read_due(mysql_store *store, jobq_maintenance *m)
{
    mysql_state state = {0};
    /* An empty worker id excludes no worker from the lease expiry times. */
    int rc = jobq__mysql_read_state(store, jobq__slice("", 0), NULL, 0, &state);

    if (rc < 0)
        return rc;
    m->now_ms = state.now_ms;
    m->next_due_ms = state.next_due;
    if (m->allow_rescue && state.next_lease_expiry &&
        (!m->next_due_ms || state.next_lease_expiry < m->next_due_ms))
        m->next_due_ms = state.next_lease_expiry;
    return 0;
}

/* Deletes expired dead jobs together with their rows in jobqueue_expiry. */
static int delete_expired_dead(mysql_store *store, const maintain_params *work)
{
    mysql_arg args[] = {number_arg(work->m->now_ms), number_arg(0)};
    const size_t before = work->m->handled;
    int64_t rc = remaining_limit(work->m) > 0 ? jobq__mysql_begin(store) : 0;
    size_t n;

    if (rc < 0 || !store->in_transaction)
        return (int)rc;
    rc = run_step(store, work, EXPIRED_DEAD, DROP_DEAD);
    n = work->m->handled - before;
    args[1].number = (int64_t)n;
    if (rc == 0 && n)
        rc = jobq__mysql_run_list(store, DELETE_EXPIRY, args, (mysql_list){work->seqs, n},
                                  (mysql_list){NULL, 0});
    rc = rc < 0 ? rc : jobq__mysql_commit(store);
    if (rc < 0)
        work->m->handled = before;
    return (int)rc;
}

static int run_steps(mysql_store *store, const maintain_params *work)
{
    jobq_maintenance *m = work->m;
    int rc = run_step_in_transaction(store, work, DUE, PROMOTE);

    if (rc == 0 && m->allow_rescue)
        rc = rescue_expired_workers(store, work);
    if (rc == 0)
        rc = run_step_in_transaction(store, work, EXPIRED_DONE, DROP);
    if (rc == 0)
        rc = delete_expired_dead(store, work);
    m->more = remaining_limit(m) == 0;
    rc = rc ? rc : read_due(store, m);
    if (rc == 0 && m->handled == 0 && m->next_due_ms && m->next_due_ms <= m->now_ms)
        m->next_due_ms = m->now_ms + RETRY_DELAY_MS;
    return rc;
}

static int maintain(mysql_store *store, void *payload)
{
    maintain_params work = {.m = payload};
    int rc = read_due(store, work.m);

    work.m->more = false;
    if (rc < 0 || work.m->next_due_ms == 0 || work.m->next_due_ms > work.m->now_ms)
        return rc;
    work.seqs = jobq__alloc(MYSQL_MAX_BATCH * sizeof(*work.seqs));
    rc = work.seqs ? run_steps(store, &work) : jobq__error_nomem();
    jobq__free(work.seqs);
    return rc;
}

/* ---- periodic repair ------------------------------------------------------------------------- */

static int rescue_ownerless(mysql_store *store, void *payload)
{
    enum { MAX_JOBS = 100 };
    jobq_maintenance *m = payload;
    const mysql_arg limit = number_arg(MAX_JOBS);
    mysql_statement *rows = NULL;
    mysql_arg seqs[MAX_JOBS];
    size_t n = 0;
    int64_t rc = jobq__mysql_select(store, OWNERLESS, &limit, &rows);

    while (rc == 0 && n < MAX_JOBS && jobq__mysql_next_row(rows))
        seqs[n++] = number_arg(jobq__mysql_number(rows, 0));
    jobq__mysql_free_rows(rows);
    if (rc == 0 && n)
        rc = jobq__mysql_run_list(store, LOSE_OWNERLESS, NULL, (mysql_list){seqs, n},
                                  (mysql_list){NULL, 0});
    if (rc >= 0)
        m->handled += n;
    return rc < 0 ? (int)rc : 0;
}

/* Repairs orphaned jobs, which have no due time to trigger maintenance. Errors are ignored because
 * the repair is repeated. */
static void repair_orphans(mysql_store *store, jobq_maintenance *m)
{
    if (jobq__clock_mono_us() - store->repaired_us <= REPAIR_INTERVAL_US)
        return;
    jobq__mysql_repair_successors(store);
    if (m->allow_rescue)
        jobq__mysql_run_operation(store, 0, rescue_ownerless, m);
    jobq__error_clear();
    store->repaired_us = jobq__clock_mono_us();
}

int jobq__mysql_maintain(void *handle, jobq_maintenance *m)
{
    mysql_store *store = handle;
    int rc;

    m->handled = 0;
    rc = jobq__mysql_run_operation(store, 0, maintain, m);
    if (rc == 0)
        repair_orphans(store, m);
    return rc;
}
