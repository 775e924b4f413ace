/* SPDX-License-Identifier: MIT
 *
 * Queue counts and names, and retrying or deleting dead jobs.
 */
#include "driver/mysql/mysql.h"
#include "util/error.h"

#define JOBS "(SELECT COUNT(*) FROM jobqueue_job " BY_STATE "WHERE queue=?2 AND "
#define READY JOBS "state_or_worker IN (0, 1))"
#define DUE JOBS "state_or_worker=2 AND available_at<=" NOW_MS ")"
#define DELAYED JOBS "(state_or_worker=5 OR (state_or_worker=2 AND available_at>" NOW_MS ")))"
#define ASSIGNED JOBS "state_or_worker>=16)"
#define DEAD JOBS "state_or_worker=4)"
#define FROM_WORKER_JOBS                                            \
    "FROM jobqueue_worker w STRAIGHT_JOIN jobqueue_job j " BY_STATE \
    "ON j.state_or_worker=w.worker AND j.queue=?2 "
#define RESERVED "(SELECT COUNT(*) " FROM_WORKER_JOBS "WHERE " LEASE_EXPIRY_OF_W ">" NOW_MS ")"
#define CAPACITY "(SELECT capacity FROM jobqueue_capacity WHERE queue=?2)"
#define COUNTS                                                                              \
    "SELECT " NOW_MS ", " READY ", " DUE ", " DELAYED ", " RESERVED ", " ASSIGNED ", " DEAD \
    ", " CAPACITY
/* The index is sorted by ranking first, so the oldest job is the first of one of the ten
 * rankings. */
#define FIRST_OF(state, ranking, more)                                                          \
    "SELECT MIN(available_at) AS at FROM jobqueue_job " BY_STATE "WHERE state_or_worker=" state \
    " AND queue=?2 AND ranking=" ranking more " UNION ALL "
#define FIRST_IN(state, more)  \
    FIRST_OF(state, "0", more) \
    FIRST_OF(state, "1", more) \
    FIRST_OF(state, "2", more) \
    FIRST_OF(state, "3", more) \
    FIRST_OF(state, "4", more) \
    FIRST_OF(state, "5", more) \
    FIRST_OF(state, "6", more) \
    FIRST_OF(state, "7", more) \
    FIRST_OF(state, "8", more) \
    FIRST_OF(state, "9", more)
#define IF_DUE " AND available_at<=" NOW_MS
#define FIRST_EXPIRED \
    "SELECT MIN(j.available_at) " FROM_WORKER_JOBS "WHERE " LEASE_EXPIRY_OF_W "<=" NOW_MS
#define OLDEST                                                                        \
    "SELECT MIN(at) FROM (" FIRST_IN("0", "") FIRST_IN("1", "") FIRST_IN("2", IF_DUE) \
        FIRST_EXPIRED ") o"
/* The first queue after ?1 that has jobs, recent metrics or a capacity. SELECT DISTINCT would read
 * every job unless the table statistics happen to be current. */
#define NEXT_QUEUE                                                                                \
    "(SELECT queue FROM jobqueue_job FORCE INDEX (jobqueue_job_queue) "                           \
    "WHERE queue>?1 ORDER BY queue LIMIT 1) UNION ALL "                                           \
    "(SELECT queue FROM jobqueue_metric FORCE INDEX (PRIMARY) "                                   \
    "WHERE queue>?1 ORDER BY queue LIMIT 1) UNION ALL "                                           \
    "(SELECT queue FROM jobqueue_capacity WHERE queue>?1 AND capacity>0 ORDER BY queue LIMIT 1) " \
    "ORDER BY queue LIMIT 1"
