-- SPDX-License-Identifier: MIT
--
-- Stores the activity log.
--
-- An entry's id has its queue, time and label. Its value has four sums, a peak and optional data.
-- The entry's "kind" says what these mean (core/metrics/activity_log.h). Kind 1, for example,
-- counts the jobs of one name in ten minutes:
--
--   id     "1 1700000400000 mail\0SendMail"  weight, time, queue, label
--   value  "98 2 100 30000000 4000000 "      sums: 98 done, 2 failed, 100 runs, 30 s in total;
--                                            peak: the longest run took 4 s; no data
--
-- That entry is in three keys. They share a hash slot with those of the other queues, so that one
-- script can read all of them on a Cluster too.
--
--   PREFIX:activity:1         sorted set: the ids of all queues, by time
--   PREFIX:activity:1:mail    sorted set: the ids of this queue, by time
--   PREFIX:activity_values:1  hash: id -> value
--
-- The weight is 1, or more for an entry with much data. It bounds the size of a reply: a read with
-- a weight of 100 returns 100 small entries, or fewer large ones.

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
