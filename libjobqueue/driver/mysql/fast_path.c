/* SPDX-License-Identifier: MIT
 *
 * The fast path for small exchanges on MariaDB. In one round trip, a compound statement reads the
 * state, deletes completed jobs, reserves ready jobs and commits. It declines other cases without
 * changing anything. An error leaves its transaction open for the caller to roll back.
 *
 * The SELECT collects the jobs that it returns in a session variable, which the UPDATE then reads.
 * Repeating the query could select different jobs.
 */
#include "driver/mysql/reserve.h"
#include "driver/mysql/state.h"
#include "util/error.h"

enum { QUEUES_MAX = 8 };
enum { CODE_DONE, CODE_MISMATCH, CODE_DECLINED };

#define VARIABLES \
    "v_now, v_worker, v_alive, v_taken, v_delayed, v_done, v_dead, v_lapse, v_control, v_ready"
enum { CODE = 10 };
/* ?3 maximum jobs, ?4 maximum body bytes, ?5 nonce base, ?6 number of settlements, ?7 the running
 * list or NULL. */
#define READ_STATE                                                                 \
    "BEGIN NOT ATOMIC DECLARE " VARIABLES                                          \
    " BIGINT; DECLARE v_code, v_open, v_room INT DEFAULT 0; " STATE ", " ANY_READY \
    " INTO " VARIABLES RECORD "; "                                                 \
    "SET v_room=?3, @jobqueue_list='', @jobqueue_bytes=0; "                        \
    "IF v_control=-1 OR v_room>0 AND (v_taken OR v_alive=0) THEN SET v_code=2; "
#define SETTLE                                                                                  \
    "DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY) WHERE seq IN ({?}) AND nonce IN ({?}) " \
    "AND state_or_worker=v_worker AND state_or_worker>=16 AND has_successor=0; IF "             \
    "ROW_COUNT()<>?6 THEN SET v_code=1; END IF; "
#define WITH_BODY "IF(@jobqueue_bytes<?4, body, NULL), OCTET_LENGTH(body)"
/* Adds the row to the list of reserved jobs. Evaluates to 0 if the byte limit has been reached. */
#define ADD_TO_LIST                                                                              \
    "IF(@jobqueue_bytes>=?4, 0, LENGTH(@jobqueue_list:=CONCAT(@jobqueue_list, ',', seq))>0 AND " \
    "(@jobqueue_bytes:=@jobqueue_bytes+IFNULL(OCTET_LENGTH(body), 0))>=0)"
