-- SPDX-License-Identifier: MIT
--
-- Lists the descriptions of live workers, which register_worker.lua stores.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--
-- Returns one list per worker: id, expiry of the lease, 0 (list_leases.lua counts the reserved
-- jobs), start time, lease length, running jobs, host, queues, handlers, pid, number of processes.

--- @include "includes/base"

local leases = call('ZRANGEBYSCORE', PREFIX .. ':workers', '(' .. current_time(), '+inf',
    'WITHSCORES')
local reply = {}

for i = 1, #leases, 2 do
    local worker, expires_at = leases[i], leases[i + 1]
    local description = call('HMGET', PREFIX .. ':worker:' .. worker, 'started', 'lease', 'running',
        'host', 'queues', 'handlers', 'pid', 'processes')
    reply[#reply + 1] = {worker, expires_at, 0, unpack(description)}
end
return reply
