-- SPDX-License-Identifier: MIT
--
-- Replaces a worker's running list in one queue, unless its jobs there were rescued.
--   KEYS[1]  base key of the queue
--   ARGV[1]  worker id
--   ARGV[2]  running deliveries, each as "priority:entry:count "
-- Returns 1 if the list was stored, otherwise 0.
local key = KEYS[1] .. ':w:' .. ARGV[1]
local lease, rescued = unpack(call('HMGET', key, 'lease', 'taken'))
if not lease or rescued then
    return 0
end
begin_writes(KEYS[1])
call('HSET', key, 'running', ARGV[2])
return 1
