-- SPDX-License-Identifier: MIT
--
-- Replaces a worker's list of running jobs in one queue. These jobs count as crashed if its lease
-- expires. The list is not stored if the lease has already expired and the worker's jobs were
-- rescued (made ready for other workers).
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  worker id
--   ARGV[2]  running jobs, each as "priority:entry id:delivery count" followed by a space
--
-- Returns 1 if the list was stored, otherwise 0.

--- @include "includes/base"

local queue = KEYS[1]
local worker = ARGV[1]
local running = ARGV[2]
local key = queue .. ':worker:' .. worker

local lease_ms, was_rescued = unpack(call('HMGET', key, 'lease', 'rescued'))
if not lease_ms or was_rescued then
    return 0
end
allow_writes_at_maxmemory(queue)
call('HSET', key, 'running', running)
return 1
