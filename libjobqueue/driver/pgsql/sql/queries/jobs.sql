-- SPDX-License-Identifier: MIT
--
-- Calls of the stored functions for pushing and running jobs, which describe the parameters.

-- name: push_plain
-- params: id, queue, name, version, rank, due, header, body
SELECT @.push_plain(:id, :queue, :name, :version, :rank, :due, :header, :body);

-- name: push_single
-- params: id, queue, name, version, rank, due, unique_key, header, body, max_wait
-- params: group, journaled, tracked, dedup_ms
SELECT result, owner_id FROM @.push_single(
    :id, :queue, :name, :version, :rank, :due, :unique_key, :header, :body, :max_wait, :group,
    :journaled, :tracked, :dedup_ms, may_notify => {LISTEN});

-- name: push_batch
-- params: ids, queues, names, versions, ranks, delays, times, keys, headers, bodies, max_waits
-- params: groups, flags, dedups_ms
SELECT result, owner_id, item FROM @.push_items(
    :ids, :queues, :names, :versions, :ranks, :delays, :times, :keys, :headers, :bodies,
    :max_waits, :groups, :flags, :dedups_ms, may_notify => {LISTEN});

-- name: exchange
-- params: worker_id, lease_ms, done_seqs, done_nonces, done_results
-- params: settlement_numbers, errors, history_entries, results, groups, headers, bodies
-- params: hook_numbers, hook_strings
-- params: queues, epochs, scan_modes, marks_at, marks_seq
-- params: max_jobs, max_rescued, max_bytes, nonce, due_mark, listener_key, deregister, wakeups
-- params: running_seqs, running_nonces, skip_locked
SELECT * FROM @.exchange(
    :worker_id, :lease_ms,
    :done_seqs, :done_nonces, :done_results,
    :settlement_numbers, :errors, :history_entries, :results, :groups, :headers, :bodies,
    :hook_numbers, :hook_strings,
    :queues, :epochs, :scan_modes, :marks_at, :marks_seq,
    :max_jobs, :max_rescued, :max_bytes, :nonce,
    :due_mark,
    :listener_key, :deregister, :wakeups,
    :running_seqs, :running_nonces,
    skip_locked => :skip_locked);

-- name: attachments
-- params: queue, id, worker_id, seq, nonce, keys, values, only_new, awaited, read, no_wait
SELECT * FROM @.attachments(
    :queue, :id, :worker_id, :seq, :nonce, :keys, :values, :only_new, :awaited, :read, :no_wait);

-- name: delete_stale_entries
-- params: queues
SELECT @.delete_stale_entries(:queues);

-- name: renew
-- params: worker_id, lease_ms, running_seqs, running_nonces, host, pid, queues, handlers, processes
-- params: label, status, schedules
SELECT * FROM @.renew(
    :worker_id, :lease_ms, :running_seqs, :running_nonces, :host, :pid, :queues, :handlers,
    :processes, :label, :status, :schedules);

-- name: deregister
-- params: worker_id, listener_key
SELECT @.deregister(:worker_id, :listener_key);

-- name: list_reservations
-- params: worker_id
SELECT * FROM @.worker_reservations(:worker_id);

-- name: list_workers
SELECT * FROM @.list_workers();

-- name: poll
-- params: queues, epochs, scan_modes, marks_at, marks_seq, listener_key, listener_ttl, due_mark
SELECT * FROM @.poll(
    :queues, :epochs, :scan_modes, :marks_at, :marks_seq, :listener_key, :listener_ttl, :due_mark);

-- name: register_watch
-- params: queues, listener_key, ttl
SELECT @.register_watch(:queues, :listener_key, :ttl);

-- name: find_work
-- params: ahead
SELECT * FROM @.find_work(:ahead);

-- name: has_ended
-- params: id
SELECT @.has_ended(:id);

-- name: maintain
-- params: max_jobs, max_stalls, may_rescue, history_prefix, history_suffix, due_mark
SELECT * FROM @.maintain(
    :max_jobs, :max_stalls, :may_rescue, :history_prefix, :history_suffix, :due_mark);

-- name: rescue_ownerless_jobs
-- params: max_jobs, now
SELECT @.rescue_orphans(:max_jobs, :now);
