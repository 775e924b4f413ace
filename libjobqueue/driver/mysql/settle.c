/* SPDX-License-Identifier: MIT
 *
 * Settles a batch. Plain completions and requeues use one statement each, fenced by worker and
 * nonce. A nonce is unique to a delivery, so matching separate lists of seqs and nonces is safe.
 * Consecutive jobs from one reservation are deleted as a range, which is cheaper.
 *
 * If these statements match fewer rows than expected, the batch is rolled back and repeated one job
 * at a time, with the rows locked and each token checked.
 */
#include <stdlib.h>

#include "driver/mysql/mysql.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/error.h"

#define MATCH_TOKENS "seq IN ({?}) AND nonce IN ({?}) AND state_or_worker=?1"
/* Excludes jobs that have to pass their unique key to a successor. */
#define DELETE_LIST \
    "DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY) WHERE " MATCH_TOKENS " AND has_successor=0"
/* ?4 is the reservation's nonce base. Without the LIMIT, the server would also read and lock the
 * next row, which may belong to another worker. */
#define DELETE_RANGE                                                                               \
    "DELETE FROM jobqueue_job WHERE seq BETWEEN ?2 AND ?3 AND nonce=seq+?4 AND state_or_worker=?1" \
    " AND has_successor=0 ORDER BY seq LIMIT ?5"
#define REQUEUE_LIST                                                                  \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET state_or_worker=rescued, nonce=0 " \
    "WHERE " MATCH_TOKENS
#define CHECK                                                                       \
    "SELECT seq, state_or_worker, nonce, history, IF(has_successor, queue, NULL), " \
    "IF(has_successor, unique_key, NULL) FROM jobqueue_job FORCE INDEX (PRIMARY) "  \
    "WHERE seq IN ({?}) ORDER BY seq FOR UPDATE"
#define DROP "DELETE FROM jobqueue_job WHERE seq=?1"
/* ?2 and ?4 say whether to overwrite the error (?3) and the history (?5). */
#define SET_DETAIL "error=IF(?2, ?3, error), history=IF(?4, ?5, history), nonce=0"
#define REQUEUE "UPDATE jobqueue_job SET state_or_worker=rescued, " SET_DETAIL " WHERE seq=?1"
#define KEEP                                                                                      \
    "UPDATE jobqueue_job SET state_or_worker=3, key_state=NULL, rescued=0, cancel=0, due=" NOW_MS \
    "+?6+" DUE_DONE ", result=IF(?7, ?8, result), body=IF(?9, '', body), " SET_DETAIL             \
    " WHERE seq=?1"
/* The job stays reserved. */
#define FREE_KEY "UPDATE jobqueue_job SET key_state=NULL, has_successor=0 WHERE seq=?1"
#define PROGRESS "UPDATE jobqueue_job SET result=?2 WHERE seq=?1"
#define COUNTERS                                                                 \
    "failures=?6, crashes=?7, releases=?8, stalls=?9, exceptions=?a, snoozes=?b, " \
    "snoozed_since=?c, " SET_DETAIL
/* A job with a cancel request skips the delay, so that it is cancelled promptly. */
#define LATER "?d>0 AND cancel=0"
#define RELEASE                                                                              \
    "UPDATE jobqueue_job SET " COUNTERS ", rescued=0, state_or_worker=IF(" LATER ", 2, 0), " \
    "available_at=" NOW_MS "+IF(" LATER ", ?d, 0), due=IF(" LATER ", " NOW_MS "+?d, NULL) "  \
    "WHERE seq=?1"
#define BURY                                                                                     \
    "UPDATE jobqueue_job SET " COUNTERS ", " SET_DEAD("?d", "?e") ", result=IFNULL(?f, result) " \
                                                                  "WHERE seq=?1"
#define ADD_EXPIRY                                         \
    "INSERT IGNORE INTO jobqueue_expiry(keep_until, seq) " \
    "SELECT keep_until, seq FROM jobqueue_job WHERE seq=?1 AND keep_until IS NOT NULL"
enum { ARGS = 15, JOBS_PER_RANGE = 64 /* each range costs a round trip */ };

/* ---- history --------------------------------------------------------------------------------- */

static size_t read_length(const unsigned char *p)
{
    return (size_t)p[0] << 24 | (size_t)p[1] << 16 | (size_t)p[2] << 8 | p[3];
}

