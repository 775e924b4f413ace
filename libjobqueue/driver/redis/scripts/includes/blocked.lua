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
