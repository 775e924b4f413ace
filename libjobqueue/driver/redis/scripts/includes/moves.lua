-- SPDX-License-Identifier: MIT
--
-- Moves peeked jobs to other lanes. A job that has changed since the peek is skipped.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delete_job"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/streams"

-- Decodes the jobq_move that starts at ARGV[arg]. The old values are what peek.lua returned.
local function read_move(arg)
    return {
        id = ARGV[arg],
        old_lane = ARGV[arg + 1],
        old_due_at = tonumber(ARGV[arg + 2]),
        old_admission = tonumber(ARGV[arg + 3]),
        new_lane = ARGV[arg + 4],
        new_due_at = tonumber(ARGV[arg + 5]),
        new_admission = tonumber(ARGV[arg + 6]),
        goes_first = ARGV[arg + 7] == '1',
    }
end

local function is_as_peeked(move, job, encoded_meta)
    return group_of(job) == move.old_lane and
        encoded_meta ~= '' and
        available_time_of(encoded_meta) == move.old_due_at
end

-- Returns a blocked job's record and adds its member of :blocked to `members_to_remove`, or returns
-- nil if the job has changed.
local function take_blocked_job(queue, move, members_to_remove)
    local record = read_record(queue, move.id)
    local is_blocked = record and record.state == JOBQ_BLOCKED
    if not is_blocked or not is_as_peeked(move, record.job, record.meta) then
        return nil
    end
    members_to_remove[#members_to_remove + 1] = blocked_member(move.id, record)
    return record
end

-- Deletes a ready job's stream entry and returns the job as a record, or nil if it has changed.
local function take_admitted_job(queue, move)
    local id = move.id
    local location = call('HGET', queue .. ':ids', id)
    if not location then
        return nil
    end
    local priority, entry_id = split_location(location)
    local job, encoded_meta = read_entry(queue .. ':p' .. priority, entry_id)
    if not job or not is_as_peeked(move, job, encoded_meta) then
        return nil
    end
    local consumer, delivery_count = read_pending(queue .. ':p' .. priority, entry_id)
    -- A delivered entry may move only if it was requeued.
    if consumer and consumer ~= REQUEUED then
        return nil
    end

    -- Carry over the delivery count, cancel request and progress, which are deleted with the entry.
    local meta = decode_meta(encoded_meta, entry_id, delivery_count)
    local was_delivered = meta.fence > 0
    meta.has_attachments = was_delivered and job_has_attachments(queue, id)
    local cancel = cancel_request(queue, location, encoded_meta)
    local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
    if progress then
        call('HSET', queue .. ':detail', RESULT_PREFIX .. id, progress)
        meta.has_detail = true
    end

    local admission = admission_of(current_meta(queue, location, encoded_meta))
    journal_change(queue, job, admission, JOBQ_ADMISSION_NONE)
    delete_entry(queue, location)
    call('HDEL', queue .. ':ids', id)
    return {job = job, meta = encode_meta(meta, cancel), priority = priority % RDS_PRIORITIES}
end

-- Applies the moves in ARGV[first..last]. The writes are collected, and made in bulk at the end.
local function move_jobs(queue, first, last)
    local members_to_remove = {}
    local scores_and_members = {}
    local ids_and_records = {}
    local arrivals_by_lane = {}

    for arg = first, last, RDS_MOVE_ARGS do
        local move = read_move(arg)
        local record
        if has_flag(move.old_admission, JOBQ_ADMISSION_ADMITTED) then
            record = take_admitted_job(queue, move)
        else
            record = take_blocked_job(queue, move, members_to_remove)
        end

        if record then
            record.job = with_group(record.job, move.id, move.new_lane)
            record.meta = with_available_time(record.meta, move.new_due_at)
            record.meta = with_admission(record.meta, move.new_admission)
            record.time = move.goes_first and GOES_FIRST or 0

            local encoded = encode_record(record.meta, record.priority, JOBQ_BLOCKED, RDS_NO_REASON,
                record.time, record.job)
            append_pair(ids_and_records, move.id, encoded)
            append_pair(scores_and_members, '0', blocked_member(move.id, record))
            arrivals_by_lane[move.new_lane] = (arrivals_by_lane[move.new_lane] or 0) + 1
        end
    end

    call_in_chunks('ZREM', queue .. ':blocked', members_to_remove)
    call_in_chunks('ZADD', queue .. ':blocked', scores_and_members)
    call_in_chunks('HSET', queue .. ':jobs', ids_and_records)
    for lane, count in pairs(arrivals_by_lane) do
        journal_arrival(queue, lane, count)
    end
end
