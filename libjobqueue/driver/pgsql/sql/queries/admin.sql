-- SPDX-License-Identifier: MIT
--
-- Calls of the stored functions for administration, which describe the parameters.

-- name: update_jobs
-- params: ids, action, states, only_plain, dry_run, fresh, fences, header, body, history
SELECT * FROM @.update_jobs(
    :ids,
    :action,
    :states,
    :only_plain,
    :dry_run,
    :fresh,
    :fences,
    :header, :body, :history
);

-- name: change_queue
-- params: source, target, dead, dry_run, ids, fences, times
SELECT * FROM @.change_queue(:source, :target, :dead, :dry_run, :ids, :fences, :times);

-- name: reschedule
-- params: ids, rank, due_at
SELECT * FROM @.reschedule(:ids, :rank, :due_at);

-- name: set_control
-- params: action, queue, ttl, attribution
SELECT * FROM @.set_control(:action, :queue, :ttl, :attribution);

-- name: cancel
-- params: ids, request, reason, history_entry, hook_numbers, hook_strings, keeps_ms, deletes
-- params: skip_locked, only_reserved, withdraws, skip_with_attachments
SELECT * FROM @.cancel(:ids, :request, :reason, :history_entry, :hook_numbers, :hook_strings,
    :keeps_ms, :deletes, :skip_locked, :only_reserved, :withdraws, :skip_with_attachments);

-- name: clear
-- params: queue, limit, keeps_attached
SELECT @.clear(:queue, :limit, :keeps_attached);

-- name: get_capacity
-- params: queue
SELECT @.get_capacity(:queue);

-- name: set_capacity
-- params: queue, value
SELECT @.set_capacity(:queue, :value);

-- ---- listing ------------------------------------------------------------------------------------

-- A listing first finds the sort keys of a page. job_info() then reads those jobs.

-- name: find_jobs
-- params: ids, queue, omits_large
SELECT * FROM @.job_info(
    seqs => @.find_seqs(:ids, :queue),
    ranks => NULL,
    times => NULL,
    keys_only => false,
    omits_large => :omits_large,
    now_ms => @.now_ms());

-- name: list_jobs
-- params: state, queue, limit, after_rank, after_time, after_seq, reason, min_age, keys_only
-- params: omits_large
SELECT info.*
FROM @.now_ms() now_ms,
    LATERAL (
        SELECT
            pg_catalog.array_agg(key_seq) AS seqs,
            pg_catalog.array_agg(key_rank) AS ranks,
            pg_catalog.array_agg(key_time) AS times
        FROM @.list_jobs(
            :state, :queue, :limit, :after_rank, :after_time, :after_seq, :reason, :min_age, now_ms)
    ) page,
    @.job_info(page.seqs, page.ranks, page.times, :keys_only, :omits_large, now_ms) info
ORDER BY key_rank, key_time, key_seq;

-- name: list_blocked
-- params: queue, limit, after_place, after_time, after_seq, after_group, group, keys_only
-- params: omits_large
SELECT info.*
FROM (
        SELECT
            pg_catalog.array_agg(key_seq) AS seqs,
            pg_catalog.array_agg(key_rank) AS ranks,
            pg_catalog.array_agg(key_time) AS times
        FROM @.list_blocked(
            :queue, :limit, :after_place, :after_time, :after_seq, :after_group, :group)
    ) page,
    @.job_info(page.seqs, page.ranks, page.times, :keys_only, :omits_large, @.now_ms()) info
ORDER BY group_name, key_rank, key_time, key_seq;

-- ---- counting -----------------------------------------------------------------------------------

-- name: now
SELECT @.now_ms();

-- name: count_jobs
-- params: queue
SELECT * FROM @.queue_counts(:queue);

-- name: list_queues
SELECT * FROM @.list_queues();

-- name: count_backlog
-- params: queue, part, limit, after_group, after_rank, after_time, after_seq
SELECT * FROM @.count_backlog(
    :queue, :part, :limit, :after_group, :after_rank, :after_time, :after_seq);

-- name: deferred_queues
SELECT * FROM @.deferred_queues();

-- ---- the activity log ---------------------------------------------------------------------------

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
