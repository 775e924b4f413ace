-- SPDX-License-Identifier: MIT
--
-- Stores a worker's description for monitoring. Its leases are stored per queue (renew.lua).
--
--   KEYS[1]     "{prefix}"
--   ARGV[1]     worker id
--   ARGV[2]     lease length in milliseconds
--   ARGV[3]     number of running jobs
--   ARGV[4..]   optional: host, queues, handlers, label, status, schedules, pid, process count
--
-- Returns the current time and the control version.

--- @include "includes/base"

local worker = ARGV[1]
local lease_ms = ARGV[2]
local running = ARGV[3]
local has_description = ARGV[4] ~= nil
local key = PREFIX .. ':worker:' .. worker
local now = current_time()

call('ZREMRANGEBYSCORE', PREFIX .. ':workers', '-inf', now) -- forget the expired workers
call('ZADD', PREFIX .. ':workers', now + lease_ms, worker)
call('HSETNX', key, 'started', now)
call('HSET', key, 'lease', lease_ms, 'running', running)
if has_description then
    call('HSET', key,
        'host', ARGV[4],
        'queues', ARGV[5],
        'handlers', ARGV[6],
        'label', ARGV[7],
        'status', ARGV[8],
        'schedules', ARGV[9],
        'pid', ARGV[10],
        'processes', ARGV[11])
end
call('PEXPIRE', key, lease_ms + HOUR_MS) -- a worker that crashes cannot delete its description
return {now, call('GET', PREFIX .. ':control') or 0}
