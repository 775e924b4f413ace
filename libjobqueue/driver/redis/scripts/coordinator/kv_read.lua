-- SPDX-License-Identifier: MIT
--
-- Optionally takes a queue's claim, and reads its keys, journal and arrivals.
--
--   KEYS[1]    "{prefix:queue}"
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
--- @include "includes/journal"
--- @include "includes/key_values"

local FIRST_RANGE_ARG = 9
local ARGS_PER_RANGE = 3

local queue = KEYS[1]
local token = ARGV[1]
local claim_ms = tonumber(ARGV[2])
local force = ARGV[3] == '1'
local max_entries = tonumber(ARGV[4])
local max_groups = tonumber(ARGV[5])
local after_group = ARGV[6]
local max_bytes = tonumber(ARGV[7])
local range_count = tonumber(ARGV[8])
local first_key_arg = FIRST_RANGE_ARG + ARGS_PER_RANGE * range_count
local now = current_time()

-- Returns the oldest journal entries as {entry id, entry, entry id, entry, ...}.
local function read_journal()
    local PAGE_SIZE = 32 -- small, because entries can be large
    local entries = {}
    local count = 0
    local bytes = 0
    local from = '-'
    while count < max_entries do
        local page_size = math.min(max_entries - count, PAGE_SIZE)
        local page = call('XRANGE', queue .. ':journal', from, '+', 'COUNT', page_size)
        local entry_id
        for _, entry in ipairs(page) do -- {entry id, {field name, encoded entry}}
            entry_id = entry[1]
            local encoded = entry[2][2]
            count = count + 1
            bytes = bytes + #encoded
            entries[2 * count - 1] = entry_id
            entries[2 * count] = encoded
            if bytes >= max_bytes then
                return entries
            end
        end
        if #page < page_size then
            break
        end
        from = '(' .. entry_id
    end
    return entries
end

local state_key = queue .. ':coordinator'
local claimed_until, wake_at, flags =
    unpack(call('HMGET', state_key, 'claimed_until', 'wake_at', 'flags'))
if token ~= '0' then
    if not force and tonumber(claimed_until or 0) > now then
        return {now}
    end
    allow_writes_at_maxmemory(queue)
    call('HSET', state_key, 'claim', token, 'claimed_until', now + claim_ms)
end

local ranges = {}
for arg = FIRST_RANGE_ARG, first_key_arg - 1, ARGS_PER_RANGE do
    local from = ARGV[arg]
    local to = ARGV[arg + 1]
    local max_keys = tonumber(ARGV[arg + 2])
    ranges[#ranges + 1] = read_key_range(queue, from, to, max_keys, max_bytes)
end
local values = read_key_values(queue, first_key_arg, #ARGV)
local journal = read_journal()
local arrivals = read_and_prune_arrivals(queue, after_group, max_groups)
return {now, wake_at or 0, flags or 0, values, ranges, journal, arrivals}
