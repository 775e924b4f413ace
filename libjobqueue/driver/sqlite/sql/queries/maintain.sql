-- SPDX-License-Identifier: MIT
--
-- The queries of periodic maintenance (maintain.c). It makes due jobs ready (promotion), makes the
-- jobs of workers whose lease has expired ready again (rescue), and deletes expired data.
--
-- `seq` is a job's primary key and `key` is a worker's. Names in braces are constants or fragments,
-- from this file or common.sql.
--
-- Leases must not depend on changes of the wall clock (:now), so they are measured from the
-- machine's boot. :boot identifies the current boot, and :uptime is the time since then.

-- ---- when maintenance is next due ---------------------------------------------------------------

-- name: next_due_times
-- Returns when the next delay ends, and when the next retention of a finished job ends.
SELECT (SELECT due FROM jobqueue_delayed ORDER BY due LIMIT 1),
    (SELECT keep_until FROM jobqueue_job WHERE keep_until IS NOT NULL ORDER BY keep_until LIMIT 1);

-- fragment: needs_rescue_on_expiry
-- False if maintenance has already handled the expiry (`rescued`) and the worker has no jobs left.
(w.rescued = 0 OR {has_reservations(w)})

-- name: next_lease_expiry
-- Returns the earliest lease expiry as a wall-clock time. A lease from an earlier boot counts as
-- having expired when this boot began. A worker passes its own key as :except_worker.
-- params: boot, uptime, now, except_worker
SELECT min(CASE WHEN boot = :boot THEN lease_expires_at ELSE 0 END) - :uptime + :now
FROM jobqueue_worker w
WHERE key <> :except_worker AND {needs_rescue_on_expiry};

-- ---- promotion ----------------------------------------------------------------------------------

-- The three statements run in this order, and select the same rows of jobqueue_delayed.

-- fragment: due_entries
jobqueue_delayed WHERE due <= :now ORDER BY due, seq LIMIT :limit

-- fragment: has_group
EXISTS (SELECT 1 FROM jobqueue_job j WHERE j.seq = e.seq AND j.group_name IS NOT NULL)

-- name: due_jobs_with_group
-- A job that has a group, such as a customer, must pass the limits of that group before it is
-- ready. The caller handles these jobs one by one, and promote_due skips them.
-- params: now, limit
SELECT seq FROM (SELECT seq FROM {due_entries}) e WHERE {has_group};

-- name: promote_due
-- params: now, limit
INSERT OR IGNORE INTO jobqueue_ready (queue, rank, available_at, seq)
SELECT * FROM (SELECT queue, rank, due, seq FROM {due_entries}) e WHERE NOT {has_group};

-- name: delete_promoted
-- params: now, limit
DELETE FROM jobqueue_delayed WHERE (due, seq) IN (SELECT due, seq FROM {due_entries});

-- ---- rescue -------------------------------------------------------------------------------------

-- For each expired worker, the caller repeats first_reservation, rescue_job and
-- delete_expired_reservation, and makes each job ready. It ends with mark_worker_rescued, or with
-- delete_idle_worker if it found no job.

-- name: next_expired_worker
-- `running` lists the jobs that the worker had started, as opposed to only prefetched.
-- params: boot, uptime, after_key
SELECT key, running, id FROM jobqueue_worker w
WHERE key > :after_key AND NOT {is_alive(w)} AND {needs_rescue_on_expiry}
ORDER BY key
LIMIT 1;

-- name: first_reservation
-- The nonce identifies this delivery of the job. The caller looks for it in `running`.
-- params: worker
SELECT seq, nonce FROM jobqueue_reserved WHERE worker = :worker ORDER BY queue, seq LIMIT 1;

