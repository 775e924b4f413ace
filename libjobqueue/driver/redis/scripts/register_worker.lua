-- SPDX-License-Identifier: MIT
--
-- Stores a worker's description for monitoring. Its leases are stored per queue (renew.lua).
--
--   KEYS[1]     "{prefix}", the start of all store-wide key names
--   ARGV[1]     worker id
--   ARGV[2]     lease length in milliseconds
--   ARGV[3]     number of running jobs
--   ARGV[4..]   optional: host, queues, handlers, label, status, schedules, pid, process count
--
-- Returns the current time and the control version (a counter that changes with every pause,
-- resume, restart or cancel request).

--- @include "includes/base"

local worker, lease_ms, running, host, queues, handlers, label, status, schedules, pid, processes =
    unpack(ARGV)
local key, now = PREFIX .. ':worker:' .. worker, current_time()

call('ZREMRANGEBYSCORE', PREFIX .. ':workers', '-inf', now)
call('ZADD', PREFIX .. ':workers', now + lease_ms, worker)
call('HSETNX', key, 'started', now)
call('HSET', key, 'lease', lease_ms, 'running', running)
if host then
    call('HSET', key, 'host', host, 'queues', queues, 'handlers', handlers, 'label', label,
        'status', status, 'schedules', schedules, 'pid', pid, 'processes', processes)
end
call('PEXPIRE', key, lease_ms + HOUR_MS)
return {now, call('GET', PREFIX .. ':control') or 0}
