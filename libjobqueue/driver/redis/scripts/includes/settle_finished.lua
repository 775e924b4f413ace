-- SPDX-License-Identifier: MIT
--
-- Records the end of jobs that will not run again. A worker reports several jobs at once, each in a
-- `settlement` with the job's `id`, `priority` and encoded `job`. settle_complex.lua removes them
-- from the reserved jobs, and calls one of these functions for each:
--
--   settle_as_deleted    the job is done, and nothing of it is kept
--   settle_as_retained   it is done, and is kept for a while, as with keep_done=3600
--   settle_as_dead       it has failed for good, and is kept so that an operator can retry it
--
-- To save commands, they only collect the jobs. The caller then deletes the first kind with
-- delete_completed_jobs(), and stores the others from the batch `records`.
--
-- `context` has the `queue` and the time `now`. `meta` has the job's counters and times.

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
local completed_details = {} -- their fields in :detail

local function report_end_and_release_key(context, settlement, event, reason, result)
    local queue = context.queue
    local job = settlement.job
    local admission = settlement_admission(context, settlement)
    local flags = flags_of(job) or 0
    if admission > 0 or
        has_flag(flags, RDS_JOURNALED) then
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
    if context.has_rescued_jobs then
        call('HDEL', context.queue .. ':rescued', settlement_location(settlement))
    end
    completed_job_ids[#completed_job_ids + 1] = settlement.id
    append_detail_fields(completed_details, settlement.id)
end

local function settle_as_retained(context, records, settlement, meta, retention_ms, result)
    local job = settlement.job
    if settlement.op ~= RDS_OP_RETAIN then -- RETAIN_TOMBSTONE, which only detects a repeated push
        job = without_body(job)
    end
    report_end_and_release_key(context, settlement, JOBQ_JOB_EVENT_DONE, 0, result)
    add_done(records, settlement.id, settlement.priority, encode_meta(meta), job,
        context.now + retention_ms)
end

-- A job that was asked to cancel counts as cancelled.
local function settle_as_dead(context, records, settlement, meta, reason, retention_ms)
    if settlement_cancel_request(context, settlement) > JOBQ_CANCEL_NONE then
        reason = JOBQ_REASON_CANCELLED
    end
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
