-- SPDX-License-Identifier: MIT
--
-- Records the queues in which a worker may have reserved jobs, so that no operation has to search
-- for them. Also schedules maintenance of these queues for the time when the worker's lease would
-- expire.
--
-- The sorted sets :active_queues, :due, :queues and :route_checks are maintenance schedules. Each
-- member is scored by when it must next be checked (claim_maintenance.lua).
--
--   KEYS[1]    "{prefix}", the start of all store-wide key names
--   ARGV[1]    worker id
--   ARGV[2]    milliseconds until the worker's lease expires
--   ARGV[3..]  queue names
--
-- Returns 1 if store-wide maintenance work is more than a minute overdue, otherwise 0.

--- @include "includes/base"

local worker, lease_ms, now = ARGV[1], tonumber(ARGV[2]), current_time()
local key = PREFIX .. ':worker_queues:' .. worker

allow_writes_at_maxmemory(PREFIX)
for i = 3, #ARGV do
    local name = ARGV[i]
    call('SADD', key, name)
    call('ZADD', PREFIX .. ':active_queues', now + lease_ms, name)
    call('ZADD', PREFIX .. ':due', 'LT', now + lease_ms, name)
end
call('PEXPIRE', key, lease_ms + HOUR_MS)

for _, schedule in ipairs({':due', ':queues', ':route_checks'}) do
    if call('ZCOUNT', PREFIX .. schedule, '-inf', now - MINUTE_MS) > 0 then
        return 1
    end
end
return 0
