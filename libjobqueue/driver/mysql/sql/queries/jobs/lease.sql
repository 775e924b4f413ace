-- SPDX-License-Identifier: MIT
--
-- Worker records and their leases.

-- fragment: new_worker_key
-- The time in microseconds, followed by ten bits of the connection id. AUTO_INCREMENT would restart
-- at 1 after TRUNCATE, and collide with the numbers of the job states.
TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) * 1024 + CONNECTION_ID() % 1024

-- name: worker_add
-- params: id, lease, running, host, pid, queues, handlers, processes, label, status, schedules
INSERT INTO jobqueue_worker
SET worker = LAST_INSERT_ID({new_worker_key}), -- the client gets the key as the insert id
    id = :id,
    lease_expires_at = {now} + :lease,
    lease = :lease,
    running = :running,
    -- The worker's description of itself:
    host = :host,
    pid = :pid,
    queues = :queues,
    handlers = :handlers,
    processes = :processes,
    label = :label,
    status = :status,
    schedules = :schedules,
    started_at = {now};

-- fragment: keeps_description
-- A renewal need not send the worker's description again.
:host IS NULL

-- fragment: set_renewed
lease_expires_at = {now} + :lease,
lease = :lease,
running = :running,
rescued = 0,
host = IFNULL(:host, host),
pid = IF({keeps_description}, pid, :pid),
queues = IF({keeps_description}, queues, :queues),
handlers = IF({keeps_description}, handlers, :handlers),
processes = IF({keeps_description}, processes, :processes),
label = IF({keeps_description}, label, :label),
status = IF({keeps_description}, status, :status),
schedules = IF({keeps_description}, schedules, :schedules)

-- name: worker_renew_unless_rescued
-- The usual heartbeat. If it matches no row, lease.c finds out why with worker_lock, and then uses
-- worker_renew or worker_add.
-- params: id, lease, running, host, pid, queues, handlers, processes, label, status, schedules
UPDATE jobqueue_worker SET {set_renewed} WHERE id = :id AND rescued = 0;

-- name: worker_lock
-- params: id
SELECT rescued FROM jobqueue_worker WHERE id = :id FOR UPDATE;

-- name: worker_renew
-- params: id, lease, running, host, pid, queues, handlers, processes, label, status, schedules
UPDATE jobqueue_worker SET {set_renewed} WHERE id = :id;

-- name: renewal_result
-- params: id
SELECT {now} AS now_ms,
    (SELECT COUNT(*)
     FROM jobqueue_job j FORCE INDEX (jobqueue_job_state)
     WHERE j.state_or_worker = (SELECT worker FROM jobqueue_worker WHERE id = :id)
    ) AS reserved_count,
    (SELECT control_version FROM jobqueue_control WHERE id = 1) AS control_version;

-- name: worker_restart_lease
-- For a worker that reserves jobs after its lease has expired.
-- params: worker, lease
UPDATE jobqueue_worker
SET lease_expires_at = {now} + :lease,
    lease = :lease
WHERE worker = :worker;

-- name: worker_deregister
-- params: id
DELETE FROM jobqueue_worker WHERE id = :id AND NOT {has_jobs(jobqueue_worker)};

-- name: worker_reservations
-- params: id
SELECT j.id,
    j.queue,
    j.seq,
    j.nonce,
    j.group_name IS NOT NULL OR j.journaled AS reports_outcome,
    j.cancel
FROM jobqueue_worker w
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (jobqueue_job_state) ON j.state_or_worker = w.worker
WHERE w.id = :id
ORDER BY j.seq;

-- name: workers_list
-- params: bytes_per_running_job
SELECT w.id, w.host, w.queues, w.handlers, w.label, w.status, w.schedules, w.pid, w.processes,
    w.started_at, w.lease_expires_at, w.lease,
    OCTET_LENGTH(w.running) DIV :bytes_per_running_job AS running_count,
    (SELECT COUNT(*)
     FROM jobqueue_job j FORCE INDEX (jobqueue_job_state)
     WHERE j.state_or_worker = w.worker
    ) AS reserved_count
FROM jobqueue_worker w
WHERE w.lease_expires_at > {now} OR {has_jobs(w)}
ORDER BY w.worker;
