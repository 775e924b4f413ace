-- SPDX-License-Identifier: MIT
--
-- Lists the descriptions of live workers.
--   KEYS[1]  base key of the prefix
-- Returns one list per worker: id, end of the lease, 0 (workers.lua counts the jobs held), start time, lease length,
-- running jobs, host, queues, handlers, pid, number of processes.
local g, answer = KEYS[1], {}
local live = call('ZRANGEBYSCORE', g .. ':workers', '(' .. clock(), '+inf', 'WITHSCORES')
for i = 1, #live, 2 do
    local record = call('HMGET', g .. ':w:' .. live[i], 'started', 'lease', 'running', 'host', 'queues', 'names', 'pid',
        'processes')
    answer[#answer + 1] = {live[i], live[i + 1], 0, unpack(record, 1, 8)}
end
return answer
