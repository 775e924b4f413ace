-- SPDX-License-Identifier: MIT
--
-- Lists the jobs of one state, a page at a time. Blocked and dead jobs are in list_blocked.sql and
-- list_dead.sql.
--
-- list.c builds a listing from a page_select* clause and the page_from_* clause of a state:
--
--     SELECT <job columns>, <sort key>
--     FROM (<the next :limit sort keys, from an index>) page JOIN <the rows of those jobs>
--
-- This is keyset pagination. The sort key is (sort_rank, sort_time, sort_seq), with 0 for a part
-- that a listing does not sort by. The "cursor" (:after_rank, :after_time, :after_seq) is the key
-- of the previous page's last job.
--
-- list.c passes parameters by position, so a clause may declare some that it does not use.
--
-- Most listings use the index jobqueue_job_state, whose columns are:
--
--     state_or_worker   a STATE_* constant, or the key of the worker that has reserved the job
--     queue, block_key  both fixed by the fragment in_queue
--     rank              1, 3, ... 19 for the priorities 9 to 0. A job that a limit has let
--                       through goes first, with the even number below.
--     available_at      when the job is due
--     seq               the primary key
--
-- {x} inserts a constant or a fragment of this file, an included file or common.sql, which explains
-- the notation.

-- include: find.sql

-- name: page_select
-- params: server_start
SELECT {job_columns(j.header, j.body, j.error, j.history, j.result, 0)},
    sort_rank, sort_time, sort_seq

-- name: page_select_without_large
-- params: server_start
SELECT {columns_without_large}, sort_rank, sort_time, sort_seq

-- name: page_select_without_payload
-- params: server_start
SELECT {job_columns(NULL, NULL, NULL, NULL, NULL, 0)}, sort_rank, sort_time, sort_seq

-- fragment: join_page_jobs
-- Follows the derived table `page`, which has the sort keys.
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = page.seq {join_live_worker}
ORDER BY sort_rank, sort_time, sort_seq LIMIT :limit

-- fragment: is_after_cursor
(available_at > :after_time OR (available_at = :after_time AND seq > :after_seq))

-- fragment: next_in_delivery_order
-- Ends a WHERE clause, and selects the next page in the order in which workers would get the jobs.
(`rank` > :after_rank OR (`rank` = :after_rank AND {is_after_cursor}))
ORDER BY `rank`, available_at, seq LIMIT :limit

-- name: page_from_ready
-- Four kinds of job count as ready: ready jobs, those rescued from a dead worker, delayed jobs that
-- are due, and reserved jobs whose lease has expired.
--
-- The condition `rank IN (1, 3, ...)` is true for every delayed job. The index is sorted by rank
-- before available_at, and naming each rank lets the server seek to the due jobs instead of reading
-- all delayed jobs.
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_READY} AND {next_in_delivery_order})
    UNION ALL
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_RESCUED} AND {next_in_delivery_order})
    UNION ALL
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_DELAYED}
        AND `rank` IN (1, 3, 5, 7, 9, 11, 13, 15, 17, 19) AND available_at <= {now}
        AND {next_in_delivery_order})
    UNION ALL
    (SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_worker w
     STRAIGHT_JOIN jobqueue_job FORCE INDEX (jobqueue_job_state) ON state_or_worker = w.worker
     WHERE {in_queue(:queue)} AND {lease_expiry(w)} <= {now} AND {next_in_delivery_order})
) page {join_page_jobs};

-- fragment: delayed_of_rank(rank)
-- jobqueue_job_state is in order of time only within a rank, so each rank is read separately.
(SELECT seq, 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE {in_queue(:queue)} AND `rank` = {rank} AND state_or_worker = {STATE_DELAYED}
    AND available_at > {now} AND {is_after_cursor}
 ORDER BY available_at, seq LIMIT :limit)

-- name: page_from_delayed
-- Lists delayed jobs by due time, including those that wait for a unique key (successors).
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    {delayed_of_rank(1)} UNION ALL {delayed_of_rank(3)} UNION ALL
    {delayed_of_rank(5)} UNION ALL {delayed_of_rank(7)} UNION ALL
    {delayed_of_rank(9)} UNION ALL {delayed_of_rank(11)} UNION ALL
    {delayed_of_rank(13)} UNION ALL {delayed_of_rank(15)} UNION ALL
    {delayed_of_rank(17)} UNION ALL {delayed_of_rank(19)} UNION ALL
    (SELECT seq, 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq
     FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
     WHERE {in_queue(:queue)} AND state_or_worker = {STATE_SUCCESSOR} AND {is_after_cursor}
     ORDER BY available_at, seq LIMIT :limit)
) page {join_page_jobs};

-- name: page_from_reserved
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    SELECT seq, 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq
    FROM jobqueue_worker w
    STRAIGHT_JOIN jobqueue_job FORCE INDEX (jobqueue_job_state) ON state_or_worker = w.worker
    WHERE {lease_expiry(w)} > {now} AND queue = :queue AND seq > :after_seq
    ORDER BY seq LIMIT :limit
) page {join_page_jobs};

-- name: page_from_retrying
-- retrying_jobs is a table and a WHERE clause, for the jobs that wait for another try.
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    SELECT seq, 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq
    FROM {retrying_jobs} AND seq > :after_seq ORDER BY seq LIMIT :limit
) page {join_page_jobs};

-- name: page_from_done
-- params: server_start, queue, limit, after_rank, after_time, after_seq
FROM (
    SELECT seq, `rank` AS sort_rank, available_at AS sort_time, seq AS sort_seq
    FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE {in_queue(:queue)} AND state_or_worker = {STATE_DONE} AND {next_in_delivery_order}
) page {join_page_jobs};
