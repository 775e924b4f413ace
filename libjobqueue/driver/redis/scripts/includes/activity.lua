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
    return {value:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (.*)$')}
end

-- Returns the newest ids from `since` on whose weights add up to at least `weight`.
local function newest_activity(index, since, weight)
    local ids = call('ZRANGE', index, '+inf', since, 'BYSCORE', 'REV', 'LIMIT', 0, weight)
    local newest, left = {}, tonumber(weight)
    while left > 0 and #newest < #ids do
        newest[#newest + 1] = ids[#newest + 1]
        left = left - parse_activity_id(newest[#newest])
    end
    return newest
end
