-- SPDX-License-Identifier: MIT
--
-- Records the outcome of a reserved job. settle.c runs three stages in one transaction:
--
-- 1. It deletes the reservation. If there is none, the worker has lost the job and nothing changes.
-- 2. It stores the job's error and result.
-- 3. It updates the job's row with the query for the outcome. A job that will run again is then
--    added to the table of ready, delayed or blocked jobs.
--
-- `seq` is the job's primary key. ../schema/ describes the other columns. A name in braces is a
-- constant, or a fragment of SQL from this file or common.sql.

-- ---- the reservation ----------------------------------------------------------------------------

-- name: delete_reservation
-- :nonce is the random number that the worker was given when it reserved the job.
-- params: seq, nonce, worker
DELETE FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- name: has_reservation
-- The same check for a write that leaves the job reserved, such as a progress report.
-- params: seq, nonce, worker
SELECT 1 FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- ---- errors and results -------------------------------------------------------------------------

-- name: set_error
-- params: seq, error
INSERT OR REPLACE INTO jobqueue_error (seq, error) VALUES (:seq, :error);

-- name: set_result
-- params: seq, result
INSERT OR REPLACE INTO jobqueue_result (seq, result) VALUES (:seq, :result);

-- name: set_has_detail
-- has_detail says that the job has an error, history or result, which are in other tables.
-- params: seq
UPDATE jobqueue_job SET has_detail = 1 WHERE seq = :seq AND NOT has_detail;

-- ---- outcomes -----------------------------------------------------------------------------------

-- name: clear_body
-- Drops the payload of a done job that is kept only to detect a repeated push of its id. Its
-- attachments (saved intermediate results) must go too. Few jobs have any, so the caller tries this
-- query first, and only if no row matches does it delete them and try again.
-- params: seq
UPDATE jobqueue_job SET body = x'' WHERE seq = :seq AND NOT has_attachments;

-- fragment: end_delivery
-- Part of every outcome. :adds_detail is 1 if stage 2 has stored something.
{count_delivery}, has_detail = max(has_detail, :adds_detail)

-- fragment: set_counters
-- Stores the counters that the worker has computed. It also clears `rescued`, which marks a job
-- that was recovered from a worker whose lease expired.
failures = :failures, crashes = :crashes, releases = :releases, stalls = :stalls,
snoozes = :snoozes, snoozed_since = :snoozed_since, snoozed_for = :snoozed_for,
suspensions = :suspensions, rescued = 0

-- name: mark_done
-- For a done job that is kept. Other done jobs are deleted instead.
-- params: seq, adds_detail, keep_until
UPDATE jobqueue_job
SET state = {DONE}, cancel = 0, rescued = 0, keep_until = :keep_until, {end_delivery}
WHERE seq = :seq;

-- name: requeue_job
-- Gives a job back, for example an unstarted one at shutdown. It keeps its position. `rescued`
-- tells the caller whether that is in jobqueue_rescued or in jobqueue_ready.
-- params: seq, adds_detail
UPDATE jobqueue_job SET {end_delivery} WHERE seq = :seq RETURNING rescued;

-- name: return_to_group
-- Prepares the job to wait for the limits of its group (such as a customer) again, or for those of
-- :group_name. Returns whether it has a group.
--
-- `rank` is the priority as a sort key, lowest first. For example, priority 7 has the rank 5, or 4
-- once the job has passed its limits. `rank | 1`, here and in retry_job, turns the 4 back into 5.
-- params: seq, adds_detail, group_name
UPDATE jobqueue_job
SET group_name = ifnull(:group_name, group_name), rescued = 0, rank = rank | 1, {end_delivery}
WHERE seq = :seq
RETURNING group_name IS NOT NULL;

-- name: revise_job
-- A framework can give a retry a new payload, priority and group.
-- params: seq, header, body, rank, group_name
UPDATE jobqueue_job
SET header = :header, body = :body, rank = :rank, group_name = ifnull(:group_name, group_name)
WHERE seq = :seq;

-- name: retry_job
-- Schedules the next attempt after :delay. The delay is skipped in two cases:
-- - The job has a cancel request, which a worker should act on promptly.
-- - The delay is the timeout of a wait for a message or child job (:awaits), and that wait is
--   already over. The column `awaited` names what the job waits for, and is NULL once it has come.
-- params: seq, adds_detail, failures, crashes, releases, stalls, snoozes, snoozed_since
-- params: snoozed_for, suspensions, now, delay, awaits
UPDATE jobqueue_job
SET available_at = :now + CASE WHEN cancel OR (:awaits AND awaited IS NULL) THEN 0 ELSE :delay END,
    awaited = CASE WHEN :awaits THEN awaited END, rank = rank | 1, {set_counters}, {end_delivery}
WHERE seq = :seq
RETURNING available_at > :now AS is_delayed;

-- name: mark_dead
-- A pending cancel request overrides :reason, because the worker may not have seen it yet. With a
-- :keep_ms of 0, the job is kept forever.
-- params: seq, adds_detail, failures, crashes, releases, stalls, snoozes, snoozed_since
-- params: snoozed_for, suspensions, now, reason, keep_ms
UPDATE jobqueue_job
SET state = {DEAD}, cancel = 0, died_at = :now, reason = iif(cancel, {REASON_CANCELLED}, :reason),
    keep_until = CASE WHEN :keep_ms > 0 THEN :now + :keep_ms END, {set_counters}, {end_delivery}
WHERE seq = :seq;
