-- SPDX-License-Identifier: MIT
--
-- Worker records and their leases (lease.c).
--
-- If a lease expires, maintenance makes the worker's jobs ready again and sets `rescued` in its
-- record. `running` lists the jobs that the worker has started. ../schema.sql describes the other
-- columns, and common.sql defines the names in braces.
-- A reserved job has its worker's key in state_or_worker, and its nonce is a random number that
-- identifies the reservation. The control version counts pauses, restarts and cancel requests.

-- name: worker_add
-- The key is the time in microseconds, followed by ten bits of the connection id. AUTO_INCREMENT
-- would restart at 1 after TRUNCATE and collide with the job states, which share
-- jobqueue_job.state_or_worker with these keys. LAST_INSERT_ID() passes the key to the client.
-- params: id, lease, running, host, pid, queues, handlers, processes, label, status, schedules
INSERT INTO jobqueue_worker
SET worker = LAST_INSERT_ID(
        TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)) * 1024 + CONNECTION_ID() % 1024),
    id = :id, lease_expires_at = {now} + :lease, lease = :lease, running = :running, host = :host,
    pid = :pid, queues = :queues, handlers = :handlers, processes = :processes, label = :label,
    status = :status, schedules = :schedules, started_at = {now};

-- fragment: renew
-- If :host is NULL, the stored description of the worker is kept.
UPDATE jobqueue_worker
SET lease_expires_at = {now} + :lease, lease = :lease, running = :running, rescued = 0,
    host = IFNULL(:host, host), pid = IF(:host IS NULL, pid, :pid),
    queues = IF(:host IS NULL, queues, :queues), handlers = IF(:host IS NULL, handlers, :handlers),
    processes = IF(:host IS NULL, processes, :processes), label = IF(:host IS NULL, label, :label),
    status = IF(:host IS NULL, status, :status),
    schedules = IF(:host IS NULL, schedules, :schedules)
WHERE id = :id

-- name: worker_renew
-- params: id, lease, running, host, pid, queues, handlers, processes, label, status, schedules
{renew};

-- name: worker_renew_unless_rescued
-- The usual heartbeat. If it matches no row, lease.c finds out why with worker_lock, and then uses
-- worker_renew or worker_add.
-- params: id, lease, running, host, pid, queues, handlers, processes, label, status, schedules
{renew} AND rescued = 0;

-- name: worker_restart_lease
-- params: worker, lease
UPDATE jobqueue_worker SET lease_expires_at = {now} + :lease, lease = :lease WHERE worker = :worker;

-- name: worker_lock
-- params: id
SELECT rescued FROM jobqueue_worker WHERE id = :id FOR UPDATE;

-- name: renewal_result
-- Returns the time, the number of jobs that the worker has reserved, and the control version.
-- params: id
SELECT {now},
    (SELECT COUNT(*) FROM jobqueue_job j FORCE INDEX (jobqueue_job_state)
     WHERE j.state_or_worker = (SELECT worker FROM jobqueue_worker WHERE id = :id)),
    (SELECT control_version FROM jobqueue_control WHERE id = 1);

-- name: worker_deregister
-- params: id
DELETE FROM jobqueue_worker WHERE id = :id AND NOT {has_jobs(jobqueue_worker)};

-- name: worker_reservations
-- Lists a worker's reserved jobs. The fifth column says whether a limit or workflow must be told of
-- the job's outcome.
-- params: id
SELECT j.id, j.queue, j.seq, j.nonce, j.group_name IS NOT NULL OR j.journaled, j.cancel
FROM jobqueue_worker w
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (jobqueue_job_state) ON j.state_or_worker = w.worker
WHERE w.id = :id ORDER BY j.seq;

-- name: workers_list
-- Lists the workers that are alive or still have jobs. The last two columns count their started and
-- their reserved jobs. `running` has :token_size bytes for each job.
-- params: token_size
SELECT w.id, w.host, w.queues, w.handlers, w.label, w.status, w.schedules, w.pid, w.processes,
    w.started_at, w.lease_expires_at, w.lease, OCTET_LENGTH(w.running) DIV :token_size,
    (SELECT COUNT(*) FROM jobqueue_job j FORCE INDEX (jobqueue_job_state)
     WHERE j.state_or_worker = w.worker)
FROM jobqueue_worker w
WHERE w.lease_expires_at > {now} OR {has_jobs(w)} ORDER BY w.worker;
