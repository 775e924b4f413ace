-- SPDX-License-Identifier: MIT
--
-- Records the queues in which a worker may have reserved jobs, so that no operation has to search
-- for them. It also schedules maintenance of these queues for when the worker's lease would expire,
-- so that its jobs are recovered if it dies. Each heartbeat runs this script again.
--
--   KEYS[1]    "{prefix}"
--   ARGV[1]    worker id
--   ARGV[2]    milliseconds until the worker's lease expires
--   ARGV[3..]  queue names
--
-- Returns 1 if maintenance is more than a minute overdue, so that this worker should run it, and
-- otherwise 0.

--- @include "includes/base"

local worker = ARGV[1]
local lease_ms = tonumber(ARGV[2])
local now = current_time()
local key = PREFIX .. ':worker_queues:' .. worker

allow_writes_at_maxmemory(PREFIX)
for i = 3, #ARGV do
    local name = ARGV[i]
    call('SADD', key, name)
    call('ZADD', PREFIX .. ':active_queues', now + lease_ms, name)
    call('ZADD', PREFIX .. ':due', 'LT', now + lease_ms, name) -- LT keeps an earlier time
end
call('PEXPIRE', key, lease_ms + HOUR_MS) -- a worker that crashes cannot delete its set

for _, schedule in ipairs({':due', ':queues', ':route_checks'}) do
    if call('ZCOUNT', PREFIX .. schedule, '-inf', now - MINUTE_MS) > 0 then
        return 1
    end
end
return 0
