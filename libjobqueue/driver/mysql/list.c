/* SPDX-License-Identifier: MIT
 *
 * Finds and lists jobs without reserving them. Delayed jobs that are due and jobs with an expired
 * lease are reported as ready, even before maintenance has moved them.
 */
#include "driver/cursor.h"
#include "driver/mysql/mysql.h"
#include "util/error.h"

/* The columns that read_job_info() reads. ?1 is the server's start time. */
#define EFFECTIVE_STATE                                                                  \
    "CASE WHEN j.state_or_worker<>2 THEN j.state_or_worker WHEN j.available_at<=" NOW_MS \
    " THEN 0 ELSE 2 END"
#define KEPT_UNTIL \
    "CASE j.state_or_worker WHEN 3 THEN j.due-" DUE_DONE " WHEN 4 THEN j.keep_until END"
#define INFO_COLUMNS                                                                     \
    "j.seq, j.queue, j.id, j.name, j.unique_key, j.version, j.ranking, j.available_at, " \
    "j.died_at, j.reason, j.rescued, " EFFECTIVE_STATE ", "                              \
    "IFNULL(" LEASE_EXPIRY_OF_W ">" NOW_MS ", 0), " LEASE_EXPIRY_OF_W                    \
    ", w.id, j.cancel, " COUNTER_COLUMNS ", " KEPT_UNTIL
#define BLOBS ", j.header, j.body, j.error, j.history, j.result "
#define NO_BLOBS ", NULL, NULL, NULL, NULL, NULL "
#define JOINED "LEFT JOIN jobqueue_worker w ON w.worker=j.state_or_worker "
#define FIND                                                   \
    "SELECT " INFO_COLUMNS BLOBS "FROM jobqueue_job j " JOINED \
    "WHERE j.id=?2 AND (?3 IS NULL OR j.queue=?3)"
enum {
    SEQ,
    QUEUE,
    ID,
    NAME,
    UNIQUE,
    VERSION,
    RANKING,
    AVAILABLE_AT,
    DIED_AT,
    REASON,
    WAS_RESCUED,
    STATE,
    ALIVE,
    LEASE_EXPIRY,
    WORKER,
    CANCEL,
    COUNTERS,
    KEEP_UNTIL = 27,
    HEADER,
    BODY,
    ERROR,
    HISTORY,
    RESULT,
    SORT_KEY
};

/* One page. The subquery `keys` selects the sort key (p0, p1, p2) and seq (s) of the jobs in queue
 * ?2 after the cursor (?4, ?5, ?6). ?3 is the page size plus one. */
#define PAGE(blobs, keys)                                                                       \
    "SELECT " INFO_COLUMNS blobs ", l.p0, l.p1, l.p2 "                                          \
    "FROM (" keys ") l STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq=l.s " JOINED \
    "ORDER BY l.p0, l.p1, l.p2 LIMIT ?3"
#define AFTER_CURSOR                                                                      \
    "(ranking>?4 OR (ranking=?4 AND (available_at>?5 OR (available_at=?5 AND seq>?6)))) " \
    "ORDER BY ranking, available_at, seq LIMIT ?3)"
#define SELECT_KEYS "(SELECT ranking AS p0, available_at AS p1, seq AS p2, seq AS s FROM "
#define STATE_INDEX "jobqueue_job FORCE INDEX (jobqueue_job_state) "
#define READY SELECT_KEYS STATE_INDEX "WHERE state_or_worker=0 AND queue=?2 AND " AFTER_CURSOR
#define RESCUED SELECT_KEYS STATE_INDEX "WHERE state_or_worker=1 AND queue=?2 AND " AFTER_CURSOR
#define DUE                                                                       \
    SELECT_KEYS STATE_INDEX                                                       \
        "WHERE state_or_worker=2 AND queue=?2 "                                   \
        "AND ranking IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9) AND available_at<=" NOW_MS \
        " AND " AFTER_CURSOR
#define WHERE_LEASE_EXPIRY                         \
    "jobqueue_worker w STRAIGHT_JOIN " STATE_INDEX \
    "ON state_or_worker=w.worker WHERE " LEASE_EXPIRY_OF_W
#define EXPIRED SELECT_KEYS WHERE_LEASE_EXPIRY "<=" NOW_MS " AND queue=?2 AND " AFTER_CURSOR
#define READY_KEYS READY " UNION ALL " RESCUED " UNION ALL " DUE " UNION ALL " EXPIRED
/* The index is sorted by ranking first, so the ten rankings are read separately and merged. */
#define DELAYED_OF(ranking)                                                          \
    "(SELECT 0 AS p0, available_at AS p1, seq AS p2, seq AS s FROM " STATE_INDEX     \
    "WHERE state_or_worker=2 AND queue=?2 AND ranking=" ranking " AND "              \
    "available_at>" NOW_MS " AND (available_at>?5 OR (available_at=?5 AND seq>?6)) " \
    "ORDER BY available_at, seq LIMIT ?3)"
