-- SPDX-License-Identifier: MIT
--
-- Stores the activity log, in which workers record what they have done, such as metrics. Its keys
-- are store-wide, so that one script can read the entries of all queues on a Cluster too.
--
-- An entry (jobq_activity in driver/interface/) is identified by its kind, queue, time and label.
-- It holds four sums, a peak (a maximum, such as the longest run time) and opaque data, whose
-- meaning depends on the kind. Its weight, usually 1, stands for its size: reading and trimming are
-- limited by total weight instead of by the number of entries.
--
-- An entry's id is "WEIGHT TIME QUEUE\0LABEL". Two sorted sets index the ids by time: one for the
-- kind, and one for the kind and queue. A hash maps each id to the four sums and the peak, each
-- followed by a space, and then the data.

--- @include "includes/base"

-- Returns the key of the sorted set for the queue `name`, or for all queues if that is ''.
local function activity_index_key(kind, name)
    if name == '' then
        return PREFIX .. ':activity:' .. kind
    end
    return PREFIX .. ':activity:' .. kind .. ':' .. name
end

local function activity_values_key(kind)
    return PREFIX .. ':activity_values:' .. kind
end

-- `name` is the name of the queue.
local function format_activity_id(weight, time, name, label)
    return weight .. ' ' .. time .. ' ' .. name .. '\0' .. label
end

-- Returns the weight, time, queue name and label.
local function parse_activity_id(id)
    local weight, time, name, label = id:match('^(%d+) (%d+) (%Z*)%z(.*)$')
    if not weight then -- a corrupt id must not abort the script
        return 1, 0, '', ''
    end
    return math.max(tonumber(weight), 1), time, name, label
end

local function format_activity_value(sums, peak, data)
    local sum1, sum2, sum3, sum4 = unpack(sums)
    return string.format('%.0f %.0f %.0f %.0f %.0f ', sum1, sum2, sum3, sum4, peak) .. data
end

-- Returns an entry's list of sums, its peak and its data, or nil if it is missing.
local function read_activity_value(kind, id)
    local value = call('HGET', activity_values_key(kind), id) or ''
    -- The final () captures the position of the data. Matching the data itself would be slow.
    local sum1, sum2, sum3, sum4, peak, data_start =
        value:match('^(%d+) (%d+) (%d+) (%d+) (%d+) ()')
    if not data_start then
        return nil
    end
    return {sum1, sum2, sum3, sum4}, peak, value:sub(data_start)
end

-- Returns one list per entry: queue name, label, time, weight, four sums, peak, data.
local function read_activity_entries(kind, ids)
    local entries = {}
    for _, id in ipairs(ids) do
        local weight, time, name, label = parse_activity_id(id)
        local sums, peak, data = read_activity_value(kind, id)
        if sums then
            local sum1, sum2, sum3, sum4 = unpack(sums)
            entries[#entries + 1] = {name, label, time, weight, sum1, sum2, sum3, sum4, peak, data}
        end
    end
    return entries
end

-- Returns the first ids whose weights add up to at least `weight`.
local function take_up_to_weight(ids, weight)
    local taken = {}
    local weight_left = tonumber(weight)
    for i, id in ipairs(ids) do
        if weight_left <= 0 then
            break
        end
        local entry_weight = parse_activity_id(id)
        taken[i] = id
        weight_left = weight_left - entry_weight
    end
    return taken
end

-- Returns the ids with since <= time < before, newest first, until their weights reach `weight`.
-- Each weighs at least 1, so `weight` also bounds their number.
local function newest_activity_ids(index, since, before, weight)
    local ids = call('ZRANGE', index, '(' .. before, since, 'BYSCORE', 'REV', 'LIMIT', 0, weight)
    return take_up_to_weight(ids, weight)
end

local function delete_activity(kind, ids)
    for _, id in ipairs(ids) do
        local _, _, name = parse_activity_id(id)
        call('HDEL', activity_values_key(kind), id)
        call('ZREM', activity_index_key(kind, ''), id)
        call('ZREM', activity_index_key(kind, name), id)
    end
end