/* The next ?2 queues. With stale statistics, this reads the index entries of all their jobs. */
#define NEXT_QUEUES                                                                                \
    "(SELECT DISTINCT queue FROM jobqueue_job FORCE INDEX (jobqueue_job_queue) "                   \
    "WHERE queue>?1 ORDER BY queue LIMIT ?2) UNION "                                               \
    "(SELECT DISTINCT queue FROM jobqueue_metric FORCE INDEX (PRIMARY) "                           \
    "WHERE queue>?1 ORDER BY queue LIMIT ?2) UNION "                                               \
    "(SELECT queue FROM jobqueue_capacity WHERE queue>?1 AND capacity>0 ORDER BY queue LIMIT ?2) " \
    "ORDER BY queue LIMIT ?2"
#define FIND_DEAD                                                \
    "SELECT seq, IFNULL(keep_until<=" NOW_MS ", 0), keep_until " \
    "FROM jobqueue_job WHERE id=?1 AND state_or_worker=4"
#define DELETE_EXPIRY "DELETE FROM jobqueue_expiry WHERE keep_until=?2 AND seq=?1"
#define KEY_IN_USE                                      \
    "SELECT 1 FROM jobqueue_job d JOIN jobqueue_job h " \
    "ON h.queue=d.queue AND h.unique_key=d.unique_key AND h.key_state=1 WHERE d.seq=?1"
#define RETRY                                                                                      \
    "UPDATE jobqueue_job SET state_or_worker=0, due=NULL, key_state=IF(unique_key IS NULL, NULL, " \
    "1), reason=0, died_at=0, rescued=0, cancel=0, deliveries=0, failures=0, crashes=0, "          \
    "releases=0, stalls=0, exceptions=0, snoozes=0, snoozed_since=0, deadline_base=" NOW_MS ", "      \
    "available_at=deadline_base, keep_until=NULL WHERE seq=?1"
#define FORGET "DELETE FROM jobqueue_job WHERE seq=?1"

/* ---- counts ---------------------------------------------------------------------------------- */

typedef struct {
    mysql_arg args[2]; /* start of the server, queue */
    jobq_counts counts;
} count_params;

