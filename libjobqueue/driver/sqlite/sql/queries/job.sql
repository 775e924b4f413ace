-- SPDX-License-Identifier: MIT
--
-- Steps that several operations share: looking up a queue, adding and removing a job's index entry,
-- storing its details, and deleting it. A job's index entry is its row in jobqueue_ready,
-- jobqueue_rescued, jobqueue_delayed or jobqueue_blocked. Its details are its error, history and
-- result. `seq` is its primary key. `key_state` says whether it owns its unique key, has released
-- it, or waits for it.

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
-- `rank` is the priority as a sort key. Subtracting RANKS puts the job ahead of every priority.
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
-- The trigger jobqueue_key_released passes the key to the job that waits for it, if any.
-- params: seq
UPDATE jobqueue_job AS j SET key_state = {KEY_RELEASED} WHERE seq = :seq AND {claims_key(j)};

-- name: delete_simple_job
-- Deletes the job only if nothing else needs to be cleaned up. The end of a job that counts against
-- a limit (`admission`) or belongs to a batch or chain (`journaled`) must first be reported in
-- jobqueue_journal. :is_reported says that this has been done.
-- params: seq, is_reported
DELETE FROM jobqueue_job
WHERE seq = :seq AND NOT has_detail AND NOT has_attachments AND unique_key IS NULL
    AND (:is_reported OR NOT (admission OR journaled));

-- name: delete_job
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
