-- SPDX-License-Identifier: MIT
--
-- Gives settle.lua the current state of a reserved job. A `settlement` is a worker's report about
-- that job, such as "done", "retry" or just "started" (settle_complex.lua lists its fields).
--
-- The job is an entry of a Redis stream, and settlement.meta has the counters and flags that are
-- encoded in that entry. Redis cannot change an entry, so newer facts are in two hashes of the
-- queue, under the job's "location". For the entry 1700-0 in the stream of priority 5:
--
--   hash       field      value
--   :delivery  5:1700-0   its cancel request
--   :delivery  p5:1700-0  its progress
--   :delivery  s5:1700-0  1, once its start has been reported
--   :rescued   5:1700-0   its counters, if it was recovered from a dead worker
--
-- These functions combine the entry with the hashes. The hashes are usually empty, so the caller
-- checks once whether they exist, and passes the answers as flags in `context`.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/settle_details"

local function settlement_location(settlement)
    return settlement.priority .. ':' .. settlement.entry_id
end

local function settlement_admission(context, settlement)
    local encoded_meta = settlement.meta
    if context.may_have_delivery_data then
        encoded_meta = current_meta(context.queue, settlement_location(settlement), encoded_meta)
    end
    if encoded_meta == '' then -- a newly pushed job
        return 0
    end
    return admission_of(encoded_meta)
end

local function settlement_cancel_request(context, settlement)
    local request
    if context.may_have_delivery_data then
        request = cancel_request(context.queue, settlement_location(settlement), settlement.meta)
    end
    return request or cancel_of(settlement.meta)
end

-- Returns the decoded metadata of a job that leaves its stream. :rescued and :delivery are keyed by
-- the job's location, which is about to become invalid. The counters in :rescued therefore move
-- into the metadata, and the progress in :delivery is kept as the job's result.
local function take_delivery_state(context, settlement)
    local queue = context.queue
    local meta = decode_meta(settlement.meta, settlement.entry_id, settlement.delivery_count)
    if context.any_has_attachments and not meta.has_attachments then
        -- This run may have saved the job's first attachment.
        meta.has_attachments = job_has_attachments(queue, settlement.id)
    end

    if context.has_rescued_jobs then
        local location = settlement_location(settlement)
        local rescue_counters = call('HGET', queue .. ':rescued', location)
        if rescue_counters then
            call('HDEL', queue .. ':rescued', location)
            merge_rescue_counters(meta, rescue_counters)
        end
    end

    if context.may_have_delivery_data then
        local location = settlement_location(settlement)
        local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
        if progress then
            collect_result(settlement.id, progress)
            meta.has_detail = true
        end
    end
    return meta
end

-- The field in :delivery keeps a repeated report from counting twice against a rate limit.
local function settle_as_started(context, settlement)
    local queue = context.queue
    local admission = settlement_admission(context, settlement)
    if admission > 0 and not has_flag(admission, JOBQ_ADMISSION_STARTED) then
        allow_writes_at_maxmemory(queue)
        call('HSET', queue .. ':delivery', STARTED_PREFIX .. settlement_location(settlement), 1)
        journal_change(queue, settlement.job, admission, admission + JOBQ_ADMISSION_STARTED)
    end
end
