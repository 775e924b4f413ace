-- SPDX-License-Identifier: MIT
--
-- Retrying dead jobs. A dead job cannot be retried if its retention has ended or another job now
-- owns its unique key. `deadline_base` is the time from which relative deadlines, such as the
-- expiry, count.

-- name: find_dead_job
-- params: id, now
SELECT seq, keep_until BETWEEN 1 AND :now AS is_expired,
    EXISTS ({key_owner(j.queue, j.unique_key)}) AS has_key_conflict
FROM jobqueue_job j
WHERE id = :id AND state = {DEAD};

-- name: retry_dead_job
-- params: seq, now
UPDATE jobqueue_job
SET state = {LIVE}, key_state = {KEY_OWNED}, reason = 0, died_at = NULL, keep_until = NULL,
    deadline_base = :now, available_at = :now, rank = rank | 1, {reset_counters}
WHERE seq = :seq;
