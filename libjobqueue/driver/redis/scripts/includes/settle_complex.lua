-- SPDX-License-Identifier: MIT
--
-- Applies the reports of a worker ("settlements") that need more than the deletion of a job.
-- settle.lua has checked that the worker still holds the jobs, and has deleted the stream entries
-- of those that are done, dead, retried or blocked. The operations (RDS_OP_*) are:
--
--   DELETE_WITH_KEY     done, and the job may hold a unique key
--   DELETE_COORDINATED  done, and a limit, batch or chain must be told
--   RETAIN*             done, but kept for a while; a TOMBSTONE is kept without its body
--   RETRY               run again after a delay
--   AWAIT               run again when a signal arrives, or after a timeout
--   MARK_DEAD           failed for good
--   BLOCK               wait until a concurrency or rate limit lets the job run
--   REQUEUE*            give the job back, at its old position
--   PROGRESS, STARTED   still reserved; store its progress, or that it has started
--   RELEASE_KEY         still reserved; release its unique key
--
-- A `settlement` has:
--   op, data                            the operation and its encoded data
--   priority, entry_id, delivery_count  the job's stream entry
--   id, job, meta                       the contents of that entry, if the operation needs them
--
-- The read-only `context` has `queue` (the start of its key names), `now`, and three flags that
-- save reads of empty hashes: may_have_delivery_data, has_rescued_jobs and any_has_attachments.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/settle_delivery"
--- @include "includes/settle_details"
--- @include "includes/settle_finished"
--- @include "includes/settle_retry"
--- @include "includes/store_record"
--- @include "includes/streams"
--- @include "includes/unique_key"

-- Stores a job in its new state. The operand, with all times in milliseconds, is:
--   RETRY      the delay
--   AWAIT      the timeout
--   MARK_DEAD  the retention * RDS_REASON_RANGE + the reason
--   RETAIN*    the retention
local function store_settled_job(context, records, settlement)
    local op, id = settlement.op, settlement.id
    local meta = take_delivery_state(context, settlement) -- first: a result replaces the progress
    local has_details, operand, counters, result, group, revision =
        decode_and_collect_changes(id, settlement.data)
    meta.has_detail = meta.has_detail or has_details
    if op == RDS_OP_RETRY or op == RDS_OP_AWAIT or op == RDS_OP_MARK_DEAD then
        meta.counters = counters
    end

    if op == RDS_OP_RETRY then
        settle_as_retry(context, records, settlement, meta, operand, revision)
    elseif op == RDS_OP_AWAIT then
        -- awaited_key() is nil if the signal has already arrived, and the job then runs at once.
        local delay_ms = awaited_key(context.queue, id) and operand or 0
        settle_as_retry(context, records, settlement, meta, delay_ms, revision)
    elseif op == RDS_OP_MARK_DEAD then
        local retention_ms = math.floor(operand / RDS_REASON_RANGE)
        settle_as_dead(context, records, settlement, meta, operand % RDS_REASON_RANGE, retention_ms)
    elseif op == RDS_OP_BLOCK then
        settle_as_blocked(context, settlement, meta, group)
    else -- RETAIN or RETAIN_TOMBSTONE
        settle_as_retained(context, records, settlement, meta, operand, result)
    end
end

-- Returns whether a job was requeued. Most writes are collected, and made together at the end.
local function apply_complex_settlements(context, settlements)
    local queue, has_requeued = context.queue, false
    local records = new_record_batch() -- jobs that become delayed, done or dead
    skip_journal_wakeup(queue) -- the calling worker processes the resulting job events itself

    for i = 1, #settlements do
        local settlement = settlements[i]
        local op, data, id = settlement.op, settlement.data, settlement.id
        if op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED then
            -- Redis cannot mark an entry as unread. The entry therefore passes to the placeholder
            -- consumer REQUEUED or RESCUED, from which the next worker claims it.
            call('XCLAIM', queue .. ':p' .. settlement.priority, GROUP,
                op == RDS_OP_REQUEUE and REQUEUED or RESCUED, 0, settlement.entry_id, 'JUSTID')
            if data ~= '' then
                decode_and_collect_changes(id, data)
            end
            has_requeued = true
        elseif op == RDS_OP_RELEASE_KEY then
            release_unique_key(queue, unique_key_of(settlement.job), id)
        elseif op == RDS_OP_PROGRESS then
            allow_writes_at_maxmemory(queue)
            local field = PROGRESS_PREFIX .. settlement_location(settlement)
            call('HSET', queue .. ':delivery', field, data)
        elseif op == RDS_OP_STARTED then
            settle_as_started(context, settlement)
        elseif op == RDS_OP_DELETE_COORDINATED or op == RDS_OP_DELETE_WITH_KEY then
            settle_as_deleted(context, settlement)
        else
            store_settled_job(context, records, settlement)
        end
    end

    write_collected_details(queue)
    store_records(queue, records)
    write_collected_retries(queue)
    delete_completed_jobs(queue)
    return has_requeued
end
