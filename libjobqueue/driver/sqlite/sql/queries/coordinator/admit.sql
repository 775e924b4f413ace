-- SPDX-License-Identifier: MIT
--
-- Blocking and admitting jobs.

-- ---- 1. blocking -------------------------------------------------------------------------------

-- name: block_job
-- A job that still has flags from an earlier admission has already waited for its turn, so it goes
-- to the front of its group.
-- params: seq
INSERT OR IGNORE INTO jobqueue_blocked (queue, group_name, rank, available_at, seq)
SELECT queue,
    group_name,
    CASE WHEN admission <> 0 THEN {front_rank(job)} ELSE job.rank END AS rank,
    available_at,
    seq
FROM jobqueue_job job
WHERE seq = :seq;

-- fragment: latest_future_time_in_group(job)
-- Blocked jobs are already due, so this is NULL unless the system clock was set back.
(
    SELECT max(blocked.available_at)
    FROM jobqueue_blocked blocked
    WHERE blocked.queue = {job}.queue
        AND blocked.group_name = {job}.group_name
        AND blocked.rank = {job}.rank
        AND blocked.available_at > :now
)

-- name: keep_group_order
-- Runs before jobs are blocked, and normally changes nothing. But if a job was blocked at 10:05 and
-- the clock now says 10:00, the new jobs also get 10:05, so that they cannot overtake it.
-- params: first_seq, last_seq, now
UPDATE jobqueue_job AS job
SET available_at = {latest_future_time_in_group(job)}
WHERE seq BETWEEN :first_seq AND :last_seq
    AND available_at < {latest_future_time_in_group(job)};

-- ---- 2. admitting ------------------------------------------------------------------------------

-- The next three statements run for each job, which is then added to jobqueue_ready.

-- name: first_blocked
-- params: queue, group_name
SELECT rank, available_at, seq
FROM jobqueue_blocked
WHERE queue = :queue AND group_name = :group_name
ORDER BY rank, available_at, seq
LIMIT 1;

-- name: delete_blocked
-- params: queue, group_name, rank, available_at, seq
DELETE FROM jobqueue_blocked
WHERE queue = :queue
    AND group_name = :group_name
    AND rank = :rank
    AND available_at = :available_at
    AND seq = :seq;

-- name: admit_job
-- params: queue, group_name, rank, available_at, seq, flags, now
UPDATE jobqueue_job
SET admission = :flags,
    rank = {admitted_rank},
    due_since = coalesce(nullif(due_since, 0), available_at),
    available_at = :now
WHERE seq = :seq
    -- The blocked job may have been deleted by hand, and its seq given to another job.
    AND queue = :queue
    AND group_name = :group_name
    AND available_at = :available_at
    AND state = {LIVE}
    -- It is not admitted yet.
    AND admission IN (0, {ADMISSION_WATCHED});

-- name: insert_shortfall
-- params: queue, group_name, flags, missing_count, mark
INSERT INTO jobqueue_journal (queue, kind, group_name, old_admission, job_count, mark)
VALUES (:queue, {JOURNAL_SHORTFALL}, :group_name, :flags, :missing_count, :mark);
