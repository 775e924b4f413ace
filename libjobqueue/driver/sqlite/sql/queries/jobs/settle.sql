-- SPDX-License-Identifier: MIT
--
-- Settling a job: its reservation is deleted, and one of the updates below is applied.

-- name: delete_reservation
-- If no row matches, the worker has lost the job.
-- params: seq, nonce, worker
DELETE FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- name: has_reservation
-- The same check for a write that leaves the job reserved, such as a progress report.
-- params: seq, nonce, worker
SELECT 1 FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- fragment: set_delivery_ended
fence = fence + 1,
deliveries = deliveries + 1,
has_detail = has_detail OR :adds_detail

-- name: mark_done
-- For a done job that is kept. Other done jobs are deleted instead.
-- params: seq, adds_detail, keep_until
UPDATE jobqueue_job
SET state = {DONE},
    cancel = 0,
    rescued = 0,
    keep_until = :keep_until,
    {set_delivery_ended}
WHERE seq = :seq;

-- name: clear_body
-- Makes a done job a tombstone. If it has attachments, the caller deletes them and tries again.
-- params: seq
UPDATE jobqueue_job SET body = x'' WHERE seq = :seq AND NOT has_attachments;

-- fragment: set_counters
failures = :failures,
crashes = :crashes,
releases = :releases,
stalls = :stalls,
snoozes = :snoozes,
snoozed_since = :snoozed_since,
snoozed_for = :snoozed_for,
due_since = :due_since,
suspensions = :suspensions

-- name: mark_dead
-- params: seq, adds_detail, failures, crashes, releases, stalls, snoozes, snoozed_since
-- params: snoozed_for, due_since, suspensions, now, reason, keep_ms
UPDATE jobqueue_job
SET state = {DEAD},
    died_at = :now,
    -- The worker may not have seen the cancel request yet.
    reason = CASE WHEN cancel THEN {REASON_CANCELLED} ELSE :reason END,
    cancel = 0,
    rescued = 0,
    keep_until = CASE WHEN :keep_ms > 0 THEN :now + :keep_ms ELSE NULL END,
    {set_counters},
    {set_delivery_ended}
WHERE seq = :seq;

-- name: revise_job
-- Precedes retry_job if the retry has a revision.
-- params: seq, header, body, rank, new_group
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    rank = :rank,
    group_name = ifnull(:new_group, group_name)
WHERE seq = :seq;

-- fragment: rank_before_limits
-- The rank with which the job was pushed (see the table in common.sql).
rank | 1

-- name: retry_job
-- With :is_waiting, the job awaits a key, and :delay is the timeout.
-- params: seq, adds_detail, failures, crashes, releases, stalls, snoozes, snoozed_since
-- params: snoozed_for, due_since, suspensions, now, delay, is_waiting
UPDATE jobqueue_job
SET available_at = CASE
        WHEN cancel THEN :now -- a worker should act on the request promptly
        WHEN :is_waiting AND awaited IS NULL THEN :now -- it has already arrived
        ELSE :now + :delay
    END,
    awaited = CASE WHEN :is_waiting THEN awaited ELSE NULL END,
    rank = {rank_before_limits},
    rescued = 0,
    {set_counters},
    {set_delivery_ended}
WHERE seq = :seq
RETURNING available_at > :now AS is_delayed;

-- name: requeue_job
-- params: seq, adds_detail
UPDATE jobqueue_job SET {set_delivery_ended} WHERE seq = :seq RETURNING rescued;

-- name: return_to_group
-- params: seq, adds_detail, new_group
UPDATE jobqueue_job
SET group_name = ifnull(:new_group, group_name),
    rescued = 0,
    rank = {rank_before_limits},
    {set_delivery_ended}
WHERE seq = :seq
RETURNING group_name IS NOT NULL AS has_group;
