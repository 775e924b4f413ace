-- SPDX-License-Identifier: MIT
--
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
