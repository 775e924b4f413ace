-- SPDX-License-Identifier: MIT
--
-- Checks queues for ready jobs and lists the caller as idle in each, so that a later push can wake it.
--   KEYS[1..n] base keys of the queues
--   ARGV[1]    n
--   ARGV[2]    the caller's wake-up channel
-- Returns the milliseconds until the caller should reserve: 0 for now, -1 if nothing is expected.
local IDLE_MS = 10000 -- a waiting worker polls several times within this period
local n, channel, now = tonumber(ARGV[1]), ARGV[2], clock()
local earliest = math.huge

-- Only one idle worker per queue sets a timer for the next delayed job.
local function acquire_timer(q)
    local owner = call('GET', q .. ':timer')
    if owner and owner ~= channel and redis.pcall('PUBSUB', 'NUMSUB', owner)[2] == 1 then
        return false
    end
    return call('SET', q .. ':timer', channel, 'PX', IDLE_MS)
end

for k = 1, n do
    local q, due = KEYS[k], next_due(k, k)
    if (due > 0 and due <= now) or has_ready_jobs(q) then
        return 0
    end
    call('ZREMRANGEBYSCORE', q .. ':idle', '-inf', now - IDLE_MS)
    call('ZADD', q .. ':idle', now, channel)
    call('PEXPIRE', q .. ':idle', IDLE_MS)
    if due > 0 and acquire_timer(q) then
        earliest = math.min(earliest, due)
    end
end
return earliest < math.huge and earliest - now or -1
