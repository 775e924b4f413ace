-- SPDX-License-Identifier: MIT
--
-- Extends a worker's lease in a queue, and stores its running list. A missing lease is created only
-- if the worker has reserved jobs there.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  worker id
--   ARGV[2]  lease length in milliseconds
--   ARGV[3]  running jobs, each as "priority:entry id:delivery count" followed by a space
--
-- Returns:
--   - the current time
--   - the number of jobs that the worker has reserved in this queue
--   - 1 if its lease expired since the last renewal and its jobs were given back to the queue
--   - 1 if the worker now has a lease in this queue

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/streams"

local NO_LIMIT = 1000000000

local queue = KEYS[1]
local worker = ARGV[1]
local lease_ms = tonumber(ARGV[2])
local running = ARGV[3]
local key = queue .. ':worker:' .. worker
local now = current_time()

-- Count the worker's jobs by listing its pending stream entries. The summary form of XPENDING would
-- list all workers, and there can be many: the public reserve() uses a new worker id for each job.
local reserved = 0
for _, priority in ipairs(priorities(queue)) do
    reserved = reserved + #pending_of(queue .. ':p' .. priority, consumer_of(worker), NO_LIMIT)
end
if reserved == 0 and call('EXISTS', key) == 0 then
    return {now, 0, 0, 0} -- no jobs and no lease
end

-- rescue.lua sets the field 'rescued' when it takes the worker's jobs. This deletion must be the
-- first write: Redis then allows the script's other writes even at maxmemory.
local was_rescued = call('HDEL', key, 'rescued')
store_lease(queue, worker, now, now + lease_ms, lease_ms, 'running', running)
return {now, reserved, was_rescued, 1}