static size_t count_entries(jobq_slice history)
{
    const unsigned char *p = history.p;
    size_t left = history.n, n = 0;

    for (; left >= 4 && read_length(p) <= left - 4; n++) {
        left -= 4 + read_length(p);
        p += 4 + read_length(p);
    }
    return n;
}

bool jobq__mysql_add_history(jobq_slice history, jobq_slice entry, jobq__buf *out)
{
    const unsigned char *p = history.p;
    size_t left = history.n, n = count_entries(history);

    for (; n >= JOBQ__HISTORY_MAX; n--) {
        left -= 4 + read_length(p);
        p += 4 + read_length(p);
    }
    jobq__buf_add(out, p, left);
    for (int shift = 24; shift >= 0; shift -= 8)
        jobq__buf_addc(out, (char)(entry.n >> shift));
    jobq__buf_add(out, entry.p, entry.n);
    return !out->failed;
}

/* ---- bulk settlement ------------------------------------------------------------------------- */

static bool is_simple(const jobq_settlement *s, int op)
{
    return s->op == op && s->keep_ms <= 0 && !s->failure_hook &&
           (op == JOBQ_OP_DONE || (!s->error.p && !s->history.p));
}

static bool is_any_simple(const jobq_settlement *s)
{
    return is_simple(s, JOBQ_OP_DONE) || is_simple(s, JOBQ_OP_REQUEUE);
}

typedef struct {
    int64_t seq, nonce;
} delivery_key;

/* Collects the simple settlements of type `op` and returns their number. */
static size_t collect_simple(jobq_exchange *x, int op, delivery_key *list)
{
    size_t n = 0;

    for (size_t i = 0; i < x->settle_count; i++) {
        jobq_settlement *s = &x->settle[i];

        if (!is_simple(s, op))
            continue;
        s->result = 0;
        list[n++] = (delivery_key){(int64_t)s->token.word[0], (int64_t)s->token.word[2]};
    }
    return n;
}

static int64_t settle_by_lists(mysql_store *store, const char *sql, int64_t worker,
                               const delivery_key *list, size_t n)
{
    const mysql_arg owner = number_arg(worker);
    mysql_arg *args = jobq__alloc(2 * n * sizeof(*args));
    int64_t rc;

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++) {
        args[i] = number_arg(list[i].seq);
        args[n + i] = number_arg(list[i].nonce);
    }
    rc = jobq__mysql_run_list(store, sql, &owner, (mysql_list){args, n}, (mysql_list){args + n, n});
    jobq__free(args);
    return rc;
}

static int compare_seq(const void *a, const void *b)
{
    const delivery_key *left = a, *right = b;

    return (left->seq > right->seq) - (left->seq < right->seq);
}

/* Returns the end of the consecutive run that starts at `at`. A duplicate starts a new run. */
static size_t run_end(const delivery_key *list, size_t n, size_t at)
{
    size_t end = at + 1;

    while (end < n && list[end].seq == list[end - 1].seq + 1 &&
           list[end].nonce == list[end - 1].nonce + 1)
        end++;
    return end;
}

static size_t count_runs(const delivery_key *list, size_t n)
{
    size_t runs = 0;

    for (size_t at = 0; at < n; at = run_end(list, n, at))
        runs++;
    return runs;
}

static int64_t delete_ranges(mysql_store *store, int64_t worker, const delivery_key *list, size_t n)
{
    int64_t total = 0, rc = 0;

    for (size_t at = 0, end; at < n && rc >= 0; at = end) {
        end = run_end(list, n, at);
        const mysql_arg args[] = {
            number_arg(worker), number_arg(list[at].seq), number_arg(list[end - 1].seq),
            number_arg(list[at].nonce - list[at].seq), number_arg((int64_t)(end - at))};

        rc = jobq__mysql_run(store, DELETE_RANGE, args);
        total += rc;
    }
    return rc < 0 ? rc : total;
}

static int settle_simple(mysql_store *store, jobq_exchange *x, int op, const char *sql,
                         int64_t worker)
{
    delivery_key *list = jobq__alloc(x->settle_count * sizeof(*list));
    int64_t rc = 0;
    size_t n;

    if (!list)
        return jobq__error_nomem();
    n = collect_simple(x, op, list);
    qsort(list, n, sizeof(*list), compare_seq);
    if (n && op == JOBQ_OP_DONE && count_runs(list, n) <= 1 + n / JOBS_PER_RANGE)
        rc = delete_ranges(store, worker, list, n);
    else if (n)
        rc = settle_by_lists(store, sql, worker, list, n);
    jobq__free(list);
    return rc < 0 ? (int)rc : (size_t)rc == n ? 0 : MYSQL_MISMATCH;
}