#define MORE_OF(ranking) " UNION ALL " DELAYED_OF(ranking)
/* Jobs that wait for a unique key are listed as delayed. */
#define SUCCESSORS                                                                                \
    " UNION ALL (SELECT 0 AS p0, available_at AS p1, seq AS p2, seq AS s FROM " STATE_INDEX       \
    "WHERE state_or_worker=5 AND queue=?2 AND (available_at>?5 OR (available_at=?5 AND seq>?6)) " \
    "ORDER BY available_at, seq LIMIT ?3)"
#define DELAYED_KEYS \
    DELAYED_OF("0")  \
    MORE_OF("1")     \
    MORE_OF("2")     \
    MORE_OF("3")     \
    MORE_OF("4")     \
    MORE_OF("5")     \
    MORE_OF("6")     \
    MORE_OF("7")     \
    MORE_OF("8")     \
    MORE_OF("9")     \
    SUCCESSORS
#define RESERVED_KEYS                                                                  \
    "SELECT 0 AS p0, 0 AS p1, seq AS p2, seq AS s FROM " WHERE_LEASE_EXPIRY ">" NOW_MS \
    " AND queue=?2 AND seq>?6 ORDER BY seq LIMIT ?3"
#define DONE_KEYS                                                                                  \
    "SELECT 0 AS p0, 0 AS p1, seq AS p2, seq AS s "                                                \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_state) WHERE state_or_worker=3 AND queue=?2 AND " \
    "seq>?6 ORDER BY seq LIMIT ?3"
/* The sort keys are negated to list the newest first. Filters: ?7 name, ?8 reason, ?9 minimum
 * age. */
#define DEAD_KEYS                                                       \
    "SELECT 0 AS p0, -died_at AS p1, -seq AS p2, seq AS s "             \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_due) WHERE due<0 AND " \
    "(due<-?5-" DUE_DEAD " OR (due=-?5-" DUE_DEAD " AND seq<-?6)) AND " \
    "(?7 IS NULL OR name=?7) AND (?8=0 OR reason=?8) AND "              \
    "(?9=0 OR due<=" NOW_MS "-?9-" DUE_DEAD ") ORDER BY due DESC, seq DESC LIMIT ?3"
#define DEAD_IN_QUEUE                                                                       \
    "SELECT 0 AS p0, -died_at AS p1, -seq AS p2, seq AS s "                                 \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_queue) WHERE queue=?2 AND died_at>0 AND "  \
    "(died_at<-?5 OR (died_at=-?5 AND seq<-?6)) AND "                                       \
    "(?7 IS NULL OR name=?7) AND (?8=0 OR reason=?8) AND (?9=0 OR died_at<=" NOW_MS "-?9) " \
    "ORDER BY died_at DESC, seq DESC LIMIT ?3"

/* ---- reading a job --------------------------------------------------------------------------- */

static void read_numbers(const mysql_statement *rows, jobq_record *r)
{
    r->version = (int32_t)jobq__mysql_number(rows, VERSION);
    r->priority = (uint8_t)(JOBQ__TOP_PRIORITY - jobq__mysql_number(rows, RANKING));
    r->available_at_ms = jobq__mysql_number(rows, AVAILABLE_AT);
    r->died_at_ms = jobq__mysql_number(rows, DIED_AT);
    r->reason = (uint8_t)jobq__mysql_number(rows, REASON);
    r->was_rescued = jobq__mysql_number(rows, WAS_RESCUED) != 0;
    r->cancel = (uint8_t)jobq__mysql_number(rows, CANCEL);
    r->keep_until_ms = jobq__mysql_number(rows, KEEP_UNTIL);
    jobq__mysql_read_counters(rows, COUNTERS, r);
}

/* Sets the public state and, for a reserved job, its worker. Returns false if out of memory. */
static bool read_state(const mysql_statement *rows, jobq_batch *out, jobq_record *r)
{
    static const uint8_t states[] = {
        [STORED_READY] = 0, [STORED_RESCUED] = 0, [STORED_DELAYED] = 1,
        [STORED_DONE] = 3,  [STORED_DEAD] = 4,    [STORED_SUCCESSOR] = 1};
    int64_t value = jobq__mysql_number(rows, STATE);

    if (value < MIN_WORKER_KEY) {
        r->state = value >= 0 && value <= STORED_SUCCESSOR ? states[value] : 0;
        return true;
    }
    if (!jobq__mysql_number(rows, ALIVE))
        return true; /* the lease has expired, so the job is ready */
    r->state = 2;
    r->reserved_until_ms = jobq__mysql_number(rows, LEASE_EXPIRY);
    return jobq__mysql_copy(rows, WORKER, out, &r->reserved_by);
}

static bool split_history(jobq_slice packed, jobq_batch *out, jobq_record *r)
{
    const unsigned char *p = packed.p;
    size_t left = packed.n;

    if (!packed.p)
        return true;
    r->history = jobq_batch_alloc(out, JOBQ__HISTORY_MAX * sizeof(*r->history));
    if (!r->history)
        return false;
    while (left >= 4 && r->history_count < JOBQ__HISTORY_MAX) {
        size_t n = (size_t)p[0] << 24 | (size_t)p[1] << 16 | (size_t)p[2] << 8 | p[3];

        if (n > left - 4)
            break;
        r->history[r->history_count++] = jobq__slice(p + 4, n);
        p += 4 + n;
        left -= 4 + n;
    }
    return true;
}

