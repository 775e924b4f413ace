-- SPDX-License-Identifier: MIT
--
-- Statements that add a job to a waiting line, remove it from one, or delete it. Several operations
-- share them. Names in braces are constants or SQL fragments, mostly from common.sql.
--
-- A job is a row of jobqueue_job. `seq` is its primary key, and `rank` is its priority as a sort
-- key. While it waits, it also has a small row, its entry, in one of these tables:
--
--   jobqueue_ready    it can run now
--   jobqueue_rescued  it can run now, and was recovered from a dead worker
--   jobqueue_delayed  it is not due yet
--   jobqueue_blocked  it waits for the concurrency or rate limits of its group, such as a customer

-- name: find_queue
-- params: name
SELECT id FROM jobqueue_queue WHERE name = :name;

-- name: insert_queue
-- params: name
INSERT INTO jobqueue_queue (name) VALUES (:name);

-- fragment: entry_of_job
SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq = :seq

-- name: add_to_ready
-- A job that has a group may become ready only after the group's limits have let it through, which
-- sets the flag ADMISSION_ADMITTED. Until then, this inserts nothing.
-- params: seq
INSERT INTO jobqueue_ready (queue, rank, available_at, seq)
{entry_of_job} AND (group_name IS NULL OR admission & {ADMISSION_ADMITTED});

-- name: add_to_rescued
-- params: seq
INSERT INTO jobqueue_rescued (queue, rank, available_at, seq) {entry_of_job};

-- name: add_to_delayed
-- params: seq
INSERT INTO jobqueue_delayed (queue, rank, due, seq) {entry_of_job};

-- name: add_to_blocked
-- :goes_first is 0 or 1. Subtracting RANKS, the number of possible ranks, puts the job ahead of
-- every priority.
-- params: seq, goes_first
INSERT INTO jobqueue_blocked (queue, group_name, rank, available_at, seq)
SELECT queue, group_name, rank - :goes_first * {RANKS}, available_at, seq
FROM jobqueue_job WHERE seq = :seq;

-- name: remove_from_ready
-- params: seq
DELETE FROM jobqueue_ready WHERE (queue, rank, available_at, seq) = ({entry_of_job});

-- name: remove_from_rescued
-- params: seq
DELETE FROM jobqueue_rescued WHERE (queue, rank, available_at, seq) = ({entry_of_job});

-- name: remove_from_delayed
-- params: seq
DELETE FROM jobqueue_delayed
WHERE (due, seq) = (SELECT available_at, seq FROM jobqueue_job WHERE seq = :seq);

-- name: remove_from_blocked
-- The job's row does not say whether add_to_blocked has subtracted RANKS, so is_blocked_entry looks
-- for the entry under both ranks.
-- params: seq
DELETE FROM jobqueue_blocked WHERE (queue, group_name, rank, available_at, seq) = (
    SELECT b.queue, b.group_name, b.rank, b.available_at, b.seq
    FROM jobqueue_job j CROSS JOIN jobqueue_blocked b
    WHERE j.seq = :seq AND {is_blocked_entry(b, j)});

-- name: make_due
-- params: seq, now
UPDATE jobqueue_job SET available_at = min(available_at, :now) WHERE seq = :seq;

-- name: append_history
-- params: seq, entry
INSERT INTO jobqueue_history (seq, position, entry)
VALUES (:seq, (SELECT ifnull(max(position), 0) + 1 FROM jobqueue_history WHERE seq = :seq), :entry);

-- name: trim_history
-- params: seq
DELETE FROM jobqueue_history
WHERE seq = :seq
    AND position <= (SELECT max(position) FROM jobqueue_history WHERE seq = :seq) - {HISTORY_MAX};

-- name: release_key
-- Gives up the job's unique key, which keeps duplicates of the job out of the queue. If another job
-- waits for the key, the trigger jobqueue_key_released makes that job the owner.
-- params: seq
UPDATE jobqueue_job AS j SET key_state = {KEY_RELEASED}
WHERE seq = :seq AND {owns_or_awaits_key(j)};

-- name: delete_simple_job
-- The fast path, which deletes most jobs in one statement. It deletes nothing in two cases:
--
-- 1. The job's end must be reported, to free its place in a limit (`admission` is not 0) or to
--    advance its batch or chain (`journaled`). The caller then writes the report to
--    jobqueue_journal, and tries again with :is_reported = 1.
-- 2. The job has a unique key, or rows in other tables: an error, history or result (has_detail),
--    or saved step results and signals (has_attachments). The caller then uses release_key and the
--    statements below.
-- params: seq, is_reported
DELETE FROM jobqueue_job
WHERE seq = :seq AND NOT has_detail AND NOT has_attachments AND unique_key IS NULL
    AND (:is_reported OR NOT (admission OR journaled));

-- name: delete_job
-- Few jobs have attachments, so the caller tries this statement first. If the job remains, the
-- caller deletes its attachments and runs the statement again.
-- params: seq
DELETE FROM jobqueue_job WHERE seq = :seq AND NOT has_attachments;

-- name: delete_error
-- params: seq
DELETE FROM jobqueue_error WHERE seq = :seq;

-- name: delete_history
-- params: seq
DELETE FROM jobqueue_history WHERE seq = :seq;

-- name: delete_result
-- params: seq
DELETE FROM jobqueue_result WHERE seq = :seq;
