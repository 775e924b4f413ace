-- SPDX-License-Identifier: MIT
--
-- Statements that several operations share. Names in braces are constants or fragments
-- (common.sql).
--
-- - `seq` is a job's primary key, and `rank` is its priority as a sort key.
-- - A waiting job has an entry in the table of its state: jobqueue_ready, jobqueue_delayed,
--   jobqueue_rescued (recovered from a dead worker) or jobqueue_blocked (waiting for the limits of
--   its group, such as a customer).
-- - has_detail says that the job has an error, history or result in another table, and
--   has_attachments that it has key-value pairs, such as intermediate results.

-- name: find_queue
-- params: name
SELECT id FROM jobqueue_queue WHERE name = :name;

-- name: insert_queue
-- params: name
INSERT INTO jobqueue_queue (name) VALUES (:name);

-- fragment: entry_of_job
SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq = :seq

-- name: add_to_ready
-- Inserts nothing for a job that has a group and has not passed its limits (is not admitted) yet.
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
-- Releases the job's unique key. The trigger jobqueue_key_released passes it to the job that waits
-- for it, if any.
-- params: seq
UPDATE jobqueue_job AS j SET key_state = {KEY_RELEASED}
WHERE seq = :seq AND {owns_or_awaits_key(j)};

-- name: delete_simple_job
-- Deletes the job only if nothing else needs to be cleaned up. The end of a job that counts against
-- a limit (`admission`) or belongs to a batch or chain (`journaled`) must first be reported in
-- jobqueue_journal. :is_reported says that this has been done.
-- params: seq, is_reported
DELETE FROM jobqueue_job
WHERE seq = :seq AND NOT has_detail AND NOT has_attachments AND unique_key IS NULL
    AND (:is_reported OR NOT (admission OR journaled));

-- name: delete_job
-- If this deletes nothing, the caller deletes the job's attachments and repeats it.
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
