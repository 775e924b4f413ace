-- SPDX-License-Identifier: MIT
--
-- The queries that change jobs and queues, mainly for the commands and the dashboard.
-- They only call the stored functions in ../functions/, which describe the parameters.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: update_jobs
-- Retries jobs, deletes them or ends their delay.
-- params: ids, action, states, only_plain, dry_run, fresh, fences, header, body, history
SELECT * FROM @.update_jobs(
    :ids,
    :action,
    :states,      -- a bit mask of the states that the jobs may be in
    :only_plain,  -- skip the members of chains and batches, and jobs with saved steps or signals
    :dry_run,
    :fresh,       -- a retry discards the saved steps
    :fences,      -- each job's deliveries as the caller saw them, to skip one that has run since
    :header, :body, :history  -- an optional edit of the job, and its history entry
);

-- name: change_queue
-- Moves jobs to another queue.
-- params: source, target, dead, dry_run, ids, fences, times
SELECT * FROM @.change_queue(:source, :target, :dead, :dry_run, :ids, :fences, :times);

-- name: set_control
-- Pauses or resumes a queue, asks the workers to restart, or only reads the pauses.
-- params: action, queue, ttl, attribution
SELECT * FROM @.set_control(:action, :queue, :ttl, :attribution);

-- name: cancel
-- Ends waiting jobs, and asks reserved ones to stop. :hook_* encode the internal jobs that run the
-- `failed` callbacks of the cancelled ones.
-- params: ids, request, reason, history_entry, hook_numbers, hook_strings, keeps_ms, deletes
-- params: skip_locked, only_reserved, withdraws, skip_with_attachments
SELECT * FROM @.cancel(:ids, :request, :reason, :history_entry, :hook_numbers, :hook_strings,
    :keeps_ms, :deletes, :skip_locked, :only_reserved, :withdraws, :skip_with_attachments);

-- name: clear
-- Deletes waiting jobs. :keeps_attached spares those that have saved progress or received signals.
-- params: queue, limit, keeps_attached
SELECT @.clear(:queue, :limit, :keeps_attached);

-- name: get_capacity
-- params: queue
SELECT @.get_capacity(:queue);

-- name: set_capacity
-- params: queue, value
SELECT @.set_capacity(:queue, :value);
