-- SPDX-License-Identifier: MIT
--
-- Keeping blocked jobs in order when the server's clock is set back.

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
