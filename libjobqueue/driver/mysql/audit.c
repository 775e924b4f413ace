/* SPDX-License-Identifier: MIT
 *
 * Verifies that every job of a queue is in exactly one state: its columns state_or_worker and due
 * must agree. Each page is read from one snapshot, so concurrent changes cause no false reports.
 */
#include "driver/cursor.h"
#include "driver/mysql/mysql.h"
#include "driver/output.h"
#include "util/error.h"

/* Reads ?3 jobs of queue ?1 after the cursor (died_at ?4, seq ?2). */
#define PAGE                                                                                      \
    "SELECT j.seq, j.died_at, j.state_or_worker, j.due, w.worker IS NOT NULL, "                   \
    "j.state_or_worker<>5 OR (j.key_state=2 AND (SELECT 1 FROM jobqueue_job h FORCE INDEX "       \
    "(jobqueue_job_unique) WHERE h.queue=j.queue AND h.unique_key=j.unique_key AND "              \
    "h.key_state=1) IS NOT NULL), j.id FROM (SELECT seq FROM jobqueue_job FORCE INDEX "           \
    "(jobqueue_job_queue) WHERE queue=?1 AND (died_at>?4 OR (died_at=?4 AND seq>?2)) ORDER BY "   \
    "died_at, seq LIMIT ?3) p STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq=p.seq " \
    "LEFT JOIN jobqueue_worker w ON w.worker=j.state_or_worker ORDER BY j.died_at, j.seq"
enum { SEQ, DIED_AT, STATE, DUE, OWNED, KEY_OK, ID };
enum { READY = 1 << 0, DELAYED = 1 << 1, RESERVED = 1 << 2, DONE = 1 << 3, DEAD = 1 << 4 };

static unsigned state_of_column(int64_t value)
{
    static const unsigned states[] = {
        [STORED_READY] = READY, [STORED_RESCUED] = READY, [STORED_DELAYED] = DELAYED,
        [STORED_DONE] = DONE,   [STORED_DEAD] = DEAD,     [STORED_SUCCESSOR] = DELAYED};

    if (value >= MIN_WORKER_KEY)
        return RESERVED;
    return value < 0 || value > STORED_SUCCESSOR ? 0 : states[value];
}

static unsigned state_of_due(const mysql_statement *rows)
{
    const int64_t due = jobq__mysql_number(rows, DUE);

    if (jobq__mysql_is_null(rows, DUE))
        return 0;
    return due < 0 ? DEAD : due < INT64_C(1) << 61 ? DELAYED : DONE;
}

/* A job has no valid state if it lacks a required due time or waits for a key that has no owner,
 * because no query would ever select it. */
static unsigned states_of(const mysql_statement *rows)
{
    const int64_t value = jobq__mysql_number(rows, STATE);
    const unsigned stored = state_of_column(value), due = state_of_due(rows);
    const bool timed = value == STORED_DELAYED || value == STORED_DONE || value == STORED_DEAD;

    return (timed && !due) || !jobq__mysql_number(rows, KEY_OK) ? 0 : stored | due;
}

static int audit_row(const mysql_statement *rows, jobq_audit *a, jobq_orphan_record ***link)
{
    const unsigned states = states_of(rows);
    const bool ownerless = states & RESERVED && !jobq__mysql_number(rows, OWNED);
    jobq_slice id = {0};

    for (int i = 0; i < 5; i++)
        a->seen[i] += states == 1U << i;
    if (states && !(states & (states - 1)) && !ownerless)
        return 0;
    if (!jobq__mysql_copy(rows, ID, a->out, &id))
        return jobq__error_nomem();
    return jobq__orphan_add(a, link, id, jobq__mysql_number(rows, SEQ), states, ownerless);
}

static int audit_page(mysql_store *store, void *payload)
{
    jobq_audit *a = payload;
    jobq_orphan_record **link = &a->orphans;
    jobq__cursor cursor;
    int64_t value[3] = {0, 0, 0};
    mysql_statement *rows = NULL;
    mysql_arg args[] = {bytes_arg(a->queue), number_arg(0), number_arg((int64_t)a->limit),
                        number_arg(0)};
    size_t count = 0;
    int rc = jobq__cursor_read(a->after, &cursor);

    memset(a->seen, 0, sizeof(a->seen));
    a->orphans = NULL;
    a->next = jobq__slice(NULL, 0);
    args[1].number = rc == 0 && cursor.set ? cursor.part[0] : 0;
    args[3].number = rc == 0 && cursor.set ? cursor.part[1] : 0;
    rc = rc ? rc : jobq__mysql_select(store, PAGE, args, &rows);
    for (; rc == 0 && jobq__mysql_next_row(rows); count++) {
        value[0] = jobq__mysql_number(rows, SEQ);
        value[1] = jobq__mysql_number(rows, DIED_AT);
        rc = audit_row(rows, a, &link);
    }
    jobq__mysql_free_rows(rows);
    return rc || count < a->limit ? rc : jobq__cursor_write(value, a->out, &a->next);
}

int jobq__mysql_audit(void *handle, jobq_audit *a)
{
    return jobq__mysql_run_operation(handle, 0, audit_page, a);
}
