-- SPDX-License-Identifier: MIT
--
-- Stores jobs as blocked.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"

local last_sequence = {} -- by queue

-- Returns the sequence number for a new job's `meta`, which keeps the push order within one
-- millisecond. A script stores at most RDS_BATCH jobs, so it reserves that many numbers at once:
-- 3001 to 4000 if the queue's counter has become 3000.
local function next_sequence(queue)
    if not last_sequence[queue] then
        last_sequence[queue] = call('HINCRBY', queue .. ':coordinator', 'sequence', RDS_BATCH)
    end
    last_sequence[queue] = last_sequence[queue] + 1
    return last_sequence[queue]
end

-- Returns the latest available time among a group's blocked jobs of one priority if that time is in
-- the future, and otherwise 0. Jobs are blocked only once they are due, so a future time means that
-- the server's clock was set back.
local function latest_future_time(queue, group, priority)
    -- The bytes of a member before its available time.
    local prefix = group .. struct.pack('BBB', 0, 1, JOBQ__TOP_PRIORITY - priority)
    local from = '[' .. prefix .. struct.pack('>i8', current_time() + 1)
    local to = '(' .. prefix .. '\127' -- above the first byte of any time
    local last = call('ZRANGE', queue .. ':blocked', to, from, 'BYLEX', 'REV', 'LIMIT', 0, 1)[1]
    if not last or #last < #prefix + struct.size('>i8') then
        return 0
    end
    return (struct.unpack('>i8', last, #prefix + 1))
end

-- Blocks up to RDS_BATCH jobs. Each record has `id`, `priority`, `job` and the encoded `meta`.
local function block_jobs(queue, records)
    local ids = {}
    local ids_and_records = {}
    local scores_and_members = {}
    local count_by_group = {}
    local min_available_at = {} -- by priority and group

    for i, record in ipairs(records) do
        local id = record.id
        local group = group_of(record.job)
        local admission = admission_of(record.meta)
        -- Callers may pass a stream number.
        record.priority = record.priority % RDS_PRIORITIES

        -- If a job was blocked at 10:05 and the clock was then set back to 10:00, this job also
        -- gets the time 10:05, so that it does not overtake the earlier one.
        local key = record.priority .. group
        if not min_available_at[key] then
            min_available_at[key] = latest_future_time(queue, group, record.priority)
        end
        if min_available_at[key] > available_time_of(record.meta) then
            record.meta = with_available_time(record.meta, min_available_at[key])
        end

        -- A job that was admitted has already waited for its turn, so it goes to the front.
        if admission == JOBQ_ADMISSION_NONE then
            record.time = 0
        else
            record.time = GOES_FIRST
            journal_change(queue, record.job, admission, JOBQ_ADMISSION_NONE)
            record.meta = with_admission(record.meta, JOBQ_ADMISSION_NONE)
        end

        ids[i] = id
        ids_and_records[2 * i - 1] = id
        ids_and_records[2 * i] = encode_record(record.meta, record.priority, JOBQ_BLOCKED,
            RDS_NO_REASON, record.time, record.job)
        scores_and_members[2 * i - 1] = '0'
        scores_and_members[2 * i] = blocked_member(id, record)
        count_by_group[group] = (count_by_group[group] or 0) + 1
    end
    if #ids == 0 then
        return
    end

    call('HSET', queue .. ':jobs', unpack(ids_and_records))
    call('ZADD', queue .. ':blocked', unpack(scores_and_members))
    call('HDEL', queue .. ':ids', unpack(ids))
    for group, count in pairs(count_by_group) do
        journal_arrival(queue, group, count)
    end
end
