-- SPDX-License-Identifier: MIT
--
-- The queries that inspect and change jobs and queues, mainly for the commands and the dashboard.
-- They only call the stored functions in ../functions/, which describe the parameters.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: now
SELECT @.now_ms();

-- ---- finding and listing jobs -------------------------------------------------------------------

-- job_info() reads jobs by their sort keys, which have three parts: rank (the encoded priority),
-- time and seq (the primary key). :keys_only leaves out the payloads and other details, and
-- :omits_large only large bodies and results.

-- name: find_job
-- One job needs no sorting, so the ranks and times are NULL. `false` is keys_only.
-- params: id, queue, omits_large
SELECT * FROM @.job_info(
    ARRAY[@.find_seq(:id, :queue)], NULL, NULL, false, :omits_large, @.now_ms());

-- fragment: page_keys
-- A listing first finds the sort keys of a page. This collects them into the arrays from which
-- job_info() reads the jobs.
pg_catalog.array_agg(key_seq) AS seqs, pg_catalog.array_agg(key_rank) AS ranks,
pg_catalog.array_agg(key_time) AS times

-- name: list_jobs
-- Returns the page of the jobs in :state that follows the sort key :after_*.
-- params: state, queue, limit, after_rank, after_time, after_seq, reason, min_age, keys_only
-- params: omits_large
SELECT info.* FROM @.now_ms() now_ms,
    LATERAL (SELECT {page_keys} FROM @.list_jobs(
        :state, :queue, :limit, :after_rank, :after_time, :after_seq, :reason, :min_age,
        now_ms)) page,
    @.job_info(seqs, ranks, times, :keys_only, :omits_large, now_ms) info
ORDER BY key_rank, key_time, key_seq;

-- name: list_blocked
-- Returns a page of the jobs that wait for a limit, sorted by their group (such as a customer).
-- params: queue, limit, after_place, after_time, after_seq, after_group, group, keys_only
-- params: omits_large
SELECT info.* FROM (SELECT {page_keys} FROM @.list_blocked(
        :queue, :limit, :after_place, :after_time, :after_seq, :after_group, :group)) page,
    @.job_info(seqs, ranks, times, :keys_only, :omits_large, @.now_ms()) info
ORDER BY group_name, key_rank, key_time, key_seq;

-- ---- inspecting queues --------------------------------------------------------------------------

-- name: count_jobs
-- params: queue
SELECT * FROM @.queue_counts(:queue);

-- name: list_queues
SELECT * FROM @.list_queues();

-- name: count_backlog
-- Counts one page of a queue's unfinished jobs. The last four parameters are the cursor.
-- params: queue, part, limit, lane, rank, time, seq
SELECT * FROM @.count_backlog(:queue, :part, :limit, :lane, :rank, :time, :seq);

-- name: deferred_queues
-- Lists the queues in which applications' transactions have left pushes or signals to be applied.
SELECT * FROM @.deferred_queues();

-- ---- changing jobs and queues -------------------------------------------------------------------

-- name: update_jobs
-- Retries jobs, deletes them or ends their delay. :fences has each job's number of deliveries as
-- the caller saw it, so that a job which has run since is skipped.
-- params: ids, action, states, only_plain, dry_run, fresh, fences, header, body, history
SELECT * FROM @.update_jobs(:ids, :action, :states, :only_plain, :dry_run, :fresh, :fences,
    :header, :body, :history);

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

-- ---- the activity log ---------------------------------------------------------------------------

-- The log holds the dashboard's time series. An entry's weight is its size, usually 1, and :weight
-- is the total to read (get), to remove (pop) or to keep (trim).

-- name: add_activity
-- params: queues, labels, data, numbers
SELECT @.add_activity(:queues, :labels, :data, :numbers);

-- name: get_activity
-- params: kind, queue, since, weight, before
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM @.get_activity(:kind, :queue, :since, :weight, :before);

-- name: pop_activity
-- params: kind, queue, weight, max_entries
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM @.pop_activity(:kind, :queue, :weight, :max_entries);

-- name: trim_activity
-- params: kind, queue, since, weight, max_expired
SELECT @.trim_activity(:kind, :queue, :since, :weight, :max_expired);
