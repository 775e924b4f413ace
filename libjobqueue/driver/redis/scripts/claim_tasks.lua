-- SPDX-License-Identifier: MIT
--
-- Claims the due members of the four maintenance schedules by postponing them for a minute. finish_tasks.lua
-- reschedules them; if the caller fails first, another one claims them again.
--   KEYS[1]  base key of the prefix
--   ARGV[1]  maximum number of members per schedule
-- Returns the time, the claim (the members' new score), the next time in :due (0: none), and the lists of members
-- claimed from :queues, :due, :served and :route_checks.
local now = clock()
local claim = now + 60000
local upcoming = call('ZRANGEBYSCORE', PREFIX .. ':due', '(' .. now, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
local result = {now, claim, tonumber(upcoming or 0)}
for _, schedule in ipairs({':queues', ':due', ':served', ':route_checks'}) do
    local members = call('ZRANGEBYSCORE', PREFIX .. schedule, '-inf', now, 'LIMIT', 0, ARGV[1])
    if members[1] then
        begin_writes(PREFIX)
    end
    for _, member in ipairs(members) do
        call('ZADD', PREFIX .. schedule, claim, member)
        if schedule == ':queues' then -- an inspection also restores a lost entry of :due
            call('ZADD', PREFIX .. ':due', 'LT', now, member)
        end
    end
    result[#result + 1] = members
end
return result
