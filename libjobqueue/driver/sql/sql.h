/* SPDX-License-Identifier: MIT
 *
 * Code shared by the SQLite, PostgreSQL and MySQL drivers. The drivers have different schemas and
 * therefore different SQL, but their administrative queries return the same columns. A driver runs
 * its own query, wraps the result in a jobq__sql_rows, and passes it to one of the readers below.
 * Pushing, reserving and acknowledging jobs stay in each driver.
 *
 * Each reader lists the columns that it expects, in order. NULL is read as 0 or as an absent slice.
 * Times are milliseconds since 1970 on the store's clock. Unless stated otherwise, a function
 * returns 0, or sets the last error and returns its code. The driver frees the result.
 *
 * A column is named after the struct field that it fills, and is documented there: for a job, see
 * jobq_record in driver/interface.h. Results are allocated in a jobq_batch, the caller's output
 * buffer.
 */
#ifndef JOBQ_DRIVER_SQL_H
#define JOBQ_DRIVER_SQL_H

#include "driver/common.h"
#include "util/hash.h"

/* ---- ranks ----------------------------------------------------------------------------------- */

/* Jobs are delivered in ascending order of rank. Each priority has two ranks: the top priority 9
 * has 0 and 1, and priority 0 has 18 and 19. A job is pushed with the odd rank. If it has to wait
 * for a concurrency or rate limit, it gets the even rank when the limit "admits" it, so that it
 * does not wait a second time behind the ready jobs. */
enum { JOBQ__RANKS = 20 };

/* Returns the rank of a job that is not admitted. */
static inline int jobq__sql_rank(int priority)
{
    return 2 * (JOBQ__TOP_PRIORITY - priority) + 1;
}

static inline uint8_t jobq__sql_priority(int64_t rank)
{
    return (uint8_t)(JOBQ__TOP_PRIORITY - rank / 2);
}

/* ---- lease tokens ---------------------------------------------------------------------------- */

/* A lease token identifies one reservation of a job. These are the indexes of its three words. */
enum {
    JOBQ__TOKEN_SEQ, /* the job's primary key */
    /* Whether the job's end may have to be written to the journal, the log of job events from which
     * limits, batches and chains are updated. Only the MySQL driver sets this, to choose a
     * statement before it has read the job. */
    JOBQ__TOKEN_USES_JOURNAL,
    JOBQ__TOKEN_NONCE /* a random number chosen for each reservation */
};

static inline jobq_lease_token jobq__sql_token(int64_t seq, int64_t nonce, bool uses_journal)
{
    return (jobq_lease_token){{(uint64_t)seq, uses_journal, (uint64_t)nonce}};
}

static inline int64_t jobq__sql_token_seq(jobq_lease_token token)
{
    return (int64_t)token.word[JOBQ__TOKEN_SEQ];
}

static inline int64_t jobq__sql_token_nonce(jobq_lease_token token)
{
    return (int64_t)token.word[JOBQ__TOKEN_NONCE];
}

static inline bool jobq__sql_token_uses_journal(jobq_lease_token token)
{
    return token.word[JOBQ__TOKEN_USES_JOURNAL];
}

/* ---- query results --------------------------------------------------------------------------- */

/* A query result, positioned before its first row. A driver can make this the first member of a
 * larger struct. Columns are numbered from 0. */
typedef struct jobq__sql_rows jobq__sql_rows;
struct jobq__sql_rows {
    /* Advances to the next row. Returns 1, 0 after the last row, or an error. */
    int (*next)(jobq__sql_rows *rows);
    int64_t (*integer)(const jobq__sql_rows *rows, int column); /* also reads booleans */
    /* Copies a string or blob into the batch. Returns false if out of memory. */
    bool (*copy)(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_slice *to);
    /* Sets job->history from a job's `history` column, whose format is up to the driver. */
    int (*history)(const jobq__sql_rows *rows, int column, jobq_batch *out, jobq_record *job);
};

/* ---- reading jobs (jobs.c) ------------------------------------------------------------------- */

/* Reads a job's counters from the current row, starting at `first_column`. Columns:
 *
 *     deliveries, failures, crashes, releases
 *     stalls                      deliveries whose lease expired before the job started
 *     snoozes                     postponements by workers that had no handler for the job
 *     snoozed_since, snoozed_for  how long it has waited for a handler
 *     fence                       a fencing token: like deliveries, but never reset
 *     enqueued_at, deadline_base  relative deadlines count from the latter
 *     suspensions                 runs that ended to wait, for example for child jobs */
enum { JOBQ__SQL_COUNTER_COLUMNS = 12 };
void jobq__sql_read_counters(const jobq__sql_rows *rows, int first_column, jobq_record *job);

