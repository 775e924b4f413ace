-- SPDX-License-Identifier: MIT
--
-- Reads a queue's metrics, oldest first.
--   KEYS[1]  base key of the queue
--   ARGV[1]  first minute, counted from 1970
-- Returns the time, then one list per minute: the minute, followed by pairs of counter number and value.
local q, now = KEYS[1], clock()
local last, answer = math.floor(now / 60000) + 1, {now}
for minute = math.max(tonumber(ARGV[1]), last - 1441), last do
    local counts = call('HGETALL', q .. ':metrics:' .. string.format('%d', minute))
    if counts[1] then
        table.insert(counts, 1, minute)
        answer[#answer + 1] = counts
    end
end
return answer
