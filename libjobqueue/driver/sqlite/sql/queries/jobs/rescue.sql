-- SPDX-License-Identifier: MIT
--
-- Rescuing the jobs of workers whose lease has expired.

-- fragment: needs_rescue_on_expiry(worker)
-- False if the expiry has already been handled and the worker has no jobs left.
({worker}.rescued = 0 OR {has_reservations({worker})})

-- name: next_lease_expiry
-- Returns the earliest lease expiry as a wall-clock time. A lease from an earlier boot counts as
-- having expired when this boot began. A worker passes its own key as :except_worker.
-- params: boot, uptime, now, except_worker
SELECT min(CASE WHEN boot = :boot THEN lease_expires_at ELSE 0 END) - :uptime + :now AS expires_at
FROM jobqueue_worker worker
WHERE key <> :except_worker AND {needs_rescue_on_expiry(worker)};

-- name: next_expired_worker
-- params: boot, uptime, after_key
SELECT key, running, id
FROM jobqueue_worker worker
WHERE key > :after_key
    AND NOT {is_alive(worker)}
    AND {needs_rescue_on_expiry(worker)}
ORDER BY key
LIMIT 1;

-- name: first_reservation
-- params: worker
SELECT seq, nonce FROM jobqueue_reserved WHERE worker = :worker ORDER BY queue, seq LIMIT 1;

-- fragment: is_crash
-- A job that was running has crashed. One that was only prefetched has "stalled", which uses up no
-- attempt. But with :stalls_per_crash = 3, the third stall in a row counts as a crash.
(:was_running OR (:stalls_per_crash > 0 AND stalls + 1 >= :stalls_per_crash))

-- name: rescue_job
-- With :logs_crashes, the caller will add a crash to the job's history, so has_detail must be set.
-- params: seq, was_running, stalls_per_crash, logs_crashes
UPDATE jobqueue_job
SET rescued = 1,
    deliveries = deliveries + 1, -- a delivery is counted when its reservation ends
    fence = fence + 1,
    crashes = CASE WHEN {is_crash} THEN crashes + 1 ELSE crashes END,
    stalls = CASE WHEN {is_crash} THEN 0 ELSE stalls + 1 END,
    has_detail = has_detail OR (:logs_crashes AND {is_crash})
WHERE seq = :seq
RETURNING stalls = 0 AS crashed; -- RETURNING sees the new value, which only a crash makes 0

-- name: delete_expired_reservation
-- params: seq
DELETE FROM jobqueue_reserved WHERE seq = :seq;

-- name: mark_worker_rescued
-- params: key
UPDATE jobqueue_worker SET rescued = 1 WHERE key = :key;

-- name: delete_idle_worker
-- Runs instead of mark_worker_rescued if the worker had no jobs. A worker that has lost jobs in an
-- earlier call is left to delete_rescued_workers.
-- params: key
DELETE FROM jobqueue_worker WHERE key = :key AND rescued = 0;

-- name: delete_rescued_workers
-- The record stays for a while, so that a worker that returns learns of the rescue.
-- params: boot, uptime, retention_ms
DELETE FROM jobqueue_worker AS worker
WHERE rescued = 1
    AND (boot <> :boot OR lease_expires_at <= :uptime - :retention_ms)
    AND NOT {has_reservations(worker)};

-- name: first_ownerless_reservation
-- Finds a reservation whose worker's record was deleted, so that it has no lease that could expire.
-- `owners` is SELECT DISTINCT worker, but jumps from each worker to the next in the index.
WITH RECURSIVE owners (key) AS (
    SELECT min(worker) FROM jobqueue_reserved
    UNION ALL
    SELECT (SELECT min(worker) FROM jobqueue_reserved WHERE worker > previous.key)
    FROM owners previous
    WHERE previous.key IS NOT NULL
)
SELECT seq
FROM jobqueue_reserved
WHERE worker = (SELECT key FROM owners WHERE key NOT IN (SELECT key FROM jobqueue_worker))
LIMIT 1;
