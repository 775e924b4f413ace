-- SPDX-License-Identifier: MIT
--
-- An operator's actions on a job: retry it, run it now, or delete it (see update.c). `seq` is the
-- job's primary key. Names in braces are C constants, or fragments from common.sql.

-- name: find_job_to_update
-- Finds an unreserved job whose state is in the bit mask :states, unless it has run since the
-- caller read its delivery counter, the fence. The last column is 0, or why the action is refused:
-- - EPENDING: :only_plain is set, and the job needs more cleanup by the caller. It belongs to a
--   batch or chain (`journaled`) or has saved intermediate results (attachments).
-- - ELIMIT: its retention has ended.
-- - EEXISTS: the job is dead or waits for its unique key (a successor), and another job owns that
--   key.
-- - EINVAL: it waits for a message or child job (`awaited`), not for a time.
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
-- Replaces the payload. has_detail is set because the caller adds a history entry.
-- params: seq, header, body
UPDATE jobqueue_job SET header = :header, body = :body, has_detail = 1 WHERE seq = :seq;

-- name: retry_dead_job
-- The job starts as if it had just been pushed. Relative deadlines, such as its expiry, count from
-- deadline_base. It must pass its concurrency and rate limits again, so two of their effects are
-- reverted: a suffix on its group name, and the cleared lowest bit of `rank` (the priority as a
-- sort key), which had put it ahead of other jobs.
-- params: seq, now
UPDATE jobqueue_job
SET state = {LIVE}, key_state = {KEY_OWNED}, reason = 0, died_at = NULL, keep_until = NULL,
    group_name = {group_without_suffix},
    deadline_base = :now, available_at = :now, rank = rank | 1, {reset_counters}
WHERE seq = :seq;

-- name: use_capacity
-- Reduces the queue's free capacity before a cancelled job is retried. Other dead jobs already
-- count against the capacity.
-- params: seq
UPDATE jobqueue_queue SET remaining = remaining - 1
WHERE id = (SELECT queue FROM jobqueue_job WHERE seq = :seq AND reason = {REASON_CANCELLED})
    AND remaining > 0;
