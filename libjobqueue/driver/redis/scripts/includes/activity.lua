-- SPDX-License-Identifier: MIT
--
-- Stores the activity log, in which workers record what they have done, such as metrics. Its keys
-- are store-wide, so that one script can read the entries of all queues on a Cluster too.
--
-- An entry (jobq_activity in driver/interface.h) has a kind, queue, time and label, which identify
-- it, and four sums, a peak and data, whose meaning depends on the kind. Its weight is how much it
-- counts towards the limit of a read or of the log's size.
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
    local data_start = fields[#fields] -- capturing the data itself would visit every byte
    if data_start then
        fields[#fields] = value:sub(data_start)
    end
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
    local first, weight_left = {}, tonumber(weight)
    for i, id in ipairs(ids) do
        if weight_left <= 0 then
            break
        end
        local entry_weight = parse_activity_id(id)
        first[i], weight_left = id, weight_left - entry_weight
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
