-- SPDX-License-Identifier: MIT
--
-- Applies the complex settlements of settle.lua. If the job leaves its stream, the script has
-- already deleted the entry. Most writes are collected, so that many jobs share one command.
--
-- A `settlement` has:
--   op, data                            the operation and its encoded data
--   priority, entry_id, delivery_count  the job's stream entry
--   id, job, meta                       from that entry, if needed: the job's id, the encoded job,
--                                       and its metadata, such as its counters
--
-- The read-only `context` has `queue`, `now`, and three flags that save reads of empty hashes:
-- may_have_delivery_data, has_rescued_jobs and any_has_attachments.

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

-- Stores a job that has left its stream in its new state.
local function store_settled_job(context, records, settlement)
    local op = settlement.op
    local id = settlement.id

    -- The order of these two calls matters. The first saves the job's last progress, and the second
    -- its result, which must overwrite the progress.
    local meta = take_delivery_state(context, settlement)
    local has_details, operand, counters, result, group, revision =
        decode_and_collect_changes(id, settlement.data)
    meta.has_detail = meta.has_detail or has_details

    if op == RDS_OP_RETRY then
        local delay_ms = operand
        meta.counters = counters
        settle_as_retry(context, records, settlement, meta, delay_ms, revision)
    elseif op == RDS_OP_AWAIT then
        -- awaited_key() is nil if the signal has already arrived, and the job then runs at once.
        local timeout_ms = awaited_key(context.queue, id) and operand or 0
        meta.counters = counters
        settle_as_retry(context, records, settlement, meta, timeout_ms, revision)
    elseif op == RDS_OP_MARK_DEAD then -- the operand packs two numbers
        local reason = operand % RDS_REASON_RANGE
        local retention_ms = math.floor(operand / RDS_REASON_RANGE)
        meta.counters = counters
        settle_as_dead(context, records, settlement, meta, reason, retention_ms)
    elseif op == RDS_OP_BLOCK then
        settle_as_blocked(context, settlement, meta, group)
    else -- RETAIN or RETAIN_TOMBSTONE
        local retention_ms = operand
        settle_as_retained(context, records, settlement, meta, retention_ms, result)
    end
end

-- Returns whether a job was requeued.
local function apply_complex_settlements(context, settlements)
    local queue = context.queue
    local has_requeued = false
    local records = new_record_batch() -- jobs that become delayed, done or dead
    skip_journal_wakeup(queue) -- the calling worker processes the resulting job events itself

    for i = 1, #settlements do
        local settlement = settlements[i]
        local op = settlement.op
        local data = settlement.data
        local id = settlement.id
        if op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED then
            local stream = queue .. ':p' .. settlement.priority
            local placeholder = op == RDS_OP_REQUEUE and REQUEUED or RESCUED
            call('XCLAIM', stream, GROUP, placeholder, 0, settlement.entry_id, 'JUSTID')
            if data ~= '' then -- an error or history entry to store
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
