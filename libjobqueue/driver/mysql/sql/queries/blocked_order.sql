-- SPDX-License-Identifier: MIT
--
-- Keeps blocked jobs, which wait for a rate or concurrency limit, in order when the server's clock
-- is set back (blocked_order.c). Jobs of the same group (block_key) and priority (rank) run in the
-- order of available_at, and then of their primary key (seq):
--
--     seq  available_at
--     1    10:05
--     2    10:00         pushed after the clock was set back, so it would overtake job 1
--
-- overtaking_jobs_get returns job 2 with the time 10:05, and available_at_set gives it that time.
--
-- {x} inserts a constant or a fragment of SQL. common.sql explains the notation.

-- name: overtaking_jobs_get
-- :ids are the jobs that have just been blocked.
-- params: ids
SELECT j.seq,
    (
        SELECT other.available_at
        FROM jobqueue_job other FORCE INDEX (jobqueue_job_state)
        WHERE other.state_or_worker = {STATE_BLOCKED}
            AND other.queue = j.queue
            AND other.block_key = j.block_key
            AND other.rank = j.rank
        -- Sorting by the columns of the index makes the server read only one entry.
        ORDER BY other.state_or_worker DESC, other.queue DESC, other.block_key DESC,
            other.rank DESC, other.available_at DESC
        LIMIT 1
    ) AS latest_in_group,
    j.available_at
FROM jobqueue_job j FORCE INDEX (jobqueue_job_id)
WHERE j.id IN (:ids)
    AND j.state_or_worker = {STATE_BLOCKED}
-- A blocked job is already due, so a time in the future shows that the clock was set back.
HAVING latest_in_group > GREATEST(available_at, {now})
ORDER BY latest_in_group;

-- name: available_at_set
-- params: seqs, available_at
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET available_at = :available_at WHERE seq IN (:seqs);
