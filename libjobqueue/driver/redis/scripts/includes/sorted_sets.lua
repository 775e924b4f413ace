-- SPDX-License-Identifier: MIT
--
-- Helpers for reading sorted sets whose scores are times.

--- @include "includes/base"

-- Returns nil if the set is empty. ZRANGE replies with {member, score}.
local function lowest_score(key)
    return tonumber(call('ZRANGE', key, '0', '0', 'WITHSCORES')[2])
end

-- Whether member a sorts after member b. Lua's own string comparison depends on the locale.
local function sorts_after(a, b)
    for i = 1, math.min(#a, #b) do
        local byte_a = a:byte(i)
        local byte_b = b:byte(i)
        if byte_a ~= byte_b then
            return byte_a > byte_b
        end
    end
    return #a > #b
end

-- Counts the members that sort before a score and member. Uses binary search, because thousands
-- of members may have the same score.
local function count_before(key, score, member)
    local low = call('ZCOUNT', key, '-inf', '(' .. score) -- the first rank with this score
    local high = call('ZCOUNT', key, '-inf', score) -- the first rank with a higher score
    while low < high do
        local middle = math.floor((low + high) / 2)
        local middle_member = call('ZRANGE', key, middle, middle)[1]
        if sorts_after(member, middle_member) then
            low = middle + 1
        else
            high = middle
        end
    end
    return low
end
