-- SPDX-License-Identifier: MIT
--
-- Stores the outcomes of reserved jobs (settle.c). `seq` is a job's primary key, and the nonce is a
-- random number that identifies one reservation. A successor is a job that waits for a reserved job
-- to release its unique key. A rescued job is one that became ready again because its worker's
-- lease expired. `key_state` says whether a job owns its unique key or waits for it; NULL means
-- neither. A reserved job has its worker's key in state_or_worker.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- name: complete_list
-- Deletes completed jobs. A nonce is unique to a delivery, so matching separate lists of seqs and
-- nonces is safe. Jobs that have a successor or attachments (saved progress) need more work, and
-- are left for settle.c to handle one by one.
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
-- Like complete_list, for consecutive jobs that were reserved together. Without the LIMIT, the
-- server would also lock the next row, which may belong to another worker.
-- params: worker, first, last, nonce_base, count
DELETE FROM jobqueue_job
WHERE seq BETWEEN :first AND :last AND nonce = seq + :nonce_base AND state_or_worker = :worker
    AND has_successor = 0 AND has_attachments = 0
ORDER BY seq LIMIT :count;

-- fragment: requeue
-- Returns the job to its old position in the queue.
state_or_worker = IF(rescued, {STATE_RESCUED}, {STATE_READY})

-- name: requeue_list
-- params: worker, seqs, nonces
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {requeue}, nonce = 0
WHERE seq IN (:seqs) AND nonce IN (:nonces) AND state_or_worker = :worker;

-- name: requeue_list_nowait
-- params: worker, seqs, nonces
UPDATE {jobs_locked_nowait} SET {requeue}, nonce = 0;

-- name: settled_jobs_lock
-- Locks and reads jobs, so that settle.c can check their worker and nonce. The statements below
-- rely on that check.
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

-- settle.c passes the same argument list to all queries named jobs_*, so their `params` lines
-- include parameters that they do not use.

-- name: jobs_start
-- Records the start of jobs that count against a concurrency or rate limit. `admission` has flags
-- that say how a job counts, and is 0 if it does not.
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET admission = IF(admission, admission | {ADMISSION_STARTED}, 0) WHERE seq IN (:seqs);

-- name: jobs_block
-- Returns unstarted jobs to wait for a limit, in :group if that is given.
-- params: seqs, group
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET group_name = IFNULL(:group, group_name), admission = IF(:group IS NULL, admission, 0),
    rescued = 0, nonce = 0, state_or_worker = {ready_or_blocked}, {match_new_state}
WHERE seq IN (:seqs);

-- name: job_release_key
-- params: seq
UPDATE jobqueue_job SET key_state = NULL, has_successor = 0 WHERE seq = :seq;

-- name: job_set_progress
-- params: seq, result
UPDATE jobqueue_job SET result = :result WHERE seq = :seq;

-- name: job_revise
-- Stores the new payload and options that a framework gives to a retry.
-- params: seq, header, body, rank, group
UPDATE jobqueue_job
SET header = :header, body = :body, `rank` = :rank, group_name = IFNULL(:group, group_name),
    admission = IF(:group IS NULL, admission, 0)
WHERE seq = :seq;

-- name: jobs_requeue
-- params: seqs, group, results, errors, histories
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {requeue}, {end_delivery} WHERE seq IN (:seqs);

-- name: jobs_retain
-- Keeps completed jobs for :retention ms instead of deleting them.
-- params: seqs, group, results, errors, histories, retention, drop_body
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_DONE}, due = {now} + :retention, due_state = {STATE_DONE},
    key_state = NULL, rescued = 0, cancel = 0, {set_result}, body = IF(:drop_body, '', body),
    admission = 0, category = {CATEGORY_OTHER}, {end_delivery}
WHERE seq IN (:seqs);

-- name: jobs_retry
-- Schedules the next run. A job of a strictly ordered group keeps its turn (ADMISSION_ORDERED).
-- With :awaits, the job keeps waiting for the signal or child job in `awaited`, which can end the
-- delay early.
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