static int read_counts(mysql_store *store, count_params *c)
{
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, COUNTS, c->args, &rows);

    if (rc == 0 && jobq__mysql_next_row(rows)) {
        c->counts.now_ms = jobq__mysql_number(rows, 0);
        c->counts.delayed = jobq__mysql_number(rows, 3);
        c->counts.reserved = jobq__mysql_number(rows, 4);
        c->counts.ready = jobq__mysql_number(rows, 1) + jobq__mysql_number(rows, 2) +
                          jobq__mysql_number(rows, 5) - c->counts.reserved;
        c->counts.dead = jobq__mysql_number(rows, 6);
        c->counts.capacity = jobq__mysql_number(rows, 7);
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static int count(mysql_store *store, void *payload)
{
    count_params *c = payload;
    bool found = false;
    int rc = jobq__mysql_started_at(store, &c->args[0].number);

    rc = rc ? rc : read_counts(store, c);
    if (rc == 0 && c->counts.ready > 0)
        rc = jobq__mysql_select_int(store, OLDEST, c->args, &found, &c->counts.oldest_ready_at_ms);
    return rc;
}

int jobq__mysql_counts(void *handle, jobq_slice queue, jobq_counts *counts_out)
{
    count_params c = {.args = {number_arg(0), bytes_arg(queue)}};
    int rc = jobq__mysql_run_operation(handle, 0, count, &c);

    if (rc == 0)
        *counts_out = c.counts;
    return rc;
}

/* The first queues are fetched one at a time, so that a store with a few large queues never depends
 * on statistics. Further queues are fetched in pages to save round trips. */
enum { QUEUES_FETCHED_SINGLY = 32, QUEUES_PER_PAGE = 500 };

typedef struct {
    jobq_batch *out;
    jobq_slice previous;
} queue_scan;

/* Returns 1 if it added queues, 0 after the last queue, or an error. */
static int add_next_queues(mysql_store *store, void *payload)
{
    queue_scan *scan = payload;
    const mysql_arg args[] = {bytes_arg(scan->previous), number_arg(QUEUES_PER_PAGE)};
    const char *sql = scan->out->count < QUEUES_FETCHED_SINGLY ? NEXT_QUEUE : NEXT_QUEUES;
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, sql, args, &rows);

    while (rc >= 0 && jobq__mysql_next_row(rows)) {
        jobq_record *r = jobq_batch_add(scan->out);

        if (r && jobq__mysql_copy(rows, 0, scan->out, &r->queue)) {
            scan->previous = r->queue;
            rc = 1;
        } else {
            rc = jobq__error_nomem();
        }
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

int jobq__mysql_queues(void *handle, jobq_batch *out)
{
    queue_scan scan = {.out = out, .previous = jobq__slice("", 0)};
    int rc = 1;

    while (rc > 0)
        rc = jobq__mysql_run_operation(handle, 0, add_next_queues, &scan);
    return rc;
}

/* ---- retrying and deleting dead jobs --------------------------------------------------------- */

typedef struct {
    int64_t seq, keep_until;
} dead_job;

/* Sets *result_out to 0, JOBQ_ENOTFOUND, or JOBQ_ELIMIT for the retry of an expired job. */
static int find_dead(mysql_store *store, const jobq_update_dead_params *m, jobq_slice id,
                     dead_job *job, int *result_out)
{
    const mysql_arg arg = bytes_arg(id);
    mysql_statement *rows = NULL;
    int rc =
        jobq__mysql_select(store, m->dry_run ? FIND_DEAD : FIND_DEAD " FOR UPDATE", &arg, &rows);

    *result_out = JOBQ_ENOTFOUND;
    if (rc == 0 && jobq__mysql_next_row(rows)) {
        const bool expired = jobq__mysql_number(rows, 1) && m->action == JOBQ_UPDATE_DEAD_RETRY;

        job->seq = jobq__mysql_number(rows, 0);
        job->keep_until = jobq__mysql_number(rows, 2);
        *result_out = expired ? JOBQ_ELIMIT : 0;
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static int check_unique_key(mysql_store *store, const dead_job *job, int *result_out)
{
    const mysql_arg seq = number_arg(job->seq);
    bool conflict = false;
    int64_t ignored;
    int rc = jobq__mysql_select_int(store, KEY_IN_USE, &seq, &conflict, &ignored);

    if (conflict)
        *result_out = JOBQ_EEXISTS;
    return rc;
}

static int update_dead_job(mysql_store *store, const jobq_update_dead_params *m, jobq_slice id,
                           int *result_out)
{
    const bool retry = m->action == JOBQ_UPDATE_DEAD_RETRY;
    dead_job job = {0, 0};
    int rc = find_dead(store, m, id, &job, result_out);
    const mysql_arg args[] = {number_arg(job.seq), number_arg(job.keep_until)};
    int64_t changed;

    if (rc == 0 && *result_out == 0 && retry)
        rc = check_unique_key(store, &job, result_out);
    if (rc < 0 || *result_out != 0 || m->dry_run)
        return rc;
    changed = jobq__mysql_run(store, retry ? RETRY : FORGET, args);
    if (changed == JOBQ_EEXISTS) { /* a concurrent push took the unique key */
        *result_out = JOBQ_EEXISTS;
        jobq__error_clear();
        return 0;
    }
    if (changed >= 0 && job.keep_until)
        changed = jobq__mysql_run(store, DELETE_EXPIRY, args);
    return changed < 0 ? (int)changed : 0;
}

static int update_dead_jobs(mysql_store *store, void *payload)
{
    const jobq_update_dead_params *m = payload;
    int rc = 0;

    for (size_t i = 0; i < m->count && rc == 0; i++)
        rc = update_dead_job(store, m, m->ids[i], &m->results[i]);
    return rc;
}

int jobq__mysql_update_dead(void *handle, jobq_update_dead_params *m)
{
    return jobq__mysql_run_operation(
        handle, m->dry_run ? 0 : MYSQL_TRANSACTION | MYSQL_REPORT_UNKNOWN, update_dead_jobs, m);
}
