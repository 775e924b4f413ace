-- SPDX-License-Identifier: MIT
--
-- Appends ready jobs to one stream. This is the fast path for jobs without a custom id, unique key,
-- delay or condition. push_checked.lua handles all other pushes.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    priority
--   ARGV[2..]  pairs: job id (generated, so it contains a hash of the queue name), encoded job
--
-- Returns the number of jobs stored (the others exceed the capacity), or nil if the stream does
-- not exist yet.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/streams"

local queue, priority, count = KEYS[1], ARGV[1], (#ARGV - 1) / 2

local used_priorities, capacity = unpack(call('MGET', queue .. ':priorities', queue .. ':capacity'))
if not used_priorities or not used_priorities:find(priority, 1, true) then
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