-- name: first_ownerless_reservation
-- A reservation whose worker row was deleted has no lease that could expire. The recursion visits
-- each distinct worker once instead of every reservation.
WITH RECURSIVE owner (key) AS (
    SELECT min(worker) FROM jobqueue_reserved
    UNION ALL
    SELECT (SELECT min(worker) FROM jobqueue_reserved WHERE worker > key)
    FROM owner WHERE key IS NOT NULL
)
SELECT seq FROM jobqueue_reserved
WHERE worker = (SELECT key FROM owner WHERE key NOT IN (SELECT key FROM jobqueue_worker))
LIMIT 1;

-- fragment: is_crash
(:was_running OR (:stalls_per_crash > 0 AND stalls + 1 >= :stalls_per_crash))

-- name: rescue_job
-- Counts a crash if the job was running or has stalled too often in a row, and otherwise a stall (a
-- delivery whose lease expired before the job started).
-- A crash resets `stalls`, which is how RETURNING recognizes it.
--
-- :has_crash_entry says that the caller will add a crash to the job's history. has_detail must then
-- be set, because it says that the job has rows in other tables, such as that history.
-- params: seq, was_running, stalls_per_crash, has_crash_entry
UPDATE jobqueue_job SET
    rescued = 1, {count_delivery},
    crashes = crashes + {is_crash},
    stalls = CASE WHEN {is_crash} THEN 0 ELSE stalls + 1 END,
    has_detail = has_detail OR (:has_crash_entry AND {is_crash})
WHERE seq = :seq
RETURNING stalls = 0 AS crashed;

-- name: delete_expired_reservation
-- params: seq
DELETE FROM jobqueue_reserved WHERE seq = :seq;

-- name: mark_worker_rescued
-- params: key
UPDATE jobqueue_worker SET rescued = 1 WHERE key = :key;

-- name: delete_idle_worker
-- A worker that has lost jobs in an earlier call is left to delete_rescued_workers.
-- params: key
DELETE FROM jobqueue_worker WHERE key = :key AND rescued = 0;

-- name: delete_rescued_workers
-- The record stays for a while, so that a worker that returns learns of the rescue.
-- params: boot, uptime, retention_ms
DELETE FROM jobqueue_worker AS w
WHERE rescued = 1 AND (boot <> :boot OR lease_expires_at <= :uptime - :retention_ms)
    AND NOT {has_reservations(w)};

-- ---- deleting finished jobs and unused queues ---------------------------------------------------

-- name: first_expired_job
-- params: now
SELECT seq FROM jobqueue_job WHERE keep_until <= :now ORDER BY keep_until LIMIT 1;

-- name: is_cleanup_due
-- Returns a row if any queue is due for check_queues.
-- params: now
SELECT 1 WHERE (SELECT min(check_at) FROM jobqueue_queue) <= :now;

-- constant: QUEUE_UNUSED = -1

-- name: check_queues
-- Marks unused queues for deletion, and schedules the next check of the others. A queue is in use
-- if it has a capacity, jobs or recent metrics, or (the last two lines of the condition) any state
-- of limits, schedules or batches.
-- params: now, next_check, limit
UPDATE jobqueue_queue AS q SET check_at = CASE
    WHEN capacity IS NOT NULL
        OR EXISTS (SELECT 1 FROM jobqueue_job WHERE queue = q.id)
        OR EXISTS (SELECT 1 FROM jobqueue_activity WHERE kind = {ACTIVITY_METRICS}
            AND queue = q.name AND at > :now - {ACTIVITY_RETENTION_MS})
        OR EXISTS (SELECT 1 FROM jobqueue_kv WHERE queue = q.id)
        OR {has_journal(q)} OR {is_claimed(q)} OR wake_at <> 0 OR flags <> 0
    THEN :next_check
    ELSE {QUEUE_UNUSED}
END
WHERE id IN (SELECT id FROM jobqueue_queue WHERE check_at <= :now ORDER BY check_at LIMIT :limit);

-- name: delete_unused_queues
DELETE FROM jobqueue_queue WHERE check_at = {QUEUE_UNUSED};
