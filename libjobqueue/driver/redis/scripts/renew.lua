-- SPDX-License-Identifier: MIT
--
-- Extends a worker's lease in a queue. A worker that has no record and holds no jobs gets no record.
--   KEYS[1]  base key of the queue
--   ARGV[1]  worker id
--   ARGV[2]  lease in milliseconds
--   ARGV[3]  running deliveries, each as "priority:entry:count "
-- Returns the time, the number of jobs held, 1 if jobs were rescued since the last renewal, and 1 if the worker has a
-- record.
local q, worker, lease = KEYS[1], ARGV[1], tonumber(ARGV[2])
local key, consumer, now = q .. ':w:' .. worker, 'w' .. worker, clock()
local held = 0
for _, p in ipairs(priorities(q)) do
    local pending = try('XPENDING', q .. ':p' .. p, GROUP)
    for _, one in ipairs(pending[4] or {}) do
        held = held + (one[1] == consumer and one[2] or 0)
    end
end
if held == 0 and call('EXISTS', key) == 0 then
    return {now, 0, 0, 0}
end
local taken = call('HGET', key, 'taken')
call('HDEL', key, 'taken')
call('ZADD', q .. ':workers', now + lease, worker)
call('HSETNX', key, 'started', now)
call('HSET', key, 'lease', lease, 'running', ARGV[3])
call('PERSIST', key)
return {now, held, taken and 1 or 0, 1}
