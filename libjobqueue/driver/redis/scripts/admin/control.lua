-- SPDX-License-Identifier: MIT
--
-- Reads or changes queue pauses and restart requests. Every change increments the control version.
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  a JOBQ_CONTROL_* action. Any other number only increments the version.
--   ARGV[2]  queue name ('': all queues)
--   ARGV[3]  length of a pause in milliseconds (0: until resumed)
--   ARGV[4]  attribution of a pause (who requested it, as opaque bytes), or ''
--
-- Returns the time, the control version, the generation, and for each pause its queue, end time
-- (0: none) and attribution.

--- @include "includes/base"

local operation = tonumber(ARGV[1])
local name = ARGV[2]
local pause_ms = tonumber(ARGV[3])
local requested_by = ARGV[4]

local now = current_time()
local pauses_key = PREFIX .. ':pauses' -- a hash from queue name to "END_TIME ATTRIBUTION"
local version_key = PREFIX .. ':control'
local generation_key = PREFIX .. ':generation'

-- Increments a counter. Readers treat a negative or non-numeric value as 0, so that becomes 1.
local function increment(key)
    local value = protected_call('INCR', key)
    if is_error(value) or value < 1 then
        call('SET', key, 1)
    end
end

if operation ~= JOBQ_CONTROL_READ then
    allow_writes_at_maxmemory(PREFIX)
    if operation == JOBQ_CONTROL_PAUSE then
        local ends_at = pause_ms > 0 and now + pause_ms or 0
        call('HSET', pauses_key, name, string.format('%.0f ', ends_at) .. requested_by)
    elseif operation == JOBQ_CONTROL_RESUME then
        call('HDEL', pauses_key, name)
    elseif operation == JOBQ_CONTROL_RESTART then
        increment(generation_key)
    end
    increment(version_key)
    redis.pcall('PUBLISH', version_key, 'poll') -- wakes idle workers
end

-- Report the pauses that are in force. A call that may write also deletes the expired ones.
local version = call('GET', version_key) or 0
local generation = call('GET', generation_key) or 0
local reply = {now, version, generation}
local pauses = call('HGETALL', pauses_key)
for i = 1, #pauses, 2 do
    local paused_queue = pauses[i]
    local ends_at, attribution = pauses[i + 1]:match('^(%S*) ?(.*)$')
    if ends_at == '0' or (tonumber(ends_at) or 0) > now then
        append_all(reply, {paused_queue, ends_at, attribution})
    elseif operation ~= JOBQ_CONTROL_READ then
        call('HDEL', pauses_key, paused_queue)
    end
end
return reply
