-- SPDX-License-Identifier: MIT
--
-- Reads a queue's metrics, oldest first.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  first minute, counted from 1970
--
-- Returns the time, then one list per minute: the minute, followed by pairs of counter number and
-- value.

--- @include "includes/base"

local RETENTION_MINUTES = JOBQ__METRIC_MINUTES + 1
local queue, first_minute, now = KEYS[1], tonumber(ARGV[1]), current_time()
local last_minute, reply = math.floor(now / MINUTE_MS) + 1, {now}

for minute = math.max(first_minute, last_minute - RETENTION_MINUTES), last_minute do
    local counters = call('HGETALL', queue .. ':metrics:' .. string.format('%d', minute))
    if counters[1] then
        reply[#reply + 1] = {minute, unpack(counters)}
    end
end
return reply