enum { ACCEPTED = SIZE + 1, QUEUE };
/* Repeated for each queue, with the queue's index and name as parameters. */
#define CLAIM                                                                                 \
    "`IF v_room>0 THEN SELECT " JOB_COLUMNS ", " WITH_BODY ", " ADD_TO_LIST ", ? "            \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_state) WHERE state_or_worker=0 AND queue=? " \
    "ORDER BY ranking, available_at, seq LIMIT v_room FOR UPDATE SKIP LOCKED; "               \
    "SET v_room=IF(@jobqueue_bytes<?4, v_room-FOUND_ROWS(), 0); END IF; `"
#define LIST "JSON_TABLE(CONCAT('[', SUBSTRING(@jobqueue_list, 2), ']'), '$[*]' "
#define MARK_RESERVED                                                                         \
    "IF @jobqueue_list<>'' THEN "                                                             \
    "UPDATE " LIST "COLUMNS(seq BIGINT PATH '$')) t "                                         \
    "STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq=t.seq "                      \
    "SET j.state_or_worker=v_worker, j.nonce=?5+j.seq, " INCREMENT("j.fence") ", " INCREMENT( \
        "j.deliveries") "; END IF; "
#define RESERVE "IF v_code=0 AND v_ready THEN " CLAIM MARK_RESERVED "END IF; "
#define FINISH                               \
    "END IF; SELECT " VARIABLES ", v_code; " \
    "IF v_open AND v_code=0 THEN COMMIT; ELSEIF v_open THEN ROLLBACK; END IF; END"
#define BEGIN "START TRANSACTION; SET v_open=1; "
#define SET_RUNNING                                                               \
    "IF ?7 IS NOT NULL THEN "                                                     \
    "UPDATE jobqueue_worker SET running=?7 WHERE worker=v_worker AND rescued=0; " \
    "IF ROW_COUNT()<>1 THEN SET v_code=2; END IF; END IF; "
#define ONLY_RESERVE \
    READ_STATE       \
    "ELSEIF ?7 IS NOT NULL OR v_room>0 AND v_ready THEN " BEGIN SET_RUNNING RESERVE FINISH
#define SETTLE_AND_RESERVE READ_STATE "ELSE " BEGIN SET_RUNNING SETTLE RESERVE FINISH

/* ---- eligibility ----------------------------------------------------------------------------- */

static bool is_plain(const jobq_settlement *s)
{
    return s->op == JOBQ_OP_DONE && s->keep_ms <= 0 && !s->failure_hook;
}

bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *x)
{
    if (!store->compound || store->claimed >= MYSQL_FAST_PATH_MAX ||
        x->settle_count > MYSQL_FAST_PATH_MAX || x->queue_count > QUEUES_MAX)
        return false;
    for (size_t i = 0; i < x->settle_count; i++)
        if (!is_plain(&x->settle[i]))
            return false;
    return true;
}

/* ---- sending the statement ------------------------------------------------------------------- */

typedef struct {
    reservation r;
    size_t max_jobs;
    int64_t code;
} fast_exchange;

static void fill_lists(const jobq_exchange *x, bool wants, mysql_arg *args, mysql_call *call)
{
    mysql_arg *queues = args, *seqs = queues + QUEUES_MAX, *nonces = seqs + MYSQL_FAST_PATH_MAX;
    mysql_arg *blocks = nonces + MYSQL_FAST_PATH_MAX;
    size_t queue_count = wants ? x->queue_count : 0;

    for (size_t i = 0; i < queue_count; i++) {
        queues[i] = bytes_arg(x->queues[i]);
        blocks[2 * i] = number_arg((int64_t)i);
        blocks[2 * i + 1] = queues[i];
    }
    for (size_t i = 0; i < x->settle_count; i++) {
        seqs[i] = number_arg((int64_t)x->settle[i].token.word[0]);
        nonces[i] = number_arg((int64_t)x->settle[i].token.word[2]);
    }
    call->list[0] = (mysql_list){queues, queue_count};
    call->list[1] = (mysql_list){seqs, x->settle_count};
    call->list[2] = (mysql_list){nonces, x->settle_count};
    call->list[MYSQL_BLOCKS] = (mysql_list){blocks, 2 * queue_count};
    call->copies =
        jobq__mysql_padded_length(queue_count > x->settle_count ? queue_count : x->settle_count);
    call->blocks = queue_count;
}

static int send_statement(mysql_store *store, fast_exchange *c, mysql_statement **rows_out)
{
    const jobq_exchange *x = c->r.x;
    mysql_arg lists[QUEUES_MAX + 2 * MYSQL_FAST_PATH_MAX + 2 * QUEUES_MAX];
    mysql_arg args[] = {number_arg(0),
                        bytes_arg(x->worker),
                        number_arg((int64_t)c->max_jobs),
                        number_arg(x->want_bytes ? (int64_t)x->want_bytes : INT64_MAX),
                        number_arg(c->r.nonce),
                        number_arg((int64_t)x->settle_count),
                        bytes_arg(jobq__running_bytes(x))};
    mysql_call call = {.sql = x->settle_count ? SETTLE_AND_RESERVE : ONLY_RESERVE, .args = args};
    int rc = jobq__mysql_started_at(store, &args[0].number);

    if (rc < 0)
        return rc;
    fill_lists(x, c->max_jobs > 0, lists, &call);
    store->in_transaction = true; /* assumed until the reply arrives */
    store->in_doubt = x->settle_count > 0;
    return jobq__mysql_select_many(store, &call, rows_out);
}

/* ---- reading the results --------------------------------------------------------------------- */

static int read_jobs(mysql_statement *rows, fast_exchange *c)
{
    jobq_slice queue = {NULL, 0};
    int rc = 0;

    while (rc == 0 && jobq__mysql_next_row(rows)) {
        const jobq_slice *name = &c->r.x->queues[jobq__mysql_number(rows, QUEUE)];

        if (!jobq__mysql_number(rows, ACCEPTED)) {
            c->r.left = true;
            continue;
        }
        if (!queue.p)
            queue = jobq_batch_copy(c->r.x->out, name->p, name->n);
        rc =
            queue.p ? jobq__mysql_add_reserved_job(rows, false, queue, &c->r) : jobq__error_nomem();
    }
    return rc;
}

/* There is one result set per queue, followed by one with the state. */
static int read_results(mysql_store *store, mysql_statement *rows, fast_exchange *c)
{
    int rc = 1;

    while (rc > 0 && jobq__mysql_columns(rows) > CODE + 1) {
        rc = read_jobs(rows, c);
        rc = rc ? rc : jobq__mysql_next_result(store, rows);
    }
    if (rc <= 0 || !jobq__mysql_next_row(rows))
        return rc < 0 ? rc
                      : jobq__error_set_driver(JOBQ_EPROTO, 0, "mysql", 0,
                                               "mysql: a compound statement without an answer");
    jobq__mysql_read_state_row(rows, c->max_jobs > 0, c->r.state);
    c->code = jobq__mysql_number(rows, CODE);
    rc = jobq__mysql_next_result(store, rows);
    /* The last result is that of COMMIT. If it is lost, the commit may or may not have happened. */
    return rc < 0 && !store->transient ? jobq__mysql_lost_reply_error(store) : rc;
}

static int run_statement(mysql_store *store, fast_exchange *c)
{
    mysql_statement *rows = NULL;
    int rc = send_statement(store, c, &rows);

    if (rc > 0)
        rc = read_results(store, rows, c);
    else if (rc == 0)
        rc = jobq__error_set_driver(JOBQ_EPROTO, 0, "mysql", 0,
                                    "mysql: a compound statement without an answer");
    jobq__mysql_free_rows(rows);
    if (rc == JOBQ_ENOMEM || rc == JOBQ_EPROTO)
        store->broken = true; /* unread results may remain */
    return rc;
}

/* Disables the fast path for a server or proxy that claims to be MariaDB but rejects the
 * statement. */
static bool disable_if_unsupported(mysql_store *store)
{
    const int64_t number = jobq_error_native(jobq_error_last());

    if (store->broken || (number != MYSQL_PARSE_ERROR && number != MYSQL_NOT_PREPARED))
        return false;
    store->compound = store->in_transaction = store->in_doubt = false;
    jobq__error_clear();
    return true;
}

int jobq__mysql_fast_exchange(mysql_store *store, jobq_exchange *x, mysql_state *state)
{
    fast_exchange c = {.r = {.x = x, .state = state, .nonce = jobq__mysql_nonce()}};
    int rc;

    if (x->queue_count > 0)
        c.max_jobs = x->want < MYSQL_FAST_PATH_MAX ? x->want : MYSQL_FAST_PATH_MAX;
    rc = run_statement(store, &c);
    if (rc < 0)
        return disable_if_unsupported(store) ? MYSQL_DECLINED : rc;
    store->in_transaction = store->in_doubt = false;
    if (c.code != CODE_DONE)
        return c.code == CODE_MISMATCH ? MYSQL_MISMATCH : MYSQL_DECLINED;
    for (size_t i = 0; i < x->settle_count; i++)
        x->settle[i].result = 0;
    store->claimed = c.r.count;
    x->settled = true;
    x->running_stored = x->running_count > 0;
    x->exhausted = c.max_jobs > 0 && c.r.count < c.max_jobs && !c.r.left &&
                   (x->want_bytes == 0 || c.r.bytes < x->want_bytes);
    return 0;
}
