-- SPDX-License-Identifier: MIT
--
-- Rescuing the jobs of workers whose lease has expired.

-- name: expired_worker_next
-- params: server_start, previous_worker
SELECT w.worker
FROM jobqueue_worker w
WHERE w.worker > :previous_worker
    AND {lease_expiry(w)} <= {now}
    AND {has_jobs(w)}
ORDER BY w.worker
LIMIT 1;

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

-- fragment: set_rescued
state_or_worker = {STATE_RESCUED},
rescued = 1,
nonce = 0 -- ends the old worker's reservation

-- name: stalled_jobs_rescue
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_rescued},
    stalls = {plus_one(stalls)}
WHERE seq IN (:seqs);

-- name: crashed_job_rescue
-- params: seq, history
UPDATE jobqueue_job
SET {set_rescued},
    stalls = 0,                  -- only consecutive stalls count
    crashes = {plus_one(crashes)},
    category = {CATEGORY_RETRY},
    history = IFNULL(:history, history)
WHERE seq = :seq;

-- name: worker_flag_rescued
-- params: worker
UPDATE jobqueue_worker SET rescued = 1 WHERE worker = :worker;

-- fragment: is_ownerless
-- Jobs whose worker record was deleted by hand have no lease that could expire, so maintain.c looks
-- for them separately.
state_or_worker >= {FIRST_WORKER}
AND NOT EXISTS (SELECT 1 FROM jobqueue_worker w WHERE w.worker = jobqueue_job.state_or_worker)

-- name: ownerless_jobs_get
-- params: limit
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_state) WHERE {is_ownerless} LIMIT :limit;

-- name: ownerless_jobs_rescue
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_rescued},
    stalls = {plus_one(stalls)}
WHERE seq IN (:seqs) AND {is_ownerless};
