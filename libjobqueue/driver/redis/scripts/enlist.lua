-- SPDX-License-Identifier: MIT
--
-- Stores a worker's description for monitoring. Leases are kept per queue (renew.lua).
--   KEYS[1]     base key of the prefix
--   ARGV[1]     worker id
--   ARGV[2]     lease in milliseconds
--   ARGV[3]     number of running jobs
--   ARGV[4..8]  optional: host, queues, handlers, pid, number of processes
-- Returns the time and the control version.
local g, worker, lease, now = KEYS[1], ARGV[1], tonumber(ARGV[2]), clock()
local key = g .. ':w:' .. worker
call('ZREMRANGEBYSCORE', g .. ':workers', '-inf', now)
call('ZADD', g .. ':workers', now + lease, worker)
call('HSETNX', key, 'started', now)
call('HSET', key, 'lease', lease, 'running', ARGV[3])
if #ARGV > 3 then
    call('HSET', key, 'host', ARGV[4], 'queues', ARGV[5], 'names', ARGV[6], 'pid', ARGV[7], 'processes', ARGV[8])
end
call('PEXPIRE', key, lease + 3600000)
return {now, call('GET', g .. ':control') or 0}
