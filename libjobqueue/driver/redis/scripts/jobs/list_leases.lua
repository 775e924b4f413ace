-- SPDX-License-Identifier: MIT
--
-- Lists the workers that have a valid lease in a queue, or still have reserved jobs there.
--
--   KEYS[1]  "{prefix:queue}"
--
-- Returns one list per worker: id, expiry of the lease, number of reserved jobs, start time, lease
-- length.

--- @include "includes/base"
--- @include "includes/streams"

local queue = KEYS[1]
local now = current_time()

local reserved_by = {} -- the number of jobs, by consumer
for _, priority in ipairs(priorities(queue)) do
    for _, row in ipairs(pending_counts(queue .. ':p' .. priority)) do
        local consumer, count = unpack(row)
        reserved_by[consumer] = (reserved_by[consumer] or 0) + count
    end
end

local reply = {}
local leases = call('ZRANGE', queue .. ':workers', 0, -1, 'WITHSCORES')
for i = 1, #leases, 2 do
    local worker = leases[i]
    local expires_at = leases[i + 1]
    local reserved = reserved_by[consumer_of(worker)]
    if tonumber(expires_at) > now or reserved then
        local started_at, lease_ms =
            unpack(call('HMGET', queue .. ':worker:' .. worker, 'started', 'lease'))
        reply[#reply + 1] = {worker, expires_at, reserved or 0, started_at or 0, lease_ms or 0}
    end
end
return reply
