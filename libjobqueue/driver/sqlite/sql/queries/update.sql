-- SPDX-License-Identifier: MIT
--
-- Updating jobs by id. `deadline_base` is the time from which relative deadlines, such as the
-- expiry, count.

-- name: find_job_to_update
-- The last column is the job's result (jobq_update_params).
-- params: id, now, action, states, only_plain, fence
SELECT seq, state, CASE
    WHEN :only_plain AND (journaled OR has_attachments) THEN {EPENDING}
    WHEN :action = {UPDATE_DELETE} THEN 0
    WHEN keep_until BETWEEN 1 AND :now THEN {ELIMIT}
    WHEN id <> ({key_owner(j.queue, j.unique_key)}) AND (state = {DEAD} OR {is_successor(j)})
        THEN {EEXISTS}
    WHEN state = {LIVE} AND awaited IS NOT NULL THEN {EINVAL}
    ELSE 0 END
FROM jobqueue_job j
WHERE id = :id AND :states & (1 << {unreserved_state}) AND CAST(fence AS INTEGER) <= :fence
    AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved r WHERE r.seq = j.seq);

-- name: edit_job
-- params: seq, header, body
UPDATE jobqueue_job SET header = :header, body = :body, has_detail = 1 WHERE seq = :seq;

-- name: retry_dead_job
-- params: seq, now
UPDATE jobqueue_job
SET state = {LIVE}, key_state = {KEY_OWNED}, reason = 0, died_at = NULL, keep_until = NULL,
    group_name = {group_without_suffix},
    deadline_base = :now, available_at = :now, rank = rank | 1, {reset_counters}
WHERE seq = :seq;

-- name: use_capacity
-- A cancelled job occupies capacity again when it is retried.
-- params: seq
UPDATE jobqueue_queue SET remaining = remaining - 1
WHERE id = (SELECT queue FROM jobqueue_job WHERE seq = :seq AND reason = {REASON_CANCELLED})
    AND remaining > 0;
