-- SPDX-License-Identifier: MIT
--
-- The changes to a job's rows that several operations share.

-- ---- queue ids ----------------------------------------------------------------------------------

-- name: find_queue
-- params: name
SELECT id FROM jobqueue_queue WHERE name = :name;

-- name: insert_queue
-- params: name
INSERT INTO jobqueue_queue (name) VALUES (:name);

-- ---- index entries ------------------------------------------------------------------------------

-- Adding and removing a job's index entry. The tables are keyed by the order of delivery, so each
-- statement reads that key from the job.

-- name: add_to_ready
-- Inserts nothing for a job that needs an admission. The caller blocks it instead.
-- params: seq
INSERT INTO jobqueue_ready (queue, rank, available_at, seq)
SELECT queue, rank, available_at, seq
FROM jobqueue_job
WHERE seq = :seq
    AND (group_name IS NULL OR {is_admitted});

-- name: add_to_rescued
-- params: seq
INSERT INTO jobqueue_rescued (queue, rank, available_at, seq)
SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq = :seq;

-- name: is_job_due
-- params: seq, now
SELECT available_at <= :now FROM jobqueue_job WHERE seq = :seq;

-- name: add_to_delayed
-- params: seq
INSERT INTO jobqueue_delayed (queue, rank, due, seq)
SELECT queue, rank, available_at AS due, seq FROM jobqueue_job WHERE seq = :seq;

-- name: add_to_blocked
-- params: seq, goes_first
INSERT INTO jobqueue_blocked (queue, group_name, rank, available_at, seq)
SELECT queue,
    group_name,
    CASE WHEN :goes_first THEN {front_rank(job)} ELSE job.rank END AS rank,
    available_at,
    seq
FROM jobqueue_job job
WHERE seq = :seq;

-- name: remove_from_ready
-- params: seq
DELETE FROM jobqueue_ready
WHERE (queue, rank, available_at, seq) = (
    SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq = :seq
);

-- name: remove_from_rescued
-- params: seq
DELETE FROM jobqueue_rescued
WHERE (queue, rank, available_at, seq) = (
    SELECT queue, rank, available_at, seq FROM jobqueue_job WHERE seq = :seq
);

-- name: remove_from_delayed
-- params: seq
DELETE FROM jobqueue_delayed
WHERE (due, seq) = (SELECT available_at, seq FROM jobqueue_job WHERE seq = :seq);

-- name: remove_from_blocked
-- The job's row does not say which of the two ranks add_to_blocked has chosen, so is_blocked_entry
-- tries both.
-- params: seq
DELETE FROM jobqueue_blocked
WHERE (queue, group_name, rank, available_at, seq) = (
    SELECT entry.queue, entry.group_name, entry.rank, entry.available_at, entry.seq
    FROM jobqueue_job job
    CROSS JOIN jobqueue_blocked entry
    WHERE job.seq = :seq AND {is_blocked_entry(entry, job)}
);

-- name: make_due
-- Ends a delay early. It runs between remove_from_delayed and add_to_ready.
-- params: seq, now
UPDATE jobqueue_job SET available_at = min(available_at, :now) WHERE seq = :seq;

-- ---- details ------------------------------------------------------------------------------------

-- name: set_error
-- params: seq, error
INSERT OR REPLACE INTO jobqueue_error (seq, error) VALUES (:seq, :error);

-- name: set_result
-- params: seq, result
INSERT OR REPLACE INTO jobqueue_result (seq, result) VALUES (:seq, :result);

-- name: set_has_detail
-- params: seq
UPDATE jobqueue_job SET has_detail = 1 WHERE seq = :seq AND NOT has_detail;

-- name: append_history
-- params: seq, entry
INSERT INTO jobqueue_history (seq, position, entry) VALUES (
    :seq,
    (SELECT ifnull(max(position), 0) + 1 FROM jobqueue_history WHERE seq = :seq),
    :entry
);

-- name: trim_history
-- params: seq
DELETE FROM jobqueue_history
WHERE seq = :seq
    AND position <= (SELECT max(position) FROM jobqueue_history WHERE seq = :seq) - {HISTORY_MAX};

-- name: get_history
-- params: seq
SELECT entry FROM jobqueue_history WHERE seq = :seq ORDER BY position LIMIT {HISTORY_MAX};

-- ---- deletion -----------------------------------------------------------------------------------

-- Deleting a job. Most jobs need only the first statement. A job with a unique key or with rows in
-- other tables needs the others, in this order.

-- name: delete_simple_job
-- If this deletes nothing, the caller writes the journal entry and tries again with :is_reported.
-- params: seq, is_reported
DELETE FROM jobqueue_job
WHERE seq = :seq
    AND NOT has_detail
    AND NOT has_attachments
    AND unique_key IS NULL
    AND (:is_reported OR NOT (admission OR journaled));

-- name: release_key
-- The trigger jobqueue_key_released passes the key on to a successor.
-- params: seq
UPDATE jobqueue_job AS job
SET key_state = {KEY_RELEASED}
WHERE seq = :seq AND {owns_or_awaits_key(job)};

-- name: delete_error
-- params: seq
DELETE FROM jobqueue_error WHERE seq = :seq;

-- name: delete_history
-- params: seq
DELETE FROM jobqueue_history WHERE seq = :seq;

-- name: delete_result
-- params: seq
DELETE FROM jobqueue_result WHERE seq = :seq;

-- name: delete_job
-- Few jobs have attachments. If this leaves the job in place, the caller deletes its attachments,
-- clears the flag and runs the statement again.
-- params: seq
DELETE FROM jobqueue_job WHERE seq = :seq AND NOT has_attachments;
