-- SPDX-License-Identifier: MIT
--
-- Replaces a worker's running list in one queue, unless its jobs were rescued.
--
--   KEYS[1]  "{prefix:queue}"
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