/* Reads the result of a lookup by id. Returns JOBQ_ENOTFOUND if it has no row. Columns:
 *
 *     queue, state (JOBQ_READY, ...), rank, available_at, id, name, version, unique_key
 *     the columns of jobq__sql_read_counters
 *     died_at, reason    when and why the job became dead
 *     rescued            it was taken back from a worker whose lease had expired
 *     reserved_by, reserved_until
 *     cancel             a pending request to cancel it
 *     header, body       its encoded options and its payload
 *     error, history, result, keep_until
 *     group, admission   whose limits it shares, such as a customer's, and how it counts in them
 *     journaled          its end must be logged, for example for its batch
 *     tracked, dedup_ms  the push options track and idempotent_for
 *     unique_role        whether it owns its unique key or waits for it
 *     goes_first         it waits for a limit, ahead of the rest of its group
 *     has_attachments    named values, such as intermediate results, are stored with it
 *     awaited            the name of such a value for which it waits
 *     seq                its primary key
 *     omitted_bytes      the size of a large body that the query has left out */
int jobq__sql_read_job(jobq__sql_rows *rows, jobq_slice id, jobq_batch *out);

/* ---- listing jobs (jobs.c) ------------------------------------------------------------------- */

/* Listings are paged by this key, in ascending order. `rank` encodes the job's priority, and `seq`
 * is its primary key. Unused parts are 0. */
typedef struct {
    int64_t rank, time, seq;
    /* Only for jobs that wait for a limit: the name of the line in which they wait, such as a
     * customer's. They are sorted by this first. */
    jobq_slice lane;
} jobq__sql_sort_key;

/* Resets the output of a listing and decodes its cursor. The driver then selects up to
 * list->limit + 1 jobs whose key is greater than *after_out; the extra job reveals a next page. For
 * the first page, the parts of *after_out are lower than any real value. A query that sorts in
 * descending order can negate them without overflow. */
int jobq__sql_begin_page(jobq_list_params *list, jobq__sql_sort_key *after_out);
/* Reads the jobs that the driver has selected, and sets the cursor for the next page. Columns:
 * those of jobq__sql_read_job, then the sort key's rank, time and seq. */
int jobq__sql_read_page(jobq__sql_rows *rows, jobq_list_params *list);

/* Reads a worker's reservations. Columns: id, queue, seq, nonce, uses_journal, cancel. */
int jobq__sql_read_reserved_jobs(jobq__sql_rows *rows, jobq_batch *out);

/* Reads the result of a peek, which looks at waiting jobs without reserving them. The rows for one
 * of peek->ranges are adjacent. Columns: the range's index, id, name, header, lane, admission,
 * was_attempted, enqueued_at, goes_first, rank, available_at, seq, body. */
int jobq__sql_read_peeked_jobs(jobq__sql_rows *rows, jobq_peek *peek);

/* ---- the journal and attachments (jobs.c) ---------------------------------------------------- */

/* Reads the current row as an entry of the journal, such as "job 7 is done". jobq_journal_entry
 * says which columns apply to each kind of entry.
 *
 * Columns: seq, kind, group_name, old_admission, new_admission, event, reason, job_count, mark, id,
 * header, data. */
int jobq__sql_read_entry(const jobq__sql_rows *row, jobq_batch *out, jobq_journal_entry *entry);

/* Reads the named values that are stored with a job into params->items. The caller has already
 * advanced to the first row. Columns: key, value. */
int jobq__sql_read_attachments(jobq__sql_rows *rows, jobq_attachments *params);

/* ---- the output buffer (jobs.c) -------------------------------------------------------------- */

/* For a reader that has collected an unknown number of rows in a growing array. Returns a copy of
 * `array` in the batch, or NULL if it is empty, and frees the original. Sets *rc if out of memory,
 * and copies nothing if *rc is already an error. */
void *jobq__sql_move_to_batch(jobq__buf *array, jobq_batch *out, int *rc);

/* A saved position in a batch. If a transaction fails after it has reserved jobs, the driver
 * truncates the batch to this position to drop them. The batch may be NULL. */
typedef struct {
    jobq_record *last;
    size_t count;
} jobq__sql_batch_end;
jobq__sql_batch_end jobq__sql_end_of_batch(const jobq_batch *batch);
void jobq__sql_truncate_batch(jobq_batch *batch, jobq__sql_batch_end end);

/* ---- restoring jobs, as for `jobqueue copy` (jobs.c) ----------------------------------------- */

/* Converts a job to the parameters of the INSERT that restores it with its complete state.
 *
 * Parameters: id, name, unique_key, group_name, header, body,
 * awaited, error, result, the columns of jobq__sql_read_counters, state, rank, version,
 * available_at, died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked,
 * dedup_ms, unique_role, goes_first, has_attachments. Integers are never NULL. */
enum { JOBQ__SQL_JOB_VALUES = 37, JOBQ__SQL_ENTRY_VALUES = 11 };
void jobq__sql_job_values(const jobq_record *job, jobq_param out[JOBQ__SQL_JOB_VALUES]);
/* Does the same for a journal entry. Parameters: group_name, id, header, data, kind,
 * old_admission, new_admission, event, reason, job_count, mark. */
void jobq__sql_entry_values(const jobq_journal_entry *e, jobq_param out[JOBQ__SQL_ENTRY_VALUES]);

/* ---- reading the state of queues and workers (stats.c) --------------------------------------- */