/* ---- one by one ------------------------------------------------------------------------------ */

typedef struct {
    int64_t seq, owner, nonce;      /* nonce 0: settled */
    jobq_slice history, queue, key; /* queue and key are set only if there is a successor */
} locked_job;

typedef struct {
    locked_job *rows;
    size_t count;
    jobq_batch strings;
} locked_jobs;

static locked_job *find(const locked_jobs *h, int64_t seq)
{
    size_t low = 0, high = h->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (h->rows[middle].seq == seq)
            return &h->rows[middle];
        if (h->rows[middle].seq < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static int read_locked_jobs(mysql_statement *rows, locked_jobs *h)
{
    while (jobq__mysql_next_row(rows)) {
        locked_job *row = &h->rows[h->count++];

        row->seq = jobq__mysql_number(rows, 0);
        row->owner = jobq__mysql_number(rows, 1);
        row->nonce = jobq__mysql_number(rows, 2);
        if (!jobq__mysql_copy(rows, 3, &h->strings, &row->history) ||
            !jobq__mysql_copy(rows, 4, &h->strings, &row->queue) ||
            !jobq__mysql_copy(rows, 5, &h->strings, &row->key))
            return jobq__error_nomem();
    }
    return 0;
}

/* Locks and reads the rows of the remaining settlements. */
static int lock_jobs(mysql_store *store, const jobq_exchange *x, bool all, locked_jobs *h)
{
    mysql_arg *seqs = jobq__alloc(x->settle_count * sizeof(*seqs));
    mysql_statement *rows = NULL;
    size_t n = 0;
    int rc = 0;

    h->rows = jobq__alloc(x->settle_count * sizeof(*h->rows));
    if (!seqs || !h->rows) {
        jobq__free(seqs);
        return jobq__error_nomem();
    }
    for (size_t i = 0; i < x->settle_count; i++)
        if (all || !is_any_simple(&x->settle[i]))
            seqs[n++] = number_arg((int64_t)x->settle[i].token.word[0]);
    if (n)
        rc = jobq__mysql_select_list(store, CHECK, NULL, (mysql_list){seqs, n}, &rows);
    if (rc == 0 && n)
        rc = read_locked_jobs(rows, h);
    jobq__mysql_free_rows(rows);
    jobq__free(seqs);
    return rc;
}

static void fill_args(const jobq_settlement *s, const jobq__buf *history, mysql_arg args[ARGS])
{
    const jobq_counters *c = &s->counters;
    const mysql_arg filled[ARGS] = {
        number_arg((int64_t)s->token.word[0]),
        number_arg(s->error.p != NULL),
        bytes_arg(s->error),
        number_arg(s->history.p != NULL),
        bytes_arg(jobq__slice(history->n ? history->p : NULL, history->n)),
        number_arg(c->failures),
        number_arg(c->crashes),
        number_arg(c->releases),
        number_arg(c->stalls),
        number_arg(c->exceptions),
        number_arg(c->snoozes),
        number_arg(c->snoozed_since_ms),
        number_arg(s->op == JOBQ_OP_DEAD ? s->reason
                   : s->delay_ms > 0     ? s->delay_ms
                                         : 0),
        number_arg(s->keep_ms),
        bytes_arg(s->stored_result)};

    memcpy(args, filled, sizeof(filled));
}

static void fill_keep(const jobq_settlement *s, mysql_arg args[ARGS])
{
    args[5] = number_arg(s->keep_ms);
    args[6] = number_arg(s->stored_result.p != NULL);
    args[7] = bytes_arg(s->stored_result);
    args[8] = number_arg(s->keep_tombstone);
}

static int apply(mysql_store *store, const jobq_settlement *s, const jobq__buf *history)
{
    static const char *const statements[] = {
        [JOBQ_OP_DONE] = KEEP, [JOBQ_OP_RETRY] = RELEASE,     [JOBQ_OP_REQUEUE] = REQUEUE,
        [JOBQ_OP_DEAD] = BURY, [JOBQ_OP_FREE_KEY] = FREE_KEY, [JOBQ_OP_PROGRESS] = PROGRESS,
    };
    mysql_arg args[ARGS];
    const char *sql = statements[s->op];
    int64_t rc;

    fill_args(s, history, args);
    if (s->op == JOBQ_OP_DONE)
        fill_keep(s, args);
    if (s->op == JOBQ_OP_DONE && s->keep_ms <= 0)
        sql = DROP;
    if (s->op == JOBQ_OP_PROGRESS)
        args[1] = bytes_arg(s->stored_result);
    rc = jobq__mysql_run(store, sql, args);
    if (rc >= 0 && s->op == JOBQ_OP_DEAD && s->keep_ms > 0)
        rc = jobq__mysql_add_expiry(store, args[0].number);
    return rc < 0 ? (int)rc : 0;
}

int jobq__mysql_add_expiry(mysql_store *store, int64_t seq)
{
    const mysql_arg arg = number_arg(seq);
    int64_t rc = jobq__mysql_run(store, ADD_EXPIRY, &arg);

    return rc < 0 ? (int)rc : 0;
}

static bool is_current(const locked_job *row, const jobq_settlement *s, int64_t worker)
{
    return row && row->owner == worker && row->nonce != 0 &&
           row->nonce == (int64_t)s->token.word[2];
}

static int settle_one(mysql_store *store, jobq_settlement *s, const locked_jobs *h, int64_t worker,
                      int64_t *due)
{
    const bool frees = s->op == JOBQ_OP_DONE || s->op == JOBQ_OP_DEAD || s->op == JOBQ_OP_FREE_KEY;
    locked_job *row = find(h, (int64_t)s->token.word[0]);
    jobq__buf history = {0};
    int rc = 0;

    s->result = JOBQ_ELEASE;
    if (!is_current(row, s, worker))
        return 0;
    if ((int64_t)s->stored_result.n > jobq__mysql_row_limit(store))
        return jobq__error_set_driver(JOBQ_EINVAL, 0, "mysql", 0,
                                      "mysql: the outcome has %zu bytes, the server takes %lld",
                                      s->stored_result.n, (long long)jobq__mysql_row_limit(store));
    if (s->history.p && !jobq__mysql_add_history(row->history, s->history, &history))
        rc = jobq__error_nomem();
    rc = rc ? rc : apply(store, s, &history);
    if (rc == 0 && frees && row->key.p)
        rc = jobq__mysql_pass_key(store, row->queue, row->key, due);
    rc = rc ? rc : jobq__mysql_push_failure_hook(store, s->failure_hook);
    jobq__buf_free(&history);
    if (frees)
        row->key.p = NULL;
    if (s->op != JOBQ_OP_FREE_KEY && s->op != JOBQ_OP_PROGRESS)
        row->nonce = 0;
    s->result = 0;
    return rc;
}

/* Applies all settlements, or only those that are not simple. In the latter case a rejected token
 * may mean that the batch settles one delivery twice. The first settlement must win, so
 * MYSQL_MISMATCH requests a rerun in order. */
static int settle_one_by_one(mysql_store *store, jobq_exchange *x, mysql_state *state, bool all)
{
    const int64_t worker = state->worker ? state->worker : -1;
    locked_jobs h = {0};
    bool rejected = false, others = false;
    int rc = lock_jobs(store, x, all, &h);

    for (size_t i = 0; i < x->settle_count && rc == 0; i++) {
        jobq_settlement *s = &x->settle[i];

        if (!all && is_any_simple(s)) {
            others = true;
            continue;
        }
        rc = settle_one(store, s, &h, worker, &state->next_due);
        rejected |= s->result != 0;
    }
    jobq__free(h.rows);
    jobq__batch_free(&h.strings);
    return rc == 0 && rejected && others ? MYSQL_MISMATCH : rc;
}

int jobq__mysql_settle(mysql_store *store, jobq_exchange *x, mysql_state *state, bool one_by_one)
{
    const int64_t worker = state->worker ? state->worker : -1;
    int rc = 0;

    if (x->settle_count == 0)
        return 0;
    if (!one_by_one)
        rc = settle_simple(store, x, JOBQ_OP_DONE, DELETE_LIST, worker);
    if (!one_by_one && rc == 0)
        rc = settle_simple(store, x, JOBQ_OP_REQUEUE, REQUEUE_LIST, worker);
    return rc ? rc : settle_one_by_one(store, x, state, one_by_one);
}
