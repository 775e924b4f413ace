-- SPDX-License-Identifier: MIT
--
-- The statements that a worker sends. Each only calls a stored function in ../functions/, which
-- describes its parameters in full. For example, a worker sends:
--
--   exchange    reserves the jobs A and B
--   renew       periodically extends the worker's lease, which covers all of its jobs
--   exchange    stores the outcomes of A and B, and finds no more jobs
--   poll        subscribes to the queues, so that a push wakes the worker with NOTIFY
--   deregister  when the worker stops
--
-- If it dies instead, its lease expires. Another worker's `maintain` then "rescues" its jobs, which
-- makes them ready again.
--
-- Several statements share these parameters:
-- - seq and nonce identify a reservation: the job's primary key, and a random number per fetch.
-- - listener_key identifies the connection's subscription.
-- - Marks are the index positions at which the previous scans ended. Starting there skips deleted
--   rows that vacuum has yet to remove. marks_at and marks_seq are for ready jobs, and due_mark is
--   for delayed ones. A queue's epoch is a counter that changes when its marks become invalid. See
--   ../../scan_start.c.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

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
    -- The queues to fetch from, and where to resume their scans.
    :queues, :epochs, :scan_modes, :marks_at, :marks_seq,
    -- How much to reserve.
    :max_jobs, :max_rescued, :max_bytes, :nonce,
    :due_mark,
    -- Whether to end the subscription, and the notifications that have caused this call.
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
-- Deletes extra rows from the tables of ready jobs. It is sent when a fetch has failed with a
-- unique violation, because it found two rows for one job and reserved both.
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
-- Lists the queues that have work now or within :ahead milliseconds, so that a worker with many
-- queues need not poll each one.
-- params: ahead
SELECT * FROM @.find_work(:ahead);

-- name: has_ended
-- Whether a job that the caller waits for is done, dead or deleted.
-- params: id
SELECT @.has_ended(:id);

-- name: maintain
-- Makes due jobs ready, rescues the jobs of dead workers, and purges expired jobs.
--
-- A rescue counts as a crash if the job had started, or has been rescued max_stalls times in a row.
-- The job's history then gets the entry history_prefix + the dead worker's id + history_suffix.
-- params: max_jobs, max_stalls, may_rescue, history_prefix, history_suffix, due_mark
SELECT * FROM @.maintain(
    :max_jobs, :max_stalls, :may_rescue, :history_prefix, :history_suffix, :due_mark);

-- name: rescue_ownerless_jobs
-- Rescues the jobs of workers whose record was deleted manually.
-- params: max_jobs, now
SELECT @.rescue_orphans(:max_jobs, :now);
