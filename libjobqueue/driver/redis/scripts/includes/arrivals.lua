-- SPDX-License-Identifier: MIT
--
-- Reads and acknowledges arrivals.

--- @include "includes/base"

local function read_arrival_groups(queue, after_group, max_groups)
    local key = queue .. ':arrivals'
    if max_groups == 0 then
        return {}
    elseif after_group == '' then
        -- Read by position, because BYLEX can miss members if someone has changed a score.
        return call('ZRANGE', key, 0, max_groups - 1)
    end
    return call('ZRANGE', key, '(' .. after_group, '+', 'BYLEX', 'LIMIT', 0, max_groups)
end

-- Returns {group, count, group, count, ...} for the groups after `after_group` ('': from the
-- first). A group with a corrupt name is deleted here, because a worker could not acknowledge it.
local function read_and_prune_arrivals(queue, after_group, max_groups)
    local groups = read_arrival_groups(queue, after_group, max_groups)
    local counts = {}
    for first = 1, #groups, MAX_UNPACK do
        local last = math.min(first + MAX_UNPACK - 1, #groups)
        append_all(counts, call('HMGET', queue .. ':arrival_counts', unpack(groups, first, last)))
    end

    local arrivals = {}
    for i, group in ipairs(groups) do
        local has_valid_length = #group > 0 and #group <= JOBQ_LANE_MAX
        if has_valid_length then
            append_pair(arrivals, group, counts[i] or 0)
        else
            call('ZREM', queue .. ':arrivals', group)
        end
    end
    return arrivals
end

-- Subtracts the pairs of group and count in ARGV[first..last], and removes the groups that have no
-- arrivals left. If a round has read acme = 3 and two more jobs arrive, its commit leaves 2.
local function subtract_arrivals(queue, first, last)
    local MAX_VALID_COUNT = 2 ^ 31 -- a larger one is corrupt, which the worker has already reported
    local finished_groups = {}
    for arg = first, last, 2 do
        local group = ARGV[arg]
        local increment = 0 - tonumber(ARGV[arg + 1]) -- a unary minus could give "-0"
        local left = call('HINCRBY', queue .. ':arrival_counts', group, increment)
        if left <= 0 or left > MAX_VALID_COUNT then
            finished_groups[#finished_groups + 1] = group
        end
    end
    call_in_chunks('HDEL', queue .. ':arrival_counts', finished_groups)
    call_in_chunks('ZREM', queue .. ':arrivals', finished_groups)
end
