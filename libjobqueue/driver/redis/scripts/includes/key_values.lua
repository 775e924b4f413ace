-- SPDX-License-Identifier: MIT
--
-- The coordinator's keys of a queue:
--
--   :values  a hash from key to value
--   :keys    a sorted set of the keys, for reading ranges; all scores are 0, so it sorts by name

--- @include "includes/base"

-- Returns the value of each key in ARGV[first..last], or false for a missing key.
local function read_key_values(queue, first, last)
    local values = {}
    for chunk_start = first, last, MAX_UNPACK do
        local chunk_end = math.min(chunk_start + MAX_UNPACK - 1, last)
        append_all(values, call('HMGET', queue .. ':values', unpack(ARGV, chunk_start, chunk_end)))
    end
    return values
end

-- Reads the keys with from <= key < to, until it has `max_keys` keys or at least `max_bytes` bytes.
-- Returns {1 if more keys follow or else 0, key, value, key, value, ...}.
local function read_key_range(queue, from, to, max_keys, max_bytes)
    local PAGE_SIZE = 32 -- small, because values can be large

    -- One extra key shows whether more follow.
    local keys =
        call('ZRANGE', queue .. ':keys', '[' .. from, '(' .. to, 'BYLEX', 'LIMIT', 0, max_keys + 1)
    local has_more = #keys > max_keys
    if has_more then
        table.remove(keys)
    end

    local range = {has_more and 1 or 0}
    local bytes = 0
    for first = 1, #keys, PAGE_SIZE do
        local last = math.min(first + PAGE_SIZE - 1, #keys)
        local values = call('HMGET', queue .. ':values', unpack(keys, first, last))
        for i = first, last do
            local value = values[i - first + 1]
            if value then -- false only if :values was changed manually
                append_pair(range, keys[i], value)
                bytes = bytes + #keys[i] + #value
                if bytes >= max_bytes and i < #keys then
                    range[1] = 1 -- more keys follow
                    return range
                end
            end
        end
    end
    return range
end

-- Stores the pairs of key and value in ARGV[first..last].
local function write_key_values(queue, first, last)
    local scores_and_keys = {}
    for arg = first, last, 2 do
        append_pair(scores_and_keys, '0', ARGV[arg])
    end
    call_in_chunks('HSET', queue .. ':values', ARGV, first, last)
    call_in_chunks('ZADD', queue .. ':keys', scores_and_keys)
end

local function delete_key_values(queue, first, last)
    call_in_chunks('HDEL', queue .. ':values', ARGV, first, last)
    call_in_chunks('ZREM', queue .. ':keys', ARGV, first, last)
end
