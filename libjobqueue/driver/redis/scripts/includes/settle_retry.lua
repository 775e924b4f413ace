-- SPDX-License-Identifier: MIT
--
-- Stores a reserved job that must run again: a retry, or a job that is blocked until a limit lets
-- it run. Its stream entry has already been deleted. settle_complex.lua calls these functions, and
-- describes `context` and `settlement`.
--
-- Suppose that the jobs of the group "customer:7" may run only two at a time. A job that has one of
-- the two slots has nonzero `admission` flags, so
--
--   journal_change(queue, job, admission, 0)
--
-- means "the job gives up its slot, if it has one". The call appends the old and new flags to the
-- journal, the queue's event log. A worker reads that later, and gives the slot to a blocked job.

--- @include "includes/base"
--- @include "includes/edit_job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/retrying"
--- @include "includes/settle_delivery"
--- @include "includes/store_ready"
--- @include "includes/store_record"

-- A "revision" is the new payload that a framework may give to a retry. It has the priority,
-- the optional strings group and header, and then the body.
local REVISION_FORMAT = '<BBI4c0BI4c0'

local undelayed_jobs = {} -- jobs that become ready or blocked
local retried_meta_by_id = {} -- for :retrying, the index of jobs that wait for another try

-- Collects a job for make_ready_or_block(), which reads the settlement's id, priority, meta and
-- job. A job with a group becomes blocked, and any other job ready. A nonzero `admission` puts the
-- job at the front of its group, because it has already waited for its turn.
local function add_undelayed(settlement, encoded_meta, admission)
    settlement.meta = admission > 0 and with_admission(encoded_meta, admission) or encoded_meta
    undelayed_jobs[#undelayed_jobs + 1] = settlement
end

-- Gives a retried job a new priority, payload and perhaps group. Returns the admission flags that
-- it keeps. This overwrites settlement.priority, which invalidates settlement_location().
local function apply_revision(queue, settlement, revision, admission)
    local priority, _, group, has_header, header, body_start =
        struct.unpack(REVISION_FORMAT, revision)
    if group ~= '' then -- the job gives up its slot in the old group
        journal_change(queue, settlement.job, admission, 0)
        settlement.job, admission = with_group(settlement.job, settlement.id, group), 0
    end
    settlement.priority = priority
    settlement.job =
        with_payload(settlement.job, has_header == 1 and header, revision:sub(body_start))
    return admission
end

-- Schedules a job's next run, after `delay_ms` or at once. A delayed job is added to `records`, a
-- batch that the caller stores.
local function settle_as_retry(context, records, settlement, meta, delay_ms, revision)
    local queue, now = context.queue, context.now
    -- A job with a cancel request skips the delay, so that a worker cancels it promptly.
    local cancel = settlement_cancel_request(context, settlement)
    meta.available_at = cancel > 0 and now or now + math.max(delay_ms, 0)
    retried_meta_by_id[settlement.id] = meta
    local encoded_meta = encode_meta(meta, cancel)
    local admission = settlement_admission(context, settlement)
    if revision ~= '' then
        admission = apply_revision(queue, settlement, revision, admission)
    end

    -- The job stops counting against its limits. Only JOBQ_ADMISSION_ORDERED stays: in a group that
    -- runs in strict order, it keeps later jobs from overtaking the retry.
    local kept_admission =
        has_flag(admission, JOBQ_ADMISSION_ORDERED) and JOBQ_ADMISSION_ORDERED or 0
    if meta.available_at > now then
        journal_change(queue, settlement.job, admission, kept_admission)
        add_delayed(records, settlement.id, settlement.priority,
            with_admission(encoded_meta, kept_admission), settlement.job, meta.available_at)
    elseif kept_admission > 0 then
        add_undelayed(settlement, encoded_meta, admission) -- journaled when the job is blocked
    else
        journal_change(queue, settlement.job, admission, 0)
        add_undelayed(settlement, encoded_meta, 0)
    end
end

-- Makes a job wait for the limits of `group`, or of its current group if that is ''.
local function settle_as_blocked(context, settlement, meta, group)
    local cancel = settlement_cancel_request(context, settlement)
    local admission = settlement_admission(context, settlement)
    if group ~= '' then -- the job gives up its slot in the old group
        journal_change(context.queue, settlement.job, admission, 0)
        settlement.job, admission = with_group(settlement.job, settlement.id, group), 0
    end
    add_undelayed(settlement, encode_meta(meta, cancel), admission)
end

-- Writes what the functions above have collected. The jobs' errors must be stored first.
local function write_collected_retries(queue)
    update_retrying(queue, retried_meta_by_id)
    if #undelayed_jobs > 0 then
        promote_earlier_jobs(queue) -- delayed jobs that are due must enter the streams first
        make_ready_or_block(queue, undelayed_jobs)
    end
end