/* Reads the list of queues. Column: name. */
int jobq__sql_read_queue_names(jobq__sql_rows *rows, jobq_batch *out);

/* Reads a queue's numbers of jobs by state, from one row. Columns: now, ready, delayed, reserved,
 * dead, oldest_ready_at, capacity, blocked (waiting for a limit), cancelled, retrying. */
int jobq__sql_read_counts(jobq__sql_rows *rows, jobq_counts *counts_out);

/* A queue's unfinished jobs can be counted in pages, so that no query takes long. This reads one
 * page. Columns: the count, and the last job's lane, rank, time and seq. An empty page needs no
 * row. */
int jobq__sql_read_backlog_page(jobq__sql_rows *rows, jobq_backlog_page *page);

/* Reads which of the queues that an idle worker is watching have work. Columns: queue, the
 * milliseconds until the work is due, and the milliseconds for which another process has locked
 * it. */
int jobq__sql_read_work(jobq__sql_rows *rows, jobq_watch *watch);

/* Reads the list of workers. Columns: id, host, queues, handlers, label, status, schedules, pid,
 * processes, started_at, lease_expires_at, lease, running_count, reserved_count. */
int jobq__sql_read_workers(jobq__sql_rows *rows, jobq_batch *out);

/* Reads what operators have asked of the workers. There is one row per active pause, or one row
 * with a NULL queue if there is none. Columns:
 *
 *     now
 *     control_version  counts pauses, restarts and cancel requests, so that workers notice them
 *     generation       counts only restarts
 *     queue, until     the paused queue ("" for all queues), and the end of the pause
 *     attribution      who has paused it and why */
int jobq__sql_read_control(jobq__sql_rows *rows, jobq_control *control);

/* Reads entries of the dashboard's activity log until their weights (sizes) add up to
 * range->weight. Columns: queue, label, time, weight, each element of `sums`, peak, data. */
int jobq__sql_read_activity(jobq__sql_rows *rows, jobq_activity_range *range);

/* ---- parameters ------------------------------------------------------------------------------ */

static inline jobq_param jobq__sql_integer(int64_t value)
{
    return (jobq_param){.type = JOBQ_PARAM_INT, .integer = value};
}

/* An absent slice becomes NULL. */
static inline jobq_param jobq__sql_string(jobq_slice value)
{
    return (jobq_param){.type = value.p ? JOBQ_PARAM_TEXT : JOBQ_PARAM_NULL, .bytes = value};
}

static inline jobq_param jobq__sql_blob(jobq_slice value)
{
    return (jobq_param){.type = value.p ? JOBQ_PARAM_BYTES : JOBQ_PARAM_NULL, .bytes = value};
}

/* Initializers for a driver's jobq_tx_dialect, the queries that run in the application's own
 * transaction. Each driver defines these SQL_TX_* macros with its own SQL. */
/* clang-format off */
#define JOBQ__SQL_TX_QUERIES \
    .database_get = SQL_TX_DATABASE_GET, \
    .capacity_get = SQL_TX_CAPACITY_GET, \
    .size_get = SQL_TX_SIZE_GET, \
    .key_get = SQL_TX_KEY_GET, \
    .keys_add = SQL_TX_KEYS_ADD, \
    .keys_add_row = SQL_TX_KEYS_ADD_ROW, \
    .key_swap = SQL_TX_KEY_SWAP, \
    .message_add = SQL_TX_MESSAGE_ADD, \
    .job_queue_get = SQL_TX_JOB_QUEUE_GET
/* clang-format on */

/* ---- settlements and waits ------------------------------------------------------------------- */

static inline bool jobq__sql_same_counters(const jobq_counters *a, const jobq_counters *b)
{
    return a->failures == b->failures && a->crashes == b->crashes && a->releases == b->releases &&
           a->stalls == b->stalls && a->snoozes == b->snoozes &&
           a->snoozed_since_ms == b->snoozed_since_ms && a->snoozed_for_ms == b->snoozed_for_ms &&
           a->suspensions == b->suspensions;
}

/* Whether a settlement, the outcome that a worker reports, has an error, history or result. */
static inline bool jobq__sql_has_details(const jobq_settlement *settlement)
{
    return settlement->error.p || settlement->history.p || settlement->stored_result.p;
}

/* Hashes a list of queue names. A driver uses this to recognize that a worker is about to wait on
 * the same queues that its last fetch found empty. That comparison needs include_internal = false,
 * because every wait lists the internal queues for `failed` callbacks, but only some fetches do. */
static inline int64_t jobq__sql_hash_queues(const jobq_slice *queues, size_t n,
                                            bool include_internal)
{
    uint64_t hash = JOBQ__HASH64_START;

    for (size_t i = 0; i < n; i++) {
        if (!include_internal && jobq__queue_is_internal(queues[i]))
            continue;
        hash = jobq__hash64(hash, queues[i].p, queues[i].n);
        hash = jobq__hash64(hash, "\xff", 1); /* no name has this byte */
    }
    return (int64_t)hash;
}

#endif
