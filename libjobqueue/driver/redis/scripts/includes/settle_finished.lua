-- SPDX-License-Identifier: MIT
--
-- Records that a reserved job is done or has failed for good (is dead). Its stream entry has
-- already been deleted. A job that is to be kept is added to `records`, a batch that the caller
-- stores. settle_complex.lua calls these functions, and describes `context` and `settlement`.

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

local completed_job_ids, completed_details = {}, {} -- jobs to delete; their fields of :detail

-- Lets other jobs proceed, by releasing the job's unique key and by writing its end to the journal,
-- the queue's event log. The latter is needed only if the job counts against a limit (its
-- `admission` flags are nonzero) or belongs to a batch or chain (RDS_JOURNALED). `reason` says why
-- a job is dead, and is 0 for a done job.
local function report_end_and_release_key(context, settlement, event, reason, result)
    local queue = context.queue
    local job, admission = settlement.job, settlement_admission(context, settlement)
    local flags = flags_of(job) or 0
    if admission > 0 or has_flag(flags, RDS_JOURNALED) then
        journal_change(queue, job, admission, 0, event, reason, result)
    end
    if has_flag(flags, RDS_UNIQUE) then
        release_unique_key(queue, unique_key_of(job), settlement.id)
    end
end

-- Collects a completed job for delete_completed_jobs(). The settlement's data is '='
-- followed by the result, or '' if there is no result.
local function settle_as_deleted(context, settlement)
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DONE, 0,
        settlement.data ~= '' and settlement.data:sub(2))
    if context.has_rescued_jobs then
        call('HDEL', context.queue .. ':rescued', settlement_location(settlement))
    end
    completed_job_ids[#completed_job_ids + 1] = settlement.id
    append_detail_fields(completed_details, settlement.id)
end

-- Keeps a completed job for `retention_ms`, with or without its body.
local function settle_as_retained(context, records, settlement, meta, retention_ms, result)
    local job = settlement.op == RDS_OP_RETAIN and settlement.job or without_body(settlement.job)
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DONE, 0, result)
    add_done(records, settlement.id, settlement.priority, encode_meta(meta), job,
        context.now + retention_ms)
end

-- Stores a job that has failed for good. If it was asked to cancel, it counts as cancelled.
local function settle_as_dead(context, records, settlement, meta, reason, retention_ms)
    reason = settlement_cancel_request(context, settlement) > 0 and JOBQ_REASON_CANCELLED or reason
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DEAD, reason)
    add_dead(records, settlement.id, settlement.priority, encode_meta(meta), settlement.job, reason,
        context.now, retention_ms)
end

local function delete_completed_jobs(queue)
    if #completed_job_ids > 0 then
        remove_routes(unpack(completed_job_ids))
        call('ZREM', queue .. ':retrying', unpack(completed_job_ids))
        call('HDEL', queue .. ':ids', unpack(completed_job_ids))
        call('HDEL', queue .. ':detail', unpack(completed_details))
    end
end
