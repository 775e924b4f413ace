-- SPDX-License-Identifier: MIT
--
-- Worker records and their leases. A worker renews its lease with each heartbeat.
--
-- - `key` is the record's primary key, `id` is the worker's public name, and `lease` is the length
--   of its lease in milliseconds.
-- - Leases are measured in :uptime, the time since the machine booted, so that changes of the wall
--   clock (:now) do not affect them. :boot is the id of that boot.
-- - `running` holds one fixed-size token for each job that the worker is running.
-- - `rescued` is set if its lease expired and its jobs were made ready again.

-- name: find_worker
-- params: boot, uptime, id
SELECT key, {is_alive(w)}, rescued FROM jobqueue_worker w WHERE id = :id;

-- name: insert_worker
-- params: boot, uptime, id, lease, now
INSERT INTO jobqueue_worker (id, boot, lease_expires_at, lease, started_at)
VALUES (:id, :boot, :uptime + :lease, :lease, :now);

-- name: restart_lease
-- Revives an expired lease when the worker reserves jobs. Unlike renew_lease it keeps `rescued`, so
-- that the next heartbeat tells the worker of its loss.
-- params: boot, uptime, key, lease
UPDATE jobqueue_worker SET boot = :boot, lease_expires_at = :uptime + :lease, lease = :lease
WHERE key = :key;

-- name: renew_lease
-- params: boot, uptime, key, lease, running
UPDATE jobqueue_worker
SET boot = :boot, lease_expires_at = :uptime + :lease, lease = :lease, rescued = 0,
    running = :running
WHERE key = :key;

-- name: extend_leases
-- After the database was locked for :locked_ms, makes leases last for one more renewal interval
-- (lease / :renewals_per_lease). This applies to a worker if all of these are true:
-- - The lock was held for at least its renewal interval, so it may have missed a renewal.
-- - Its lease was still valid when the lock was taken.
-- - Its lease would otherwise end sooner.
-- params: boot, uptime, locked_ms, renewals_per_lease
UPDATE jobqueue_worker SET lease_expires_at = :uptime + lease / :renewals_per_lease
WHERE boot = :boot AND rescued = 0 AND lease <= :locked_ms * :renewals_per_lease
    AND lease_expires_at > :uptime - :locked_ms
    AND lease_expires_at < :uptime + lease / :renewals_per_lease;

-- name: set_running
-- params: key, running
UPDATE jobqueue_worker SET running = :running WHERE key = :key;

-- name: describe_worker
-- params: key, host, pid, queues, handlers, processes, label, status, schedules
UPDATE jobqueue_worker
SET host = :host, pid = :pid, queues = :queues, handlers = :handlers, processes = :processes,
    label = :label, status = :status, schedules = :schedules
WHERE key = :key;

-- name: count_reservations
-- params: key
SELECT count(*) FROM jobqueue_reserved WHERE worker = :key;

-- name: deregister_worker
-- params: id
DELETE FROM jobqueue_worker AS w WHERE id = :id AND NOT {has_reservations(w)};

-- name: list_reservations
-- seq (the job's primary key), nonce (a random number) and uses_journal form the token that
-- identifies a reservation. Only the MySQL driver needs the last of them.
-- params: worker_id
SELECT j.id, q.name, r.seq, r.nonce, 0 AS uses_journal, j.cancel
FROM jobqueue_reserved r
CROSS JOIN jobqueue_job j ON j.seq = r.seq
CROSS JOIN jobqueue_queue q ON q.id = r.queue
WHERE r.worker = (SELECT key FROM jobqueue_worker WHERE id = :worker_id)
ORDER BY r.seq;

-- name: list_workers
-- Lists the workers that are alive or still hold jobs. A lease from an earlier boot counts as
-- having expired when this boot began. Its length is 0, because a rescue need not wait for that
-- worker to renew it.
-- params: boot, uptime, now, token_size
SELECT id, host, queues, handlers, label, status, schedules, pid, processes, started_at,
    iif(boot = :boot, lease_expires_at, 0) - :uptime + :now, -- the expiry on the wall clock
    iif(boot = :boot, lease, 0),
    length(running) / :token_size, -- the number of running jobs
    (SELECT count(*) FROM jobqueue_reserved r WHERE r.worker = w.key)
FROM jobqueue_worker w
WHERE {is_alive(w)} OR {has_reservations(w)}
ORDER BY key;
