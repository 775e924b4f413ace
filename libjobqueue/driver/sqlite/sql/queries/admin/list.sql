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
-- include: admin/find.sql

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

-- ---- ready jobs ---------------------------------------------------------------------------------

-- A job counts as ready as soon as its delay or its worker's lease has ended, even before
-- maintenance has moved it. The query therefore takes the next :limit jobs from each place where a
-- ready job can be, and merges them.

-- name: list_ready
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH ready AS (
    SELECT rank AS sort_rank, available_at AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_ready
    WHERE queue = :queue
        AND (rank, available_at, seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY rank, available_at, seq
    LIMIT :limit
),
rescued AS (
    SELECT rank AS sort_rank, available_at AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_rescued
    WHERE queue = :queue
        AND (rank, available_at, seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY rank, available_at, seq
    LIMIT :limit
),
-- Delayed jobs are indexed by time and not by rank, so they are read in two parts. Those with the
-- cursor's rank are already in order. Only those with later ranks need a sort.
due_with_same_rank AS (
    SELECT rank AS sort_rank, due AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND due <= :now
        AND :after_rank >= 0 -- skips the scan on the first page, whose cursor is negative
        AND rank = :after_rank
        AND (due, seq) > (:after_time, :after_seq)
    ORDER BY due, seq
    LIMIT :limit
),
due_with_later_rank AS (
    SELECT rank AS sort_rank, due AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND due <= :now
        AND rank > :after_rank
        AND :after_rank < {RANKS} - 1 -- skips the scan if there is no later rank
    ORDER BY rank, due, seq
    LIMIT :limit
),
held_by_dead_workers AS (
    SELECT job.rank AS sort_rank, job.available_at AS sort_time, job.seq AS sort_seq, job.seq
    FROM jobqueue_worker worker
    CROSS JOIN jobqueue_reserved reservation
        ON reservation.worker = worker.key AND reservation.queue = :queue
    CROSS JOIN jobqueue_job job ON job.seq = reservation.seq
    WHERE NOT {is_alive(worker)}
        AND (job.rank, job.available_at, job.seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY job.rank, job.available_at, job.seq
    LIMIT :limit
),
page AS (
    SELECT * FROM ready
    UNION ALL SELECT * FROM rescued
    UNION ALL SELECT * FROM due_with_same_rank
    UNION ALL SELECT * FROM due_with_later_rank
    UNION ALL SELECT * FROM held_by_dead_workers
    ORDER BY sort_rank, sort_time, sort_seq
    LIMIT :limit
)
{select_jobs_of(page)};

-- ---- dead jobs ----------------------------------------------------------------------------------

-- The index of dead jobs is sorted by reason first, and only then by time. To avoid sorting all of
-- them, the query takes the newest :limit jobs of each reason, and merges those. With a limit of 2:
--
--   reason     died_at              taken         page
--   failed     10:05, 10:02, 10:01  10:05, 10:02  10:05
--   cancelled  10:04, 10:03, 10:00  10:04, 10:03  10:04
--
-- Sort keys ascend. To get the newest job first, this listing negates the time and seq in its sort
-- key, and so in the cursor (:after_*).

-- fragment: select_distinct_reasons(is_in_queue)
-- The body of the recursive table `reasons`. Unlike SELECT DISTINCT, it jumps from each code to the
-- next with one index lookup. Its last row is NULL, which matches no job.
SELECT min(reason) FROM jobqueue_job WHERE state = {DEAD} AND {is_in_queue}
UNION ALL
SELECT (
    SELECT min(reason)
    FROM jobqueue_job
    WHERE state = {DEAD} AND {is_in_queue} AND reason > previous.code
)
FROM reasons previous
WHERE previous.code IS NOT NULL

-- fragment: select_newest_with_reason(code, is_in_queue)
SELECT seq
FROM jobqueue_job
WHERE state = {DEAD}
    AND {is_in_queue}
    AND reason = {code}
    AND (died_at, seq) < (-:after_time, -:after_seq) -- older than the previous page
    AND (:min_age <= 0 OR died_at <= :now - :min_age)
ORDER BY died_at DESC, seq DESC
LIMIT :limit

-- fragment: select_dead_jobs(is_in_queue)
WITH RECURSIVE reasons (code) AS (
    {select_distinct_reasons({is_in_queue})}
),
page AS (
    SELECT 0 AS sort_rank, -job.died_at AS sort_time, -job.seq AS sort_seq, job.seq
    FROM reasons
    CROSS JOIN jobqueue_job job
        ON job.seq IN ({select_newest_with_reason(reasons.code, {is_in_queue})})
    WHERE :reason = 0 -- the caller wants all reasons
        OR :reason = reasons.code
        OR (:reason = {REASON_ANY_FAILURE} AND reasons.code <> {REASON_CANCELLED})
    ORDER BY sort_time, sort_seq
    LIMIT :limit
)
{select_jobs_of(page)}

-- name: list_dead
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
-- params: reason, min_age
{select_dead_jobs(queue = :queue)};

-- name: list_dead_in_all_queues
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
-- params: reason, min_age
{select_dead_jobs(true)};

-- ---- retrying jobs ------------------------------------------------------------------------------

-- "Retrying" is not a stored state, so it is derived from a job's counters.

-- fragment: is_retrying_a_step(job)
-- When a step fails, the job gets an error and is delayed for the backoff, but `failures` stays 0.
-- A job that its handler has ever released is left out, because the release may be what delays it.
({job}.releases = 0
    AND {unreserved_state({job})} = {DELAYED}
    AND EXISTS (SELECT 1 FROM jobqueue_error WHERE seq = {job}.seq))

-- fragment: select_retrying_jobs
SELECT job.seq
FROM jobqueue_job job INDEXED BY jobqueue_job_retrying
WHERE job.queue = :queue
    AND {may_be_retrying} -- the condition of that partial index (common.sql)
    AND (job.failures + job.crashes > 0 OR {is_retrying_a_step(job)})
    -- The next try has not begun.
    AND job.seq NOT IN (
        SELECT reservation.seq
        FROM jobqueue_worker worker
        CROSS JOIN jobqueue_reserved reservation
            ON reservation.worker = worker.key AND reservation.queue = :queue
        WHERE {is_alive(worker)}
    )

-- name: list_retrying
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH page AS (
    SELECT 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq, seq
    FROM ({select_retrying_jobs})
    WHERE seq > :after_seq
    ORDER BY seq
    LIMIT :limit
)
{select_jobs_of(page)};
