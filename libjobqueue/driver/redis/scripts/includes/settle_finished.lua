-- SPDX-License-Identifier: MIT
--
-- Records that a reserved job is done or has failed for good (is dead). Its stream entry has
-- already been deleted. A job that is to be kept is added to `records`, a batch that the caller
-- stores.
--
-- A `settlement` is the worker's report, with the job's `id`, `priority` and encoded `job`.
-- `context` has the `queue` and the time `now`. Both come from settle_complex.lua.

--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/edit_job"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/routes"
--- @include "includes/settle_delivery"
--- @include "includes/store_record"
--- @include "includes/unique_key"

local completed_job_ids = {} -- the jobs to delete
local completed_details = {} -- their fields in the hash :detail: error, history and result

-- Lets other jobs proceed, by writing the job's end to the journal (the queue's event log) and by
-- releasing its unique key. `reason` says why a job is dead, and is 0 for a done job.
local function report_end_and_release_key(context, settlement, event, reason, result)
    local queue = context.queue
    local job = settlement.job
    local admission = settlement_admission(context, settlement) -- how it counts against limits
    local flags = flags_of(job) or 0
    if admission > 0 or -- it frees a slot of a limit
        has_flag(flags, RDS_JOURNALED) then -- a batch or chain waits for it
        local new_admission = 0
        journal_change(queue, job, admission, new_admission, event, reason, result)
    end
    if has_flag(flags, RDS_UNIQUE) then
        release_unique_key(queue, unique_key_of(job), settlement.id)
    end
end

-- Collects a completed job for delete_completed_jobs(). The settlement's data is '='
-- followed by the result, or '' if there is no result.
local function settle_as_deleted(context, settlement)
    local result = settlement.data ~= '' and settlement.data:sub(2)
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DONE, 0, result)
    if context.has_rescued_jobs then -- :rescued has the crash counts of jobs whose worker died
        call('HDEL', context.queue .. ':rescued', settlement_location(settlement))
    end
    completed_job_ids[#completed_job_ids + 1] = settlement.id
    append_detail_fields(completed_details, settlement.id)
end

-- Keeps a completed job for `retention_ms`, with or without its body.
local function settle_as_retained(context, records, settlement, meta, retention_ms, result)
    local job = settlement.job
    if settlement.op ~= RDS_OP_RETAIN then -- kept only to detect a repeated push
        job = without_body(job)
    end
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DONE, 0, result)
    add_done(records, settlement.id, settlement.priority, encode_meta(meta), job,
        context.now + retention_ms)
end

-- Stores a job that has failed for good. If it was asked to cancel, it counts as cancelled.
local function settle_as_dead(context, records, settlement, meta, reason, retention_ms)
    if settlement_cancel_request(context, settlement) > JOBQ_CANCEL_NONE then
        reason = JOBQ_REASON_CANCELLED
    end
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DEAD, reason)
    add_dead(records, settlement.id, settlement.priority, encode_meta(meta), settlement.job, reason,
        context.now, retention_ms)
end

-- Removes the jobs that settle_as_deleted() has collected from all indexes, with their details.
local function delete_completed_jobs(queue)
    if #completed_job_ids > 0 then
        remove_routes(unpack(completed_job_ids))
        call('ZREM', queue .. ':retrying', unpack(completed_job_ids))
        call('HDEL', queue .. ':ids', unpack(completed_job_ids))
        call('HDEL', queue .. ':detail', unpack(completed_details))
    end
end
