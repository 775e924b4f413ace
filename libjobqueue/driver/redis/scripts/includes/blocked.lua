-- SPDX-License-Identifier: MIT
--
-- The sorted set :blocked indexes the blocked jobs for all groups, in the order in which they will
-- be admitted. Its scores are 0, so Redis orders the members by their bytes. A member consists of:
--
--   group
--   NUL              1 byte
--   front or back    1 byte: 0 puts the job ahead of the rest of its group; normally 1
--   9 - priority     1 byte
--   available time   8 bytes, big-endian
--   sequence number  8 bytes, big-endian
--   job id
--
-- For example, the group "acme" is admitted in this order:
--
--   acme  front  priority 0  10:02  job-c
--   acme  back   priority 5  10:01  job-b
--   acme  back   priority 0  10:00  job-a

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"

-- The part of a member between the group and the id, starting with the NUL byte.
local ORDER_FIELDS = '>BBBi8i8'
local ORDER_SIZE = 19

local function blocked_member(id, record)
    local _, _, _, _, _, available_at, sequence = struct.unpack(META_PREFIX, record.meta)
    local front_or_back = record.time == GOES_FIRST and 0 or 1
    local inverse_priority = JOBQ__TOP_PRIORITY - record.priority
    local order =
        struct.pack(ORDER_FIELDS, 0, front_or_back, inverse_priority, available_at, sequence)
    return (group_of(record.job) or '') .. order .. id
end

local function id_of_member(member)
    local order_start = member:find('\0', 1, true) or 1
    return member:sub(order_start + ORDER_SIZE)
end

-- Whether a member of :blocked is up to date: the job is still blocked, and at that position.
local function is_member_current(member, id, record)
    return record.state == JOBQ_BLOCKED and blocked_member(id, record) == member
end

-- Returns the bounds of a group's members for ZRANGE BYLEX.
local function group_bounds(group)
    return '[' .. group .. '\0', '(' .. group .. '\1'
end

-- Calls visit(record, id, member) for the first `count` blocked jobs between two bounds. The loop
-- repeats only if the index has members whose records were deleted manually.
local function visit_blocked(queue, from, to, count, visit)
    while count > 0 do
        local page = call('ZRANGE', queue .. ':blocked', from, to, 'BYLEX', 'LIMIT', 0, count)
        local is_last_page = #page < count
        for _, member in ipairs(page) do
            local id = id_of_member(member)
            local record = read_record(queue, id)
            if record and is_member_current(member, id, record) then
                visit(record, id, member)
                count = count - 1
            end
        end
        if is_last_page then
            return
        end
        from = '(' .. page[#page]
    end
end

-- ---- blocking jobs ------------------------------------------------------------------------------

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
