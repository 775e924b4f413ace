/* SPDX-License-Identifier: MIT
 *
 * Peeks at blocked and admitted jobs without a lock, and moves them between lanes.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/coordinator/lanes.sql.inc"

enum { LANES_PER_QUERY = 64, MOVES_PER_QUERY = 256 };

/* ---- peek ------------------------------------------------------------------------------------ */

static int read_jobs(mysql_store *store, const mysql_call *query, jobq_peek *peek)
{
    jobq__sql_rows *rows = NULL;
    const int rc = jobq__mysql_select_call(store, query, &rows);

    if (rc < 0)
        return rc;
    return jobq__sql_read_peeked_jobs(rows, peek);
}

/* Reads the first blocked jobs of up to LANES_PER_QUERY lanes, starting at peek->ranges[first]. The
 * query has one subquery per lane. To reuse prepared statements, their number is rounded up:
 * 3 lanes take 4 subqueries, of which the extra one repeats the last lane with LIMIT 0. */
static int peek_blocked(mysql_store *store, jobq_peek *peek, size_t first)
{
    const size_t left = peek->range_count - first;
    const size_t count = left < LANES_PER_QUERY ? left : LANES_PER_QUERY;
    const size_t padded = jobq__mysql_padded_length(count);
    int64_t indexes[LANES_PER_QUERY], limits[LANES_PER_QUERY] = {0};
    jobq_slice lanes[LANES_PER_QUERY];
    const mysql_call query = {
        .sql = peek->with_bodies ? SQL_BLOCKED_PEEK_WITH_BODIES : SQL_BLOCKED_PEEK,
        .args = ARGS(bytes_arg(peek->queue), int_list_arg(indexes, count),
                     bytes_list_arg(lanes, count), int_list_arg(limits, padded)),
        .repeat = padded};

    for (size_t i = 0; i < count; i++) {
        indexes[i] = (int64_t)(first + i);
        lanes[i] = peek->ranges[first + i].lane;
        limits[i] = (int64_t)peek->ranges[first + i].limit;
    }
    return read_jobs(store, &query, peek);
}

/* With below_priority 2, reads priority 0 and then 1. */
static int peek_admitted(mysql_store *store, jobq_peek *peek)
{
    const jobq_peek_range *range = &peek->ranges[0];
    int64_t ranks[JOBQ__TOP_PRIORITY + 1];
    const size_t count = (size_t)jobq__min(range->below_priority, JOBQ__TOP_PRIORITY + 1);
    const mysql_call query = {.sql = SQL_ADMITTED_PEEK,
                              .args = ARGS(bytes_arg(peek->queue), int_list_arg(ranks, count),
                                           int_arg((int64_t)range->limit)),
                              .repeat = count};

    /* Admitted jobs have the even rank of their priority. */
    for (size_t priority = 0; priority < count; priority++)
        ranks[priority] = jobq__sql_rank((int)priority) & ~1;
    return read_jobs(store, &query, peek);
}

static int peek_ranges(mysql_store *store, void *context)
{
    jobq_peek *peek = context;
    int rc = 0;

    if (!peek->ranges[0].lane.p)
        return peek_admitted(store, peek);
    for (size_t first = 0; first < peek->range_count && rc == 0; first += LANES_PER_QUERY)
        rc = peek_blocked(store, peek, first);
    return rc;
}

int jobq__mysql_peek(void *handle, jobq_peek *peek)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, peek_ranges, peek);
}

/* ---- moves ----------------------------------------------------------------------------------- */

/* The parameters of SQL_JOBS_MOVE. */
typedef struct {
    int64_t seqs[MOVES_PER_QUERY];
    jobq_slice lanes[MOVES_PER_QUERY];
    int64_t due_times[MOVES_PER_QUERY];
    int64_t admissions[MOVES_PER_QUERY];
    int64_t go_first[MOVES_PER_QUERY];
    size_t count;
} move_lists;

static void add_move(mysql_store *store, move_lists *lists, const jobq_move *move,
                     mysql_journal_job *job)
{
    const size_t i = lists->count++;

    lists->seqs[i] = move->job->sequence;
    lists->lanes[i] = move->lane;
    lists->due_times[i] = move->available_at_ms;
    lists->admissions[i] = move->admission;
    lists->go_first[i] = move->goes_first;
    if (job->admission & JOBQ_ADMISSION_ADMITTED)
        jobq__mysql_journal_end_admission(store, job);
    /* Report the job's arrival in its new lane. jobq__mysql_journal_arrival would also put the job
     * at the end of the lane, but the caller has chosen its position. */
    jobq__mysql_journal_add(
        store, job->queue,
        (jobq_journal_entry){.kind = JOBQ_JOURNAL_ARRIVAL, .group = move->lane, .count = 1});
}

static const jobq_move *find_move(const jobq_move *moves, size_t count, int64_t seq)
{
    for (size_t i = 0; i < count; i++)
        if (moves[i].job->sequence == seq)
            return &moves[i];
    return NULL;
}

static bool is_unchanged_since_peek(const jobq_peeked_job *peeked, const mysql_journal_job *job,
                                    int64_t available_at_ms)
{
    return peeked->available_at_ms == available_at_ms &&
           jobq__slice_equal(peeked->lane, job->group) &&
           (peeked->admission & JOBQ_ADMISSION_ADMITTED) ==
               (job->admission & JOBQ_ADMISSION_ADMITTED);
}

static int update_jobs(mysql_store *store, const move_lists *lists)
{
    const size_t count = lists->count;
    const mysql_call call = {
        .sql = SQL_JOBS_MOVE,
        .args = ARGS(int_list_arg(lists->seqs, count), bytes_list_arg(lists->lanes, count),
                     int_list_arg(lists->due_times, count), int_list_arg(lists->admissions, count),
                     int_list_arg(lists->go_first, count)),
        .repeat = jobq__mysql_padded_length(count)};

    return jobq__mysql_run_call(store, &call);
}

static int move_chunk(mysql_store *store, jobq_slice queue, const jobq_move *moves, size_t count)
{
    enum { SEQ, AVAILABLE_AT, FIRST_JOURNAL_COLUMN };
    int64_t seqs[MOVES_PER_QUERY];
    move_lists lists = {0};
    jobq__sql_rows *rows;
    int rc;

    for (size_t i = 0; i < count; i++)
        seqs[i] = moves[i].job->sequence;
    rc = jobq__mysql_select(store, SQL_MOVABLE_LOCK,
                            ARGS(int_list_arg(seqs, count), bytes_arg(queue)), &rows);
    while (rc == 0 && lists.count < count && rows->next(rows)) {
        const jobq_move *move = find_move(moves, count, rows->integer(rows, SEQ));
        mysql_journal_job job;

        rc = jobq__mysql_read_journal_job(store, rows, FIRST_JOURNAL_COLUMN, &job);
        if (rc == 0 && move &&
            is_unchanged_since_peek(move->job, &job, rows->integer(rows, AVAILABLE_AT)))
            add_move(store, &lists, move, &job);
    }
    return rc < 0 || lists.count == 0 ? rc : update_jobs(store, &lists);
}

int jobq__mysql_move_jobs(mysql_store *store, jobq_slice queue, const jobq_move *moves,
                          size_t count)
{
    int rc = 0;

    for (size_t first = 0; first < count && rc == 0; first += MOVES_PER_QUERY)
        rc = move_chunk(store, queue, moves + first,
                        count - first < MOVES_PER_QUERY ? count - first : MOVES_PER_QUERY);
    return rc;
}
