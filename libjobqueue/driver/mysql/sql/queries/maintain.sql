-- SPDX-License-Identifier: MIT
--
-- Maintenance (maintain.c): makes due jobs ready (promotion), makes the jobs of workers whose lease
-- has expired ready again (rescue), and deletes jobs whose retention has ended. A rescue counts as
-- a crash if the job was running. Otherwise it is a stall, which uses up no attempt. `due` is the
-- due time of a delayed job, or the expiry time of a done job. jobqueue_expiry holds the expiry
-- times of dead jobs. A reserved job has its worker's key in state_or_worker.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- How long a worker's record is kept after its lease has expired.
-- constant: WORKER_RETENTION_MS = 3600000

-- fragment: is_due(state)
-- Selects and locks the due jobs of a state, skipping those that are locked or have just changed.
due_state = {state} AND due BETWEEN 0 AND :now
    AND {try_lock(latest.due_state = {state} AND latest.due = candidate.due)}

-- The queries named *_lock that take :now and :limit return a key, and whether changing that row
-- must be reported in the journal, the table of job events that limits, batches and chains read.

-- name: due_jobs_lock
-- params: now, limit
SELECT seq, group_name IS NOT NULL FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_due)
WHERE {is_due({STATE_DELAYED})}
ORDER BY due, seq LIMIT :limit;

-- name: due_jobs_promote
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {ready_or_blocked}, {match_new_state} WHERE seq IN (:seqs);

-- name: expired_done_lock
-- params: now, limit
SELECT seq, FALSE FROM jobqueue_job candidate FORCE INDEX (jobqueue_job_due)
WHERE {is_due({STATE_DONE})}
ORDER BY due, seq LIMIT :limit;

-- name: expiries_lock
-- Locks due expiry rows together with their jobs. A row whose job is gone is returned too, so that
-- it gets deleted.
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
-- params: server_start, previous
SELECT w.worker FROM jobqueue_worker w
WHERE w.worker > :previous AND {lease_expiry(w)} <= {now} AND {has_jobs(w)}
ORDER BY w.worker LIMIT 1;

-- name: expired_worker_lock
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
state_or_worker = {STATE_RESCUED}, rescued = 1, nonce = 0

-- name: stalled_jobs_rescue
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {mark_rescued}, {increment(stalls)}
WHERE seq IN (:seqs);

-- name: crashed_job_rescue
-- params: seq, history
UPDATE jobqueue_job
SET {mark_rescued}, stalls = 0, {increment(crashes)}, category = {CATEGORY_RETRY},
    history = IFNULL(:history, history)
WHERE seq = :seq;

-- name: worker_flag_rescued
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
-- Deletes the records that old_workers_lock has locked, unless the worker has reserved jobs. That
-- check must come after the lock, because a worker may be reserving jobs right now. Its transaction
-- locks its record too. Until it commits, old_workers_lock skips the record, and once it has
-- committed, this statement sees its jobs.
-- params: workers
DELETE FROM jobqueue_worker WHERE worker IN (:workers) AND NOT {has_jobs(jobqueue_worker)};
