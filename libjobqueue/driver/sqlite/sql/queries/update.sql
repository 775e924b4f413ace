-- SPDX-License-Identifier: MIT
--
-- An operator's actions on a job: retry it, run it now, or delete it (see update.c). `seq` is the
-- job's primary key. Names in braces are C constants, or fragments from common.sql.

-- name: find_job_to_update
-- Checks whether :action may be applied to the job :id.
--
-- Returns no row if a worker has reserved the job, or if its state is not in the bit mask :states.
-- It also returns none if the job has run since the caller read it: `fence` counts the job's
-- deliveries, and :fence is the count that the caller saw.
--
-- The last column is 0 if the action is allowed, and otherwise an error code:
-- - EPENDING: the job belongs to a batch or chain (`journaled`), or has saved intermediate results
--   (attachments). The caller has set :only_plain because it handles such jobs separately.
-- - ELIMIT: the job's retention has ended, so it only awaits its deletion.
-- - EEXISTS: another job owns the job's unique key. Either that job took the key after this one
--   died, or this one is a "successor", which was pushed to run after the owner.
-- - EINVAL: the job waits for a message or child job (`awaited`), so it cannot simply run now.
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
-- Replaces the payload with one that the operator has edited. has_detail says that the job has rows
-- in other tables, here the history entry that the caller adds for the edit.
-- params: seq, header, body
UPDATE jobqueue_job SET header = :header, body = :body, has_detail = 1 WHERE seq = :seq;

-- name: retry_dead_job
-- Makes a dead (permanently failed) job unfinished (LIVE) again, as if it had just been pushed.
-- Relative deadlines, such as its expiry, count from deadline_base, and so start again.
--
-- The job must also pass its concurrency and rate limits again, which reverts two of their effects:
-- - A limit on the job's name or tag may have appended a suffix to group_name. It is removed.
-- - Jobs are sorted by `rank`. Each priority has an even rank for jobs that have passed their
--   limits, and the next odd one for all others. `rank | 1` selects the odd one.
-- params: seq, now
UPDATE jobqueue_job
SET state = {LIVE}, key_state = {KEY_OWNED}, reason = 0, died_at = NULL, keep_until = NULL,
    group_name = {group_without_suffix},
    deadline_base = :now, available_at = :now, rank = rank | 1, {reset_counters}
WHERE seq = :seq;

-- name: use_capacity
-- A queue can have a capacity, a maximum number of jobs, of which `remaining` are free. A dead job
-- keeps its place unless it was cancelled. Only the retry of a cancelled job thus takes a new one.
-- params: seq
UPDATE jobqueue_queue SET remaining = remaining - 1
WHERE id = (SELECT queue FROM jobqueue_job WHERE seq = :seq AND reason = {REASON_CANCELLED})
    AND remaining > 0;
