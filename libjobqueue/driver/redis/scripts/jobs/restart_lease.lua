-- SPDX-License-Identifier: MIT
--
-- Renews a worker's lease in one queue if it has expired. Redis keeps a lease per worker and queue,
-- but a worker must be alive in all of its queues or in none. Reserving a job renews an expired
-- lease in that job's queue only, so the client then runs this script for each of its queues.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  worker id
--   ARGV[2]  lease length in milliseconds
--
-- Returns nothing.

--- @include "includes/base"

local queue = KEYS[1]
local worker = ARGV[1]
local lease_ms = ARGV[2]
local now = current_time()

local expires_at = call('ZSCORE', queue .. ':workers', worker)
if expires_at and tonumber(expires_at) <= now then
    allow_writes_at_maxmemory(queue)
    call('ZADD', queue .. ':workers', now + lease_ms, worker)
    call('HSET', queue .. ':worker:' .. worker, 'lease', lease_ms)
end
