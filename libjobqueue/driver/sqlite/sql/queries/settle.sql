-- SPDX-License-Identifier: MIT
--
-- Records the outcome of a job that a worker has reserved.
--
-- A job is a row of jobqueue_job, with the primary key `seq`. Its `state` changes only when it is
-- done or dead. Until then, a second row in a table such as jobqueue_reserved says where it is. In
-- one transaction, settle.c deletes that row, updates the job, and inserts the next such row:
--
--   outcome                 update            the job normally moves to
--   succeeded               mark_done         no table
--   failed permanently      mark_dead         no table
--   runs again in 30 s      retry_job         jobqueue_delayed
--   given back unstarted    requeue_job       jobqueue_ready
--   must wait for a limit   return_to_group   jobqueue_blocked
--
-- `cancel` is a pending cancel request. `rescued` marks a job that was recovered from a dead worker
-- and has not run since. A name in braces is a constant, or a fragment that is defined here.

-- name: delete_reservation
-- :nonce is the random number that the worker was given when it reserved the job. If no row
-- matches, the worker has lost the job, and its outcome is not recorded.
-- params: seq, nonce, worker
DELETE FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- name: has_reservation
-- The same check for a write that leaves the job reserved, such as a progress report.
-- params: seq, nonce, worker
SELECT 1 FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- fragment: set_delivery_ended
-- Both counters count deliveries, but a manual retry resets only `deliveries`. :adds_detail says
-- whether settle.c has stored an error, result or history entry, which have their own tables.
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
-- Follows mark_done if the job is kept only to detect a repeated push of its id. A job with saved
-- steps (attachments) does not match, which tells the caller to delete those and try again.
-- params: seq
UPDATE jobqueue_job SET body = x'' WHERE seq = :seq AND NOT has_attachments;

-- fragment: set_counters
-- The worker computes these counts of how the job's runs have ended (see ../schema/job.sql).
failures = :failures,
crashes = :crashes,
releases = :releases,
stalls = :stalls,
snoozes = :snoozes,
snoozed_since = :snoozed_since,
snoozed_for = :snoozed_for,
suspensions = :suspensions

-- name: mark_dead
-- For a job that has failed permanently. With a :keep_ms of 0, it is kept forever.
-- params: seq, adds_detail, failures, crashes, releases, stalls, snoozes, snoozed_since
-- params: snoozed_for, suspensions, now, reason, keep_ms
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
-- Precedes retry_job if a framework gives the retry a new payload, priority or group. `rank` is the
-- priority as a sort key. A group, such as a customer, shares concurrency and rate limits.
-- params: seq, header, body, rank, new_group
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    rank = :rank,
    group_name = ifnull(:new_group, group_name)
WHERE seq = :seq;

-- fragment: rank_before_limits
-- A job is pushed with an odd rank, such as 5. Once its limits let it run, it gets the rank 4 and
-- so goes ahead of other jobs of its priority. This expression turns both 4 and 5 into 5.
rank | 1

-- name: retry_job
-- Schedules the next run after :delay. With :is_waiting, the job waits for a message or child job,
-- and :delay is the timeout. The column `awaited` names what it waits for, until that arrives.
-- params: seq, adds_detail, failures, crashes, releases, stalls, snoozes, snoozed_since
-- params: snoozed_for, suspensions, now, delay, is_waiting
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
-- The job keeps its position. A `rescued` one returns to jobqueue_rescued.
-- params: seq, adds_detail
UPDATE jobqueue_job SET {set_delivery_ended} WHERE seq = :seq RETURNING rescued;

-- name: return_to_group
-- For a job that must wait for the limits of its group again, or for those of :new_group.
-- params: seq, adds_detail, new_group
UPDATE jobqueue_job
SET group_name = ifnull(:new_group, group_name),
    rescued = 0,
    rank = {rank_before_limits},
    {set_delivery_ended}
WHERE seq = :seq
RETURNING group_name IS NOT NULL AS has_group;
