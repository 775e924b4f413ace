-- SPDX-License-Identifier: MIT
--
-- Stores blocked jobs. A job that has a group, such as a customer, is blocked until the group's
-- concurrency and rate limits allow it to run. A worker then "admits" it, that is, makes it ready
-- (kv_commit.lua).
--
-- Blocked jobs are records in the hash :jobs. The sorted set :blocked indexes them for all groups,
-- in the order in which they will be admitted. Its scores are 0, so Redis orders the members by
-- their bytes. A member consists of:
--
--   group
--   NUL              1 byte
--   front or back    1 byte: 0 puts the job ahead of the rest of its group; normally 1
--   9 - priority     1 byte
--   available time   8 bytes, big-endian
--   sequence number  8 bytes, big-endian
--   job id
--
-- In a record (records.lua), `job` is the encoded job as it was pushed, and `meta` is its encoded
-- counters, times and flags.

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"

-- ---- reading the index --------------------------------------------------------------------------

-- The part of a member between the group and the id, starting with the NUL byte.
local ORDER_FIELDS, ORDER_SIZE = '>BBBi8i8', 19

-- Returns the member of :blocked for a job's record.
local function blocked_member(id, record)
    local _, _, _, _, _, available_at, sequence = struct.unpack(META_PREFIX, record.meta)
    -- A blocked job needs no timestamp in `time`, so block_jobs() uses that field for this marker.
    local front_or_back = record.time == GOES_FIRST and 0 or 1
    local order = struct.pack(ORDER_FIELDS, 0, front_or_back, JOBQ__TOP_PRIORITY - record.priority,
        available_at, sequence)
    return (group_of(record.job) or '') .. order .. id
end

local function id_of_member(member)
    return member:sub((member:find('\0', 1, true) or 1) + ORDER_SIZE)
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

-- Returns the latest available time among a group's blocked jobs of one priority if that time is in
-- the future, and otherwise 0. Jobs are blocked only once they are due, so a future time means that
-- the server's clock was set back.
local function latest_future_time(queue, group, priority)
    -- A member up to its available time: group, NUL, "back" and priority.
    local prefix = group .. struct.pack('BBB', 0, 1, JOBQ__TOP_PRIORITY - priority)
    local from = '[' .. prefix .. struct.pack('>i8', current_time() + 1)
    local to = '(' .. prefix .. '\127' -- above the first byte of any time
    local last = call('ZRANGE', queue .. ':blocked', to, from, 'BYLEX', 'REV', 'LIMIT', 0, 1)[1]
    if not last or #last < #prefix + struct.size('>i8') then
        return 0
    end
    return (struct.unpack('>i8', last, #prefix + 1))
end

-- Blocks up to RDS_BATCH jobs. Each record has the fields `id`, `priority`, `meta` and `job`.
local function block_jobs(queue, records)
    local ids, hset_args, zadd_args, count_by_group = {}, {}, {}, {}
    local min_available_at = {} -- by priority and group
    for i, record in ipairs(records) do
        local id, group, admission = record.id, group_of(record.job), admission_of(record.meta)
        -- For an admitted job, callers may pass the number of its stream: 13 means priority 3.
        record.priority = record.priority % RDS_PRIORITIES

        -- If a job was blocked at 10:05 and the clock was then set back to 10:00, this job also
        -- gets the time 10:05, so that it does not overtake the earlier one.
        local key = record.priority .. group
        min_available_at[key] = min_available_at[key] or
            latest_future_time(queue, group, record.priority)
        if min_available_at[key] > available_time_of(record.meta) then
            record.meta = with_available_time(record.meta, min_available_at[key])
        end

        -- `admission` has the flags with which a job counts against limits, and is 0 for a new job.
        -- A job that was admitted and is now blocked again has already waited for its turn, so it
        -- goes to the front of its group. Its flags are cleared, and the journal (the queue's event
        -- log) tells the workers that its share of the limits is free.
        record.time = admission > 0 and GOES_FIRST or 0
        if admission > 0 then
            journal_change(queue, record.job, admission, 0)
            record.meta = with_admission(record.meta, 0)
        end

        -- HSET takes pairs of id and record, and ZADD pairs of score and member. The 0 in the
        -- record is the reason for a job's death, which does not apply.
        ids[i], count_by_group[group] = id, (count_by_group[group] or 0) + 1
        hset_args[2 * i - 1], hset_args[2 * i] = id,
            encode_record(record.meta, record.priority, JOBQ_BLOCKED, 0, record.time, record.job)
        zadd_args[2 * i - 1], zadd_args[2 * i] = '0', blocked_member(id, record)
    end
    if #ids == 0 then
        return
    end

    call('HSET', queue .. ':jobs', unpack(hset_args))
    call('ZADD', queue .. ':blocked', unpack(zadd_args))
    call('HDEL', queue .. ':ids', unpack(ids)) -- :ids locates only ready and reserved jobs
    -- Tell the workers which groups have new jobs to admit.
    for group, count in pairs(count_by_group) do
        journal_arrival(queue, group, count)
    end
end

local last_sequence = {} -- by queue

-- Returns a number that orders the jobs of a group that are pushed within one millisecond. A script
-- stores at most RDS_BATCH jobs. Its first call adds that many to the queue's counter, and the
-- script then owns the numbers above the new value: 3001 to 4000 if the counter has become 3000.
local function next_sequence(queue)
    if not last_sequence[queue] then
        last_sequence[queue] = call('HINCRBY', queue .. ':coordinator', 'sequence', RDS_BATCH)
    end
    last_sequence[queue] = last_sequence[queue] + 1
    return last_sequence[queue]
end
