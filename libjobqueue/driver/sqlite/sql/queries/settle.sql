-- SPDX-License-Identifier: MIT
--
-- Recording the outcome of reserved jobs: done, retry, requeue (return to the old position), block
-- (wait for a limit) or dead. `seq` is the job's primary key, and :nonce is the random number that
-- identifies its reservation. has_detail says that the job has an error, history or result in
-- another table, and :adds_detail that the caller has just stored one. `rescued` marks a job that
-- was recovered from a worker whose lease expired.
--
-- `rank` is the priority as a sort key. It is even for a job that has passed a limit, which puts
-- that job first. `rank | 1` takes this advantage away when the job has to wait again.

-- name: delete_reservation
-- params: seq, nonce, worker
DELETE FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- name: has_reservation
-- params: seq, nonce, worker
SELECT 1 FROM jobqueue_reserved WHERE seq = :seq AND nonce = :nonce AND worker = :worker;

-- name: set_error
-- params: seq, error
INSERT OR REPLACE INTO jobqueue_error (seq, error) VALUES (:seq, :error);

-- name: set_result
-- params: seq, result
INSERT OR REPLACE INTO jobqueue_result (seq, result) VALUES (:seq, :result);

-- name: set_has_detail
-- params: seq
UPDATE jobqueue_job SET has_detail = 1 WHERE seq = :seq AND NOT has_detail;

-- name: clear_body
-- For a done job that is kept only to detect a repeated push of its id. If this changes nothing,
-- the caller deletes the job's attachments (its saved intermediate results) and repeats it.
-- params: seq
UPDATE jobqueue_job SET body = x'' WHERE seq = :seq AND NOT has_attachments;

-- fragment: end_delivery
{count_delivery}, has_detail = max(has_detail, :adds_detail)

-- fragment: set_counters
failures = :failures, crashes = :crashes, releases = :releases, stalls = :stalls,
snoozes = :snoozes, snoozed_since = :snoozed_since, snoozed_for = :snoozed_for,
suspensions = :suspensions, rescued = 0

-- name: mark_done
-- params: seq, adds_detail, keep_until
UPDATE jobqueue_job
SET state = {DONE}, cancel = 0, rescued = 0, keep_until = :keep_until, {end_delivery}
WHERE seq = :seq;

-- name: requeue_job
-- The job keeps its position. `rescued` tells the caller to which table of ready jobs it returns.
-- params: seq, adds_detail
UPDATE jobqueue_job SET {end_delivery} WHERE seq = :seq RETURNING rescued;

-- name: return_to_group
-- Prepares the job to wait for the limits of its group (such as a customer) again, or for those of
-- :group_name. Returns whether it has a group.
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
