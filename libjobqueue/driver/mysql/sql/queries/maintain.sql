-- SPDX-License-Identifier: MIT
--
-- The queries of the periodic maintenance (maintain.c, rescue.c), which:
--
-- 1. makes delayed jobs ready when they are due ("promotes" them);
-- 2. deletes done and dead jobs whose retention has ended;
-- 3. makes the jobs of workers whose lease has expired ready again ("rescues" them);
-- 4. deletes the records of workers that have been gone for an hour.
--
-- Most tasks first lock some rows with a *_lock query, and then change them by primary key, which
-- is `seq` for a job. state_or_worker is a job's state, or its worker's key while it is reserved.
-- Braces insert a constant or a fragment of SQL from this file or common.sql.

-- How long a worker's record is kept after its lease has expired.
-- constant: WORKER_RETENTION_MS = 3600000

-- fragment: is_due(state)
-- Selects and locks the due jobs of a state. `due` is when a delayed job becomes ready or a done
-- job expires, and due_state says which of the two applies. The scan reads each `candidate` without
-- a lock. try_lock then locks the row's `latest` version, and is not true if another transaction
-- has locked or changed the row.
due_state = {state} AND due BETWEEN 0 AND :now
    AND {try_lock(latest.due_state = {state} AND latest.due = candidate.due)}

-- maintain.c expects two columns from each *_lock query that takes :now and :limit: the row's key,
-- and whether the change must also be written to the journal, the table of job events. That is
-- needed when a job with a group becomes due, so that the group's limits get applied, and when a
-- dead job of a batch or chain (`journaled`) is deleted.

-- name: due_jobs_lock
-- params: now, limit
SELECT seq, group_name IS NOT NULL FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_due)
WHERE {is_due({STATE_DELAYED})}
ORDER BY due, seq LIMIT :limit;

-- name: due_jobs_promote
-- A job with a group becomes blocked until the group's limits allow it, and any other job ready.
-- match_new_state updates the columns that depend on the state, such as `due`.
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {ready_or_blocked}, {match_new_state} WHERE seq IN (:seqs);

-- name: expired_done_lock
-- params: now, limit
SELECT seq, FALSE FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_due)
WHERE {is_due({STATE_DONE})}
ORDER BY due, seq LIMIT :limit;

-- name: expiries_lock
-- jobqueue_expiry says when to delete each dead job. This locks its due rows together with their
-- jobs. A row whose job is gone is returned too, so that the row gets deleted.
-- params: now, limit
SELECT seq, (SELECT j.journaled FROM jobqueue_job j WHERE j.seq = candidate.seq)
FROM jobqueue_expiry candidate
WHERE keep_until <= :now
    AND ({try_lock(TRUE)} OR NOT EXISTS (SELECT 1 FROM jobqueue_job j WHERE j.seq = candidate.seq))
ORDER BY keep_until, seq LIMIT :limit
FOR UPDATE SKIP LOCKED;

-- name: expired_dead_delete
-- params: seqs
{delete_jobs}
WHERE seq IN (:seqs) AND state_or_worker = {STATE_DEAD} AND keep_until <= {now};

-- name: expiries_delete
-- params: seqs, now, count
DELETE FROM jobqueue_expiry WHERE keep_until <= :now AND seq IN (:seqs)
ORDER BY keep_until, seq LIMIT :count;

-- name: expired_worker_next
-- Finds the next worker that still has jobs although its lease has expired. lease_expiry gives
-- every worker one lease period after :server_start to reconnect to a restarted server.
-- params: server_start, previous
SELECT w.worker FROM jobqueue_worker w
WHERE w.worker > :previous AND {lease_expiry(w)} <= {now} AND {has_jobs(w)}
ORDER BY w.worker LIMIT 1;

-- name: expired_worker_lock
-- `running` lists the jobs that the worker had started, by seq and nonce. The nonce identifies one
-- reservation of a job.
-- params: server_start, worker
SELECT w.running, w.id FROM jobqueue_worker w
WHERE w.worker = :worker AND {lease_expiry(w)} <= {now}
FOR UPDATE SKIP LOCKED;

-- name: worker_jobs_lock
-- params: worker, limit
SELECT seq, nonce, stalls, history FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = :worker ORDER BY seq LIMIT :limit
FOR UPDATE SKIP LOCKED;

-- fragment: mark_rescued
-- A rescued job is ready. Clearing the nonce ends the old worker's reservation.
state_or_worker = {STATE_RESCUED}, rescued = 1, nonce = 0

-- name: stalled_jobs_rescue
-- For jobs that the worker had reserved but not started. Such a "stall" uses up no attempt.
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {mark_rescued}, {increment(stalls)}
WHERE seq IN (:seqs);

-- name: crashed_job_rescue
-- For a job that was running. It is listed as retrying from now on.
-- params: seq, history
UPDATE jobqueue_job
SET {mark_rescued}, stalls = 0, {increment(crashes)}, category = {CATEGORY_RETRY},
    history = IFNULL(:history, history)
WHERE seq = :seq;

-- name: worker_flag_rescued
-- If the worker is alive after all, its next lease renewal tells it that it has lost jobs.
-- params: worker
UPDATE jobqueue_worker SET rescued = 1 WHERE worker = :worker;

-- fragment: is_ownerless
-- Jobs whose worker record was deleted by hand have no lease that could expire.
state_or_worker >= {FIRST_WORKER}
AND NOT EXISTS (SELECT 1 FROM jobqueue_worker w WHERE w.worker = jobqueue_job.state_or_worker)

-- name: ownerless_jobs_get
-- params: limit
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_state) WHERE {is_ownerless} LIMIT :limit;

-- name: ownerless_jobs_rescue
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {mark_rescued}, {increment(stalls)}
WHERE seq IN (:seqs) AND {is_ownerless};

-- name: old_worker_exists
-- params: now
SELECT 1 FROM jobqueue_worker WHERE lease_expires_at + {WORKER_RETENTION_MS} < :now LIMIT 1;

-- name: old_workers_lock
-- params: now, limit
SELECT worker, FALSE FROM jobqueue_worker WHERE lease_expires_at + {WORKER_RETENTION_MS} < :now
LIMIT :limit FOR UPDATE SKIP LOCKED;

-- name: old_workers_delete
-- Deletes the records that old_workers_lock has locked, unless the worker has reserved jobs. The
-- check for jobs must come after the lock. Suppose that an old worker comes back and reserves jobs,
-- which locks its record. Before that worker commits, old_workers_lock skips the record. After it
-- commits, this statement sees the jobs.
-- params: workers
DELETE FROM jobqueue_worker WHERE worker IN (:workers) AND NOT {has_jobs(jobqueue_worker)};
