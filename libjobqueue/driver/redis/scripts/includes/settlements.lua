-- SPDX-License-Identifier: MIT
--
-- The functions of settle.lua. They are included so that they are created only when the script
-- reaches them. Most writes are collected, so that many jobs share one command.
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
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/streams"
--- @include "includes/unique_key"

-- ---- reading entries ----------------------------------------------------------------------------

-- Maps the ids of the worker's pending entries to their delivery counts. `from` and `to` are the
-- lowest and the highest entry id of the settlements.
local function read_delivery_counts(stream, consumer, from, to, expected_count)
    local PAGE_MARGIN = 100 -- for other jobs that the worker holds in the same range
    local page_size = expected_count + PAGE_MARGIN
    local counts = {}
    while true do
        local page = try_call('XPENDING', stream, GROUP, from, to, page_size, consumer)
        for i = 1, #page do
            local row = page[i] -- entry id, consumer, idle time, delivery count
            counts[row[1]] = row[4]
        end
        if #page < page_size then
            return counts
        end
        local last_entry_id = page[#page][1]
        from = '(' .. last_entry_id
    end
end

-- Reads consecutive entries with one command, and maps their ids to their fields. The jobs that a
-- worker completes together are usually adjacent in their stream.
local function read_ahead(stream, from, to, count)
    local entries = call('XRANGE', stream, from, to, 'COUNT', count)
    local fields_by_id = {}
    for i = 1, #entries do
        local entry = entries[i] -- entry id, fields
        fields_by_id[entry[1]] = entry[2]
    end
    return fields_by_id
end

-- Adds `id`, `job` and `meta` to a settlement. `fields` is the entry if read_ahead() has fetched
-- it. Returns false if someone has deleted the entry manually.
local function load_job_if_needed(settlement, stream, fields)
    local op = settlement.op
    local is_requeue = op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED
    if fields then
        settlement.job, settlement.meta = decode_entry(fields)
    elseif op == RDS_OP_PROGRESS or (is_requeue and settlement.data == '') then
        return true -- these operations need only the entry id
    else
        settlement.job, settlement.meta = read_entry(stream, settlement.entry_id)
    end
    if not settlement.job then
        return false
    end
    settlement.id = id_and_key(settlement.job, settlement.priority, settlement.entry_id)
    return true
end

-- ---- details ------------------------------------------------------------------------------------

-- The data of a settlement, as write_changes() writes it:
--   i8         the operand, a number that depends on the outcome, such as a retry's delay
--   c72        the job's counters of failures, crashes and so on (includes/metadata.lua)
--   4 x BI4c0  error, history entry, result and group, each as: 1 if present, length, bytes
-- Any remaining bytes are a revision.
local CHANGES_FORMAT = '<i8c72BI4c0BI4c0BI4c0BI4c0'

local new_details = {} -- field, value, field, value, ...

local extended_histories = {} -- the fields that get a new entry
local new_history_entries = {} -- the entry for each of those fields
local obsolete_histories = {} -- the fields that a new error replaces

local function collect_result(id, result)
    append_pair(new_details, RESULT_PREFIX .. id, result)
end

-- Decodes CHANGES_FORMAT, and collects the error, history entry and result for :detail. Returns:
--   - whether anything was collected
--   - the operand
--   - the counters
--   - the result, or false
--   - the job's new group, whose limits it must wait for, or ''
--   - the revision, or ''
local function decode_and_collect_changes(id, data)
    local operand, counters,
        has_error, err,
        has_history, history_entry,
        has_result, result,
        _has_group, group,
        revision_start = struct.unpack(CHANGES_FORMAT, data)

    if has_error == 1 then
        append_pair(new_details, ERROR_PREFIX .. id, err)
        obsolete_histories[#obsolete_histories + 1] = HISTORY_PREFIX .. id
    end
    if has_history == 1 then
        local count = #extended_histories + 1
        extended_histories[count] = HISTORY_PREFIX .. id
        new_history_entries[count] = history_entry
    end
    if has_result == 1 then
        collect_result(id, result)
    else
        result = false
    end

    local has_details = has_error == 1 or has_history == 1 or has_result == 1
    return has_details, operand, counters, result, group, data:sub(revision_start)
end

local function write_collected_details(queue)
    if #extended_histories > 0 then
        local histories = call('HMGET', queue .. ':detail', unpack(extended_histories))
        for i = 1, #extended_histories do
            local history = with_history_entry(histories[i], new_history_entries[i])
            append_pair(new_details, extended_histories[i], history)
        end
    end
    call_in_chunks('HSET', queue .. ':detail', new_details)
    call_in_chunks('HDEL', queue .. ':detail', obsolete_histories)
end

-- ---- what is stored under a job's location ------------------------------------------------------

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

-- ---- done and dead jobs -------------------------------------------------------------------------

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

-- ---- retried and blocked jobs -------------------------------------------------------------------

-- The retry of a job without a group simply becomes delayed or ready. For an admitted job of the
-- group "acme":
--
--   case                                  the job becomes               its flags become
--   retry in 10 s                         delayed                       0
--   retry in 10 s, acme runs in order     delayed, and holds up acme    ORDERED
--   retry now                             blocked, like a new job       0
--   retry now, acme runs in order         blocked, at the front         0
--   must wait for a limit again           blocked, at the front         0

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

-- ---- applying the complex settlements -----------------------------------------------------------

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
