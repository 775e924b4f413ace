-- SPDX-License-Identifier: MIT
--
-- Stores the outcomes of reserved jobs, for settle*.c. There are two paths:
--
-- 1. Jobs that are simply deleted or put back take one statement (complete_*, requeue_list*).
-- 2. Other jobs are locked with settled_jobs_lock, and then changed by the statements after it.
--
-- An outcome counts only if the worker still has the job: state_or_worker must be the worker's key,
-- and `nonce` the random number of this reservation. `seq` is the job's primary key.
--
-- {x} inserts a constant, or "fragment: x" of this file or of common.sql. From common.sql come:
--
--   of_this_job(:list)  the element of :list that belongs to the row, by its position in :seqs
--   ready_or_blocked    the state "ready", or "blocked" if the job must wait for its group's limits
--   match_new_state     updates the indexed columns that are derived from the state
--   mark_dead           makes the job dead with :reason, to be kept for :retention ms
--
-- The column `admission` has flags that say how a job counts against concurrency and rate limits,
-- and is 0 if it does not count. ../schema.sql describes all columns.

-- name: complete_list
-- Deletes completed jobs. A nonce is unique to a delivery, so matching separate lists of seqs and
-- nonces is safe. A job is left for the second path if another job waits for its unique key
-- (has_successor), or if it has saved progress that must be deleted too (has_attachments).
-- params: worker, seqs, nonces
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND nonce IN (:nonces) AND state_or_worker = :worker AND has_successor = 0
    AND has_attachments = 0;

-- fragment: jobs_locked_nowait
-- Selects the worker's jobs, and fails at once if one is locked. DELETE and UPDATE have no NOWAIT,
-- so a subquery takes the locks first. The LIMIT, which no batch reaches, keeps the server from
-- merging the subquery into the statement.
(SELECT seq AS locked_seq FROM jobqueue_job FORCE INDEX (PRIMARY)
 WHERE seq IN (:seqs) AND nonce IN (:nonces) AND state_or_worker = :worker
 LIMIT 1000000 FOR UPDATE NOWAIT) locked
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = locked_seq

-- name: complete_list_nowait
-- params: worker, seqs, nonces
DELETE j FROM {jobs_locked_nowait} WHERE has_successor = 0 AND has_attachments = 0;

-- name: complete_range
-- Like complete_list, for consecutive jobs that were reserved together. Each of them got its seq
-- plus the same random :nonce_base as its nonce. Without the LIMIT, the server would also lock the
-- next row, which may belong to another worker.
-- params: worker, first, last, nonce_base, count
DELETE FROM jobqueue_job
WHERE seq BETWEEN :first AND :last AND nonce = seq + :nonce_base AND state_or_worker = :worker
    AND has_successor = 0 AND has_attachments = 0
ORDER BY seq LIMIT :count;

-- fragment: requeue
-- Returns the job to its old position in the queue. A job that was taken back from a dead worker
-- (`rescued`) had a ready state of its own, and gets that again.
state_or_worker = IF(rescued, {STATE_RESCUED}, {STATE_READY})

-- name: requeue_list
-- params: worker, seqs, nonces
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {requeue}, nonce = 0
WHERE seq IN (:seqs) AND nonce IN (:nonces) AND state_or_worker = :worker;

-- name: requeue_list_nowait
-- params: worker, seqs, nonces
UPDATE {jobs_locked_nowait} SET {requeue}, nonce = 0;

-- name: settled_jobs_lock
-- Locks and reads jobs, so that the caller can check their worker and nonce. The statements below
-- rely on that check. The other columns show what else the outcome requires, such as passing on a
-- unique key, or logging the job's end for its batch or limit (journal_columns).
-- params: seqs
SELECT seq, state_or_worker, nonce, history, IF(has_successor, unique_key, NULL), cancel,
    has_attachments, awaited IS NOT NULL, {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) ORDER BY seq
FOR UPDATE;

-- fragment: end_delivery
-- Stores each job's error and history, where NULL keeps the old value, and ends its reservation.
error = IFNULL({of_this_job(:errors)}, error),
history = IFNULL({of_this_job(:histories)}, history), nonce = 0

-- fragment: set_result
result = IFNULL({of_this_job(:results)}, result)

-- fragment: set_counters
failures = :failures, crashes = :crashes, releases = :releases, stalls = :stalls,
snoozes = :snoozes, snoozed_since = :snoozed_since, snoozed_for = :snoozed_for,
suspensions = :suspensions

-- The caller passes the same argument list to all queries named jobs_*, so their `params` lines
-- include parameters that they do not use.

-- name: jobs_start
-- Records the start of jobs that count against a concurrency or rate limit.
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET admission = IF(admission, admission | {ADMISSION_STARTED}, 0) WHERE seq IN (:seqs);

-- name: jobs_block
-- Puts back jobs that were reserved, but must wait for a limit before they start. If :group is
-- given, they move to that group, and no longer count against the limits of their old one.
-- params: seqs, group
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET group_name = IFNULL(:group, group_name), admission = IF(:group IS NULL, admission, 0),
    rescued = 0, nonce = 0, state_or_worker = {ready_or_blocked}, {match_new_state}
WHERE seq IN (:seqs);

-- name: job_release_key
-- Gives up the job's unique key, so that another job can own it.
-- params: seq
UPDATE jobqueue_job SET key_state = NULL, has_successor = 0 WHERE seq = :seq;

-- name: job_set_progress
-- params: seq, result
UPDATE jobqueue_job SET result = :result WHERE seq = :seq;

-- name: job_revise
-- Stores the new payload and options that a framework gives to a retry. `rank` encodes the
-- priority. :group is as in jobs_block.
-- params: seq, header, body, rank, group
UPDATE jobqueue_job
SET header = :header, body = :body, `rank` = :rank, group_name = IFNULL(:group, group_name),
    admission = IF(:group IS NULL, admission, 0)
WHERE seq = :seq;

-- name: jobs_requeue
-- params: seqs, group, results, errors, histories
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {requeue}, {end_delivery} WHERE seq IN (:seqs);

-- name: jobs_retain
-- Keeps completed jobs for :retention ms instead of deleting them. For a done job, `due` is the
-- time of its deletion. The job gives up its unique key (key_state) and its share of any limit.
-- params: seqs, group, results, errors, histories, retention, drop_body
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_DONE}, due = {now} + :retention, due_state = {STATE_DONE},
    key_state = NULL, rescued = 0, cancel = 0, {set_result}, body = IF(:drop_body, '', body),
    admission = 0, category = {CATEGORY_OTHER}, {end_delivery}
WHERE seq IN (:seqs);

-- name: jobs_retry
-- Schedules the next run. The job stops counting against limits, except for ADMISSION_ORDERED: in a
-- strictly ordered group, later jobs must not overtake it during its backoff. With :awaits, the job
-- keeps waiting for the signal or child job in `awaited`, which can end the delay early. `category`
-- lets an index find the jobs that are retried after a failure.
-- params: seqs, group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions
-- params: awaits
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters}, {end_delivery}, rescued = 0, admission = admission & {ADMISSION_ORDERED},
    awaited = IF(:awaits, awaited, NULL), category = {category_of_waiting_job},
    available_at = {now} + CAST({of_this_job(:delays)} AS SIGNED),
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {match_new_state}
WHERE seq IN (:seqs);

-- name: jobs_mark_dead
-- params: seqs, group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, suspensions
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters}, {end_delivery}, {mark_dead}, {set_result}
WHERE seq IN (:seqs);