static int read_job_info(const mysql_statement *rows, jobq_batch *out)
{
    jobq_record *r = jobq_batch_add(out);
    jobq_slice history;

    if (!r)
        return jobq__error_nomem();
    read_numbers(rows, r);
    if (!jobq__mysql_copy(rows, QUEUE, out, &r->queue) ||
        !jobq__mysql_copy(rows, ID, out, &r->id) || !jobq__mysql_copy(rows, NAME, out, &r->name) ||
        !jobq__mysql_copy(rows, UNIQUE, out, &r->unique) || !read_state(rows, out, r) ||
        !jobq__mysql_copy(rows, HEADER, out, &r->header) ||
        !jobq__mysql_copy(rows, BODY, out, &r->body) ||
        !jobq__mysql_copy(rows, ERROR, out, &r->error) ||
        !jobq__mysql_copy(rows, RESULT, out, &r->stored_result) ||
        !jobq__mysql_copy(rows, HISTORY, out, &history) || !split_history(history, out, r))
        return jobq__error_nomem();
    return 0;
}

typedef struct {
    jobq_slice id, queue; /* an absent queue matches any queue */
    jobq_batch *out;
} find_params;

static int find(mysql_store *store, void *payload)
{
    const find_params *f = payload;
    mysql_arg args[] = {number_arg(0), bytes_arg(f->id), bytes_arg(f->queue)};
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_started_at(store, &args[0].number);

    rc = rc ? rc : jobq__mysql_select(store, FIND, args, &rows);
    if (rc == 0)
        rc = jobq__mysql_next_row(rows) ? read_job_info(rows, f->out)
                                        : jobq__error_job_not_found(f->id);
    jobq__mysql_free_rows(rows);
    return rc;
}

int jobq__mysql_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    find_params f = {id, queue, out};

    return jobq__mysql_run_operation(handle, 0, find, &f);
}

/* ---- lists ----------------------------------------------------------------------------------- */

static const char *const pages[][2] = {
    {PAGE(BLOBS, READY_KEYS), PAGE(NO_BLOBS, READY_KEYS)},
    {PAGE(BLOBS, DELAYED_KEYS), PAGE(NO_BLOBS, DELAYED_KEYS)},
    {PAGE(BLOBS, RESERVED_KEYS), PAGE(NO_BLOBS, RESERVED_KEYS)},
    {PAGE(BLOBS, DONE_KEYS), PAGE(NO_BLOBS, DONE_KEYS)},
    {PAGE(BLOBS, DEAD_IN_QUEUE), PAGE(NO_BLOBS, DEAD_IN_QUEUE)},
};
static const char *const dead_in_all_queues[2] = {PAGE(BLOBS, DEAD_KEYS),
                                                  PAGE(NO_BLOBS, DEAD_KEYS)};

static void fill_args(const jobq_list_params *l, const jobq__cursor *cursor, mysql_arg args[9])
{
    args[1] = bytes_arg(l->queue);
    args[2] = number_arg((int64_t)l->limit + 1);
    for (int i = 0; i < 3; i++)
        args[3 + i] = number_arg(cursor->set ? cursor->part[i] : INT64_C(-4000000000000000000));
    args[6] = bytes_arg(l->name);
    args[7] = number_arg(l->reason);
    args[8] = number_arg(l->older_than_ms > 0 ? l->older_than_ms : 0);
}

static int read_page(mysql_statement *rows, jobq_list_params *l)
{
    int64_t value[3] = {0, 0, 0};
    size_t count = 0;
    int rc = 0;

    while (rc == 0 && jobq__mysql_next_row(rows)) {
        if (count == l->limit) { /* another page follows */
            l->next = l->last;
            return 0;
        }
        count++;
        for (unsigned int i = 0; i < 3; i++)
            value[i] = jobq__mysql_number(rows, SORT_KEY + i);
        rc = read_job_info(rows, l->out);
        rc = rc ? rc : jobq__cursor_set(value, l);
    }
    return rc;
}

static int list(mysql_store *store, void *payload)
{
    jobq_list_params *l = payload;
    const char *const *queries =
        l->state == STORED_DEAD && !l->queue.p ? dead_in_all_queues : pages[l->state];
    mysql_statement *rows = NULL;
    mysql_arg args[9];
    jobq__cursor cursor;
    int rc = jobq__cursor_read(l->after, &cursor);

    l->next = l->last = jobq__slice(NULL, 0);
    args[0] = number_arg(0);
    fill_args(l, &cursor, args);
    rc = rc ? rc : jobq__mysql_started_at(store, &args[0].number);
    rc = rc ? rc : jobq__mysql_select(store, queries[l->keys_only], args, &rows);
    rc = rc ? rc : read_page(rows, l);
    jobq__mysql_free_rows(rows);
    return rc;
}

int jobq__mysql_list(void *handle, jobq_list_params *l)
{
    return jobq__mysql_run_operation(handle, 0, list, l);
}
