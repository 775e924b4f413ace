-- SPDX-License-Identifier: MIT
--
-- Lists jobs by state, page by page.
--
-- Listings use keyset pagination. A job's sort key has three parts, of which a listing sets those
-- that it does not need to 0:
--
--   sort_rank  the priority, most urgent first
--   sort_time  a time, such as when the job is due
--   sort_seq   the job's primary key, `seq`, which breaks ties
--
-- The cursor (:after_rank, :after_time, :after_seq) is the sort key of the previous page's last
-- job. For the first page, it is lower than any real key.
--
-- All listings share one parameter list, whose first five are for reading a job (find.sql).
-- include: find.sql

-- fragment: select_jobs_of(page)
-- A listing first selects only the sort key and `seq` of each job. This then loads those jobs.
SELECT {job_columns}, sort_rank, sort_time, sort_seq
FROM {page}
CROSS JOIN jobqueue_job job ON job.seq = {page}.seq
{join_queue_reservation_and_worker}
ORDER BY sort_rank, sort_time, sort_seq

-- name: list_done
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH page AS (
    SELECT 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_job
    WHERE state = {DONE}
        AND queue = :queue
        AND seq > :after_seq
    ORDER BY seq
    LIMIT :limit
)
{select_jobs_of(page)};

-- name: list_reserved
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH page AS (
    SELECT 0 AS sort_rank, 0 AS sort_time, reservation.seq AS sort_seq, reservation.seq
    FROM jobqueue_worker worker
    CROSS JOIN jobqueue_reserved reservation
        ON reservation.worker = worker.key AND reservation.queue = :queue
    WHERE {is_alive(worker)} -- the jobs of a dead worker are listed as ready
        AND reservation.seq > :after_seq
    ORDER BY reservation.seq
    LIMIT :limit
)
{select_jobs_of(page)};

-- name: list_delayed
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH page AS (
    SELECT 0 AS sort_rank, due AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND +due > :now -- the plus makes the index search start at the cursor instead of at :now
        AND (due, seq) > (:after_time, :after_seq)

    UNION ALL

    -- A successor also counts as delayed.
    SELECT 0 AS sort_rank, available_at AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_job job
    WHERE queue = :queue
        AND {is_successor(job)}
        AND (available_at, seq) > (:after_time, :after_seq)

    ORDER BY sort_time, sort_seq
    LIMIT :limit
)
{select_jobs_of(page)};

-- fragment: end_of_group(name)
-- An upper bound for the lanes of a group. Both "acme" and "acme" + LANE_SEPARATOR + a suffix sort
-- before "acme" + the next character. NULL gives a blob, which sorts after every string.
ifnull({name} || char({LANE_SEPARATOR} + 1), x'')

-- name: list_blocked
-- Blocked jobs are sorted by lane, so the cursor also has :after_group. To list only one group, the
-- caller starts the cursor at that group and sets :group_name.
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
-- params: reason, min_age, group_name, after_group
SELECT {job_columns},
    blocked.rank AS sort_rank,
    blocked.available_at AS sort_time,
    blocked.seq AS sort_seq
FROM jobqueue_blocked blocked
CROSS JOIN jobqueue_job job ON job.seq = blocked.seq
{join_queue_reservation_and_worker}
WHERE blocked.queue = :queue
    AND blocked.group_name < {end_of_group(:group_name)}
    AND (blocked.group_name, blocked.rank, blocked.available_at, blocked.seq)
        > (:after_group, :after_rank, :after_time, :after_seq)
ORDER BY blocked.group_name, blocked.rank, blocked.available_at, blocked.seq
LIMIT :limit;
