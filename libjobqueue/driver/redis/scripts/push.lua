-- SPDX-License-Identifier: MIT
--
-- Appends ready jobs that need no checks to one stream. push_checked.lua handles every other push.
--   KEYS[1]   base key of the queue
--   ARGV[1]   priority
--   ARGV[2..] for each job: id (generated, with the queue's tag) and j
-- Returns the number of jobs stored (the others exceed the capacity), or nil if the stream does not exist yet.
local q, p, count = KEYS[1], ARGV[1], (#ARGV - 1) / 2
local used, capacity = unpack(call('MGET', q .. ':prios', q .. ':capacity'))
if not used or not used:find(p, 1, true) then
    return nil
end
if capacity and capacity ~= '0' then
    count = math.min(count, capacity - queue_size(q))
    if count <= 0 then
        return 0
    end
end
local stream, locations = q .. ':p' .. p, {}
for i = 2, 2 * count, 2 do
    locations[i - 1] = ARGV[i]
    locations[i] = p .. ':' .. call('XADD', stream, '*', 'j', ARGV[i + 1])
end
call('HSET', q .. ':ids', unpack(locations))
for _ = 1, count do
    wake(q, 'ready')
end
return count
