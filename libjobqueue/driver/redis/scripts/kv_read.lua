-- SPDX-License-Identifier: MIT
--
-- Reads the input of the coordinator, the code in each worker that applies limits, fires schedules
-- and advances flows. The input has three parts:
--   - its own key-value data; the hash :values holds it, and the sorted set :keys orders the keys
--   - the journal, a stream of job events that it has not processed yet
--   - the arrivals: for each group of jobs (such as a customer), how many have newly begun to wait
--     for a limit
--
-- The script can first take the claim, an expiring lock that lets only one process apply its
-- decisions with kv_commit.lua.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    a token that identifies the holder of the claim (0: take no claim)
--   ARGV[2]    length of the claim in milliseconds
--   ARGV[3]    1 to replace a claim that has not expired
--   ARGV[4]    maximum number of journal entries
--   ARGV[5]    maximum number of groups with arrivals
--   ARGV[6]    the group after which the arrivals start, or ''
--   ARGV[7]    byte limit for the journal and for each range; the last item may exceed it
--   ARGV[8]    number of key ranges
--   ARGV[9..]  for each range: first key, end (exclusive), maximum number of keys
--   then       single keys to read
--
-- Returns a list with only the current time if another claim is in force. Otherwise returns:
--   - the current time
--   - when the coordinator wanted to run next (0: never), and the JOBQ_QUEUE_* flags that it stored
--   - a list with the value of each key, or nil if it does not exist
--   - a list with one list per range: 1 if more keys follow, then pairs of key and value
--   - a list of pairs: stream entry id, journal entry
--   - a list of pairs: group, number of arrivals

--- @include "includes/base"

-- Values can be large, so they are read in small pages until the byte limit is reached.
local PAGE_SIZE, FIRST_RANGE_ARG = 32, 9
local queue, token, claim_ms, force = KEYS[1], ARGV[1], tonumber(ARGV[2]), ARGV[3] == '1'
local max_entries, max_arrivals, arrivals_after = tonumber(ARGV[4]), tonumber(ARGV[5]), ARGV[6]
local max_bytes, range_count, now = tonumber(ARGV[7]), tonumber(ARGV[8]), current_time()
local state_key, first_key_arg = queue .. ':coordinator', FIRST_RANGE_ARG + 3 * range_count

local claimed_until, wake_at, flags =
    unpack(call('HMGET', state_key, 'claimed_until', 'wake_at', 'flags'))
if token ~= '0' then
    if not force and tonumber(claimed_until or 0) > now then
        return {now}
    end
    allow_writes_at_maxmemory(queue)
    call('HSET', state_key, 'claim', token, 'claimed_until', now + claim_ms)
end

-- Returns the values of a hash's fields, from fields[start] on.
local function read_fields(suffix, fields, start)
    local values = {}
    for first = start, #fields, MAX_UNPACK do
        local last = math.min(first + MAX_UNPACK - 1, #fields)
        append_all(values, call('HMGET', queue .. suffix, unpack(fields, first, last)))
    end
    return values
end

-- Returns {1 if more keys follow or else 0, key, value, key, value, ...}.
local function read_range(from, to, limit)
    local keys = -- one extra key shows whether more follow
        call('ZRANGE', queue .. ':keys', '[' .. from, '(' .. to, 'BYLEX', 'LIMIT', 0, limit + 1)
    local range, bytes = {keys[limit + 1] and 1 or 0}, 0
    keys[limit + 1] = nil
    for first = 1, #keys, PAGE_SIZE do
        local last = math.min(first + PAGE_SIZE - 1, #keys)
        local values = call('HMGET', queue .. ':values', unpack(keys, first, last))
        for i = first, last do
            local value = values[i - first + 1]
            if value then -- false only if :values was changed manually
                append_all(range, {keys[i], value})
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

-- Returns the oldest journal entries as {entry id, entry, entry id, entry, ...}.
local function read_journal()
    local entries, count, bytes, from = {}, 0, 0, '-'
    while count < max_entries do
        local page_size = math.min(max_entries - count, PAGE_SIZE)
        local page = call('XRANGE', queue .. ':journal', from, '+', 'COUNT', page_size)
        for _, entry in ipairs(page) do
            local entry_id, encoded = entry[1], entry[2][2] -- the value of the only field
            count, bytes = count + 1, bytes + #encoded
            entries[2 * count - 1], entries[2 * count] = entry_id, encoded
            if bytes >= max_bytes then
                return entries
            end
        end
        if #page < page_size then
            break
        end
        from = '(' .. page[#page][1]
    end
    return entries
end

-- Returns a page of the groups that have arrivals, in order of name. The first page is read by
-- position, because BYLEX can miss members if a score was changed from 0.
local function read_arrival_groups()
    if max_arrivals == 0 then
        return {}
    elseif arrivals_after == '' then
        return call('ZRANGE', queue .. ':arrivals', 0, max_arrivals - 1)
    end
    return call('ZRANGE', queue .. ':arrivals', '(' .. arrivals_after, '+', 'BYLEX', 'LIMIT', 0,
        max_arrivals)
end

-- Returns {group, count, group, count, ...}. A group whose name is empty or too long is corrupt
-- data. It is deleted here, because a commit could not name it.
local function read_and_prune_arrivals()
    local groups = read_arrival_groups()
    local counts = read_fields(':arrival_counts', groups, 1)
    local arrivals = {}
    for i, group in ipairs(groups) do
        if #group > 0 and #group <= JOBQ_LANE_MAX then
            append_all(arrivals, {group, counts[i] or 0})
        else
            call('ZREM', queue .. ':arrivals', group)
        end
    end
    return arrivals
end

local ranges = {}
for arg = FIRST_RANGE_ARG, first_key_arg - 1, 3 do
    ranges[#ranges + 1] = read_range(unpack(ARGV, arg, arg + 2))
end
local values = read_fields(':values', ARGV, first_key_arg)
return {now, wake_at or 0, flags or 0, values, ranges, read_journal(), read_and_prune_arrivals()}
