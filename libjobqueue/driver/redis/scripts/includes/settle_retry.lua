-- SPDX-License-Identifier: MIT
--
-- The retry of a job without a group simply becomes delayed or ready. For an admitted job of the
-- group "acme":
--
--   case                                  the job becomes               its flags become
--   retry in 10 s                         delayed                       0
--   retry in 10 s, acme runs in order     delayed, and holds up acme    ORDERED
--   retry now                             blocked, like a new job       0
--   retry now, acme runs in order         blocked, at the front         0
--   must wait for a limit again           blocked, at the front         0

--- @include "includes/base"
--- @include "includes/edit_job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/retrying"
--- @include "includes/settle_delivery"
--- @include "includes/store_ready"
--- @include "includes/store_record"

local undelayed_jobs = {} -- jobs that become ready or blocked
local retried_meta_by_id = {} -- for :retrying

-- Collects a job for make_ready_or_block(), which blocks it if it has a group. If `admission` is
-- not 0, that function also puts the job at the front, clears its flags and calls journal_change().
local function add_undelayed(settlement, encoded_meta, admission)
    if admission > 0 then
        encoded_meta = with_admission(encoded_meta, admission)
    end
    settlement.meta = encoded_meta
    undelayed_jobs[#undelayed_jobs + 1] = settlement
end

-- Gives a retried job a new priority, payload and perhaps group. Returns the admission flags that
-- it keeps. This overwrites settlement.priority, which invalidates settlement_location().
local function apply_revision(queue, settlement, revision, admission)
    -- The priority, the optional strings group and header, and then the body.
    local REVISION_FORMAT = '<BBI4c0BI4c0'
    local priority, _has_group, group, has_header, header, body_start =
        struct.unpack(REVISION_FORMAT, revision)
    if group ~= '' then -- the job gives up its slot in the old group
        journal_change(queue, settlement.job, admission, 0)
        settlement.job = with_group(settlement.job, settlement.id, group)
        admission = 0
    end
    settlement.priority = priority
    local new_header = has_header == 1 and header
    settlement.job = with_payload(settlement.job, new_header, revision:sub(body_start))
    return admission
end

-- Schedules a job's next run, after `delay_ms` or at once. A delayed job is added to `records`, a
-- batch that the caller stores.
local function settle_as_retry(context, records, settlement, meta, delay_ms, revision)
    local queue = context.queue
    local now = context.now
    local cancel = settlement_cancel_request(context, settlement)
    if cancel > JOBQ_CANCEL_NONE then
        meta.available_at = now -- skip the delay, so that a worker cancels the job promptly
    else
        meta.available_at = now + math.max(delay_ms, 0)
    end
    retried_meta_by_id[settlement.id] = meta
    local encoded_meta = encode_meta(meta, cancel)
    local admission = settlement_admission(context, settlement)
    if revision ~= '' then
        admission = apply_revision(queue, settlement, revision, admission)
    end

    -- In a group that runs in order, later jobs must not overtake the retry.
    local keeps_turn = has_flag(admission, JOBQ_ADMISSION_ORDERED)
    if meta.available_at > now then
        local kept_admission = keeps_turn and JOBQ_ADMISSION_ORDERED or 0
        journal_change(queue, settlement.job, admission, kept_admission)
        add_delayed(records, settlement.id, settlement.priority,
            with_admission(encoded_meta, kept_admission), settlement.job, meta.available_at)
    elseif keeps_turn then
        add_undelayed(settlement, encoded_meta, admission)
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
        settlement.job = with_group(settlement.job, settlement.id, group)
        admission = 0
    end
    add_undelayed(settlement, encode_meta(meta, cancel), admission)
end

-- Writes what the functions above have collected. The jobs' errors must be stored first.
local function write_collected_retries(queue)
    update_retrying(queue, retried_meta_by_id)
    if #undelayed_jobs > 0 then
        promote_earlier_jobs(queue)
        make_ready_or_block(queue, undelayed_jobs)
    end
end
