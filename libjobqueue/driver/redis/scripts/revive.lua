-- SPDX-License-Identifier: MIT
--
-- Restarts an expired lease, because the worker has just reserved a job in another queue.
--   KEYS[1]  base key of the queue
--   ARGV[1]  worker id
--   ARGV[2]  lease in milliseconds
-- Returns 1 if the lease had expired, otherwise 0.
local q, worker, now = KEYS[1], ARGV[1], clock()
local over = tonumber(call('ZSCORE', q .. ':workers', worker) or now + 1)
if over > now then
    return 0
end
begin_writes(q)
call('ZADD', q .. ':workers', now + ARGV[2], worker)
call('HSET', q .. ':w:' .. worker, 'lease', ARGV[2])
return 1
