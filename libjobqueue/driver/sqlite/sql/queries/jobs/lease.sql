-- SPDX-License-Identifier: MIT
--
-- Worker records and their leases.

-- name: find_worker
-- params: boot, uptime, id
SELECT key, {is_alive(worker)} AS is_alive, rescued FROM jobqueue_worker worker WHERE id = :id;

-- name: insert_worker
-- params: boot, uptime, id, lease_ms, now
INSERT INTO jobqueue_worker (id, boot, lease_expires_at, lease, started_at)
VALUES (:id, :boot, :uptime + :lease_ms, :lease_ms, :now);

-- name: describe_worker
-- params: key, host, pid, queues, handlers, processes, label, status, schedules
UPDATE jobqueue_worker
SET host = :host,
    pid = :pid,
    queues = :queues,
    handlers = :handlers,
    processes = :processes,
    label = :label,
    status = :status,
    schedules = :schedules
WHERE key = :key;

-- name: renew_lease
-- The heartbeat. It clears `rescued`, which the caller has just read and reports to the worker.
-- params: boot, uptime, key, lease_ms, running
UPDATE jobqueue_worker
SET boot = :boot,
    lease_expires_at = :uptime + :lease_ms,
    lease = :lease_ms,
    rescued = 0,
    running = :running
WHERE key = :key;

-- name: restart_lease
-- Revives an expired lease when the worker reserves jobs. Unlike renew_lease it keeps `rescued`, so
-- that the next heartbeat tells the worker of its loss.
-- params: boot, uptime, key, lease_ms
UPDATE jobqueue_worker
SET boot = :boot,
    lease_expires_at = :uptime + :lease_ms,
    lease = :lease_ms
WHERE key = :key;

-- name: set_running
-- params: key, running
UPDATE jobqueue_worker SET running = :running WHERE key = :key;

-- name: count_reservations
-- params: key
SELECT count(*) FROM jobqueue_reserved WHERE worker = :key;

-- name: list_reservations
-- params: worker_id
SELECT job.id,
    queue.name,
    reservation.seq,
    reservation.nonce,
    0 AS uses_journal, -- only for MySQL, whose rows the same C function reads
    job.cancel
FROM jobqueue_reserved reservation
CROSS JOIN jobqueue_job job ON job.seq = reservation.seq
CROSS JOIN jobqueue_queue queue ON queue.id = reservation.queue
WHERE reservation.worker = (SELECT key FROM jobqueue_worker WHERE id = :worker_id)
ORDER BY reservation.seq;

-- name: deregister_worker
-- params: id
DELETE FROM jobqueue_worker AS worker WHERE id = :id AND NOT {has_reservations(worker)};

-- name: list_workers
-- A lease from an earlier boot is reported with no length, and as having expired when this boot
-- began (at uptime 0). Adding :now - :uptime converts an uptime to a wall-clock time.
-- params: boot, uptime, now, token_size
SELECT id, host, queues, handlers, label, status, schedules, pid, processes, started_at,
    CASE WHEN boot = :boot THEN lease_expires_at ELSE 0 END - :uptime + :now AS expires_at,
    CASE WHEN boot = :boot THEN lease ELSE 0 END AS lease_ms,
    length(running) / :token_size AS running_count,
    (SELECT count(*) FROM jobqueue_reserved WHERE worker = worker.key) AS reserved_count
FROM jobqueue_worker worker
WHERE {is_alive(worker)} OR {has_reservations(worker)}
ORDER BY key;

-- fragment: heartbeat_interval
(lease / :heartbeats_per_lease)

-- name: extend_leases
-- No worker can renew its lease while another process has locked the database. After such a lock,
-- which lasted :locked_ms, this gives the workers time for one more heartbeat.
-- params: boot, uptime, locked_ms, heartbeats_per_lease
UPDATE jobqueue_worker
SET lease_expires_at = :uptime + {heartbeat_interval}
WHERE boot = :boot
    AND rescued = 0
    AND lease <= :locked_ms * :heartbeats_per_lease        -- the lock lasted a whole interval
    AND lease_expires_at > :uptime - :locked_ms            -- the lease was valid when it began
    AND lease_expires_at < :uptime + {heartbeat_interval}; -- never shorten a lease
