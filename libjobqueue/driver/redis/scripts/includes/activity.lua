-- SPDX-License-Identifier: MIT
--
-- The activity log (jobq_activity in driver/interface.h). Its keys are store-wide, so that one
-- script can read the entries of all queues on a Cluster too.
--
-- An entry's id is "WEIGHT TIME QUEUE\0LABEL". Two sorted sets index the ids by time: one for the
-- kind, and one for the kind and queue. A hash maps each id to the four sums and the peak, each
-- followed by a space, and then the data.

--- @include "includes/base"

local function activity_index(kind, name)
    return PREFIX .. ':activity:' .. kind .. (name == '' and '' or ':' .. name)
end

local function activity_values(kind)
    return PREFIX .. ':activity_values:' .. kind
end

-- Returns the weight, time, queue name and label.
local function parse_activity_id(id)
    local weight, at, name, label = id:match('^(%d+) (%d+) (%Z*)%z(.*)$')
    return math.max(tonumber(weight) or 1, 1), at or 0, name or '', label or ''
end

-- Returns a list of the five numbers and the data, which is empty if the entry is missing.
local function read_activity_value(kind, id)
    local value = call('HGET', activity_values(kind), id) or ''
    local fields = {value:match('^(%d+) (%d+) (%d+) (%d+) (%d+) ()')}
    fields[6] = fields[6] and value:sub(fields[6]) -- a pattern would visit every byte
    return fields
end

-- Returns one list per entry: queue name, label, time, weight, four sums, peak, data.
local function read_activity_entries(kind, ids)
    local entries = {}
    for _, id in ipairs(ids) do
        local weight, at, name, label = parse_activity_id(id)
        local value = read_activity_value(kind, id)
        if value[1] then
            entries[#entries + 1] = {name, label, at, weight, unpack(value)}
        end
    end
    return entries
end

-- Returns the first ids whose weights add up to at least `weight`.
local function first_activity(ids, weight)
    local first, left = {}, tonumber(weight)
    while left > 0 and #first < #ids do
        first[#first + 1] = ids[#first + 1]
        left = left - parse_activity_id(first[#first])
    end
    return first
end

-- The same for the newest ids between two times.
local function newest_activity(index, since, before, weight)
    local ids = call('ZRANGE', index, '(' .. before, since, 'BYSCORE', 'REV', 'LIMIT', 0, weight)
    return first_activity(ids, weight)
end

local function delete_activity(kind, ids)
    for _, id in ipairs(ids) do
        local _, _, name = parse_activity_id(id)
        call('HDEL', activity_values(kind), id)
        call('ZREM', activity_index(kind, ''), id)
        call('ZREM', activity_index(kind, name), id)
    end
end
