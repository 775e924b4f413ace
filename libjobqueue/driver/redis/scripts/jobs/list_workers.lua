-- SPDX-License-Identifier: MIT
--
-- Lists the descriptions of live workers, which register_worker.lua stores.
--
--   KEYS[1]  "{prefix}"
--
-- Returns one list per worker. The first five values are the same as in list_leases.lua:
--   - worker id
--   - expiry of the lease
--   - always 0, in place of the number of reserved jobs, which only list_leases.lua counts
--   - start time
--   - lease length
--   - number of running jobs
--   - the description: host, queues, handlers, label, status, schedules, pid, number of processes

--- @include "includes/base"

local leases = call('ZRANGEBYSCORE', PREFIX .. ':workers', '(' .. current_time(), '+inf',
    'WITHSCORES')
local reply = {}

for i = 1, #leases, 2 do
    local worker = leases[i]
    local expires_at = leases[i + 1]
    local description = call('HMGET', PREFIX .. ':worker:' .. worker, 'started', 'lease', 'running',
        'host', 'queues', 'handlers', 'label', 'status', 'schedules', 'pid', 'processes')
    reply[#reply + 1] = {worker, expires_at, 0, unpack(description)}
end
return reply
