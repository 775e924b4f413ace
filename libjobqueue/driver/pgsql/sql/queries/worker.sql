-- SPDX-License-Identifier: MIT
--
-- The statements that a worker sends. Each only calls a stored function in ../functions/, which
-- describes its parameters in full.
--
-- `@.` stands for the store's schema. common.sql explains the notation. A reservation is identified
-- by `seq`, the job's primary key, and `nonce`, a random number per fetch.

-- name: exchange
-- Stores the outcomes of finished jobs and reserves new jobs, in one round trip.
-- params: worker_id, lease_ms, done_seqs, done_nonces, done_results
-- params: settlement_numbers, errors, history_entries, results, groups, headers, bodies
-- params: hook_numbers, hook_strings
-- params: queues, epochs, scan_modes, marks_at, marks_seq
-- params: max_jobs, max_rescued, max_bytes, nonce, due_mark, listener_key, deregister, wakeups
-- params: running_seqs, running_nonces, skip_locked
SELECT * FROM @.exchange(
    :worker_id, :lease_ms,
    -- Completed jobs that only need deleting.
    :done_seqs, :done_nonces, :done_results,
    -- All other outcomes, such as retries.
    :settlement_numbers, :errors, :history_entries, :results, :groups, :headers, :bodies,
    -- Jobs to push, which run the `failed` callbacks of dead jobs.
    :hook_numbers, :hook_strings,
    -- The queues to fetch from, and where to resume their scans (../../scan_start.c).
    :queues, :epochs, :scan_modes, :marks_at, :marks_seq,
    -- How much to reserve. A rescued job is one that was taken back from a dead worker.
    :max_jobs, :max_rescued, :max_bytes, :nonce,
    -- The time up to which delayed jobs have been made ready.
    :due_mark,
    -- The subscription to notifications of new jobs, whether to end it, and those received.
    :listener_key, :deregister, :wakeups,
    -- The started jobs, which count as crashed if the worker dies.
    :running_seqs, :running_nonces,
    -- Fail instead of waiting for a finished job that another transaction has locked.
    :skip_locked);

-- name: attachments
-- Writes and reads the named values that are stored with a job, such as intermediate results.
-- params: queue, id, worker_id, seq, nonce, keys, values, only_new, awaited, read, no_wait
SELECT * FROM @.attachments(
    :queue, :id, :worker_id, :seq, :nonce, :keys, :values, :only_new, :awaited, :read, :no_wait);

-- name: delete_stale_entries
-- Repairs queues that list a job twice, after a fetch has failed with a unique violation.
-- params: queues
SELECT @.delete_stale_entries(:queues);

-- name: renew
-- The heartbeat, which extends the worker's lease.
-- params: worker_id, lease_ms, running_seqs, running_nonces, host, pid, queues, handlers, processes
-- params: label, status, schedules
SELECT * FROM @.renew(
    :worker_id, :lease_ms, :running_seqs, :running_nonces, :host, :pid, :queues, :handlers,
    :processes, :label, :status, :schedules);

-- name: deregister
-- Ends a stopping worker's notifications, and deletes its record unless it still has jobs.
-- params: worker_id, listener_key
SELECT @.deregister(:worker_id, :listener_key);

-- name: list_reservations
-- params: worker_id
SELECT * FROM @.worker_reservations(:worker_id);

-- name: list_workers
-- Lists the workers that are alive or still have jobs.
SELECT * FROM @.list_workers();

-- name: poll
-- Checks for ready jobs without reserving any, and subscribes an idle worker to notifications for
-- listener_ttl milliseconds. The other parameters are as in exchange.
-- params: queues, epochs, scan_modes, marks_at, marks_seq, listener_key, listener_ttl, due_mark
SELECT * FROM @.poll(
    :queues, :epochs, :scan_modes, :marks_at, :marks_seq, :listener_key, :listener_ttl, :due_mark);

-- name: register_watch
-- Subscribes a worker that has many queues, so that it need not send their names for every wait.
-- params: queues, listener_key, ttl
SELECT @.register_watch(:queues, :listener_key, :ttl);

-- name: find_work
-- Lists the queues that have work now or within :ahead milliseconds, so that such a worker need not
-- poll each one.
-- params: ahead
SELECT * FROM @.find_work(:ahead);

-- name: has_ended
-- Whether a job that the caller waits for is done, dead or deleted.
-- params: id
SELECT @.has_ended(:id);

-- name: maintain
-- Makes due jobs ready, takes back (rescues) the jobs of dead workers, and purges expired jobs. A
-- crash is recorded in a job's history as the worker's id between a prefix and a suffix. A job that
-- is rescued max_stalls times in a row before it starts also counts as crashed.
-- params: max_jobs, max_stalls, may_rescue, history_prefix, history_suffix, due_mark
SELECT * FROM @.maintain(
    :max_jobs, :max_stalls, :may_rescue, :history_prefix, :history_suffix, :due_mark);

-- name: rescue_ownerless_jobs
-- Takes back the jobs of workers whose record was deleted manually.
-- params: max_jobs, now
SELECT @.rescue_orphans(:max_jobs, :now);
