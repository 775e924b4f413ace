-- SPDX-License-Identifier: MIT
--
-- Appends ready jobs that need no checks to one stream. push_checked.lua handles all other pushes.
--
--   KEYS[1]    base key of the queue
--   ARGV[1]    priority
--   ARGV[2..]  pairs: job id (generated, with the queue's tag), encoded job
--
-- Returns the number of jobs stored (the others exceed the capacity), or nil if the stream does
-- not exist yet.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/streams"

local queue, priority, count = KEYS[1], ARGV[1], (#ARGV - 1) / 2

local in_use, capacity = unpack(call('MGET', queue .. ':priorities', queue .. ':capacity'))
if not in_use or not in_use:find(priority, 1, true) then
    return nil
end
if capacity and capacity ~= '0' then
    count = math.min(count, capacity - queue_size(queue))
    if count <= 0 then
        return 0
    end
end

local stream, ids_and_locations = queue .. ':p' .. priority, {}
for i = 2, 2 * count, 2 do
    local id, job = ARGV[i], ARGV[i + 1]
    ids_and_locations[i - 1] = id
    ids_and_locations[i] = priority .. ':' .. call('XADD', stream, '*', 'j', job)
end
call('HSET', queue .. ':ids', unpack(ids_and_locations))
for _ = 1, count do
    wake_worker(queue, 'ready')
end
return count
