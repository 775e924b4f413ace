-- SPDX-License-Identifier: MIT
--
-- The index of dead jobs is sorted by reason first, and only then by time. To avoid sorting all of
-- them, the query takes the newest :limit jobs of each reason, and merges those. With a limit of 2:
--
--   reason     died_at              taken         page
--   failed     10:05, 10:02, 10:01  10:05, 10:02  10:05
--   cancelled  10:04, 10:03, 10:00  10:04, 10:03  10:04
--
-- Sort keys ascend. To get the newest job first, this listing negates the time and seq in its sort
-- key, and so in the cursor (:after_*).
-- include: find.sql
-- include: list.sql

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
