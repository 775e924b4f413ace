-- SPDX-License-Identifier: MIT
--
-- Reads or changes pauses and the restart generation. Every change increments the control version.
--   KEYS[1]  base key of the prefix
--   ARGV[1]  0 read, 1 pause, 2 resume, 3 restart, 4 announce a cancel request
--   ARGV[2]  queue name ('': all queues)
--   ARGV[3]  length of a pause in milliseconds (0: until resumed)
-- Returns the time, the control version, the generation, and for each pause its queue and end time (0: none).
local g, what, name, ttl, now = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3]), clock()
if what ~= '0' then
    begin_writes(g)
    if what == '1' then
        call('HSET', g .. ':pauses', name, ttl > 0 and now + ttl or 0)
    elseif what == '2' then
        call('HDEL', g .. ':pauses', name)
    elseif what == '3' then
        call('INCR', g .. ':generation')
    end
    call('INCR', g .. ':control')
    redis.pcall('PUBLISH', g .. ':control', 'poll')
end
local answer = {now, call('GET', g .. ':control') or 0, call('GET', g .. ':generation') or 0}
local pauses = call('HGETALL', g .. ':pauses')
for i = 1, #pauses, 2 do
    local over = tonumber(pauses[i + 1])
    if over == 0 or over > now then
        answer[#answer + 1] = pauses[i]
        answer[#answer + 1] = pauses[i + 1]
    elseif what ~= '0' then
        call('HDEL', g .. ':pauses', pauses[i])
    end
end
return answer
