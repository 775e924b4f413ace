-- SPDX-License-Identifier: MIT
--
-- Claims the due members of the four maintenance schedules (see maintain.c) by postponing them for
-- a minute. finish_tasks.lua reschedules them. If the caller fails before that, another worker
-- claims them again.
--
--   KEYS[1]  base key of the prefix
--   ARGV[1]  maximum number of members per schedule
--
-- Returns the time, the claim (the members' new score), the next time in :due (0: none), and one
-- list of claimed members per schedule.

--- @include "includes/base"

local limit, now = ARGV[1], current_time()
local claim = now + MINUTE_MS
local due_key = PREFIX .. ':due'
local next_due = call('ZRANGEBYSCORE', due_key, '(' .. now, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
local reply = {now, claim, tonumber(next_due or 0)}

for _, schedule in ipairs({':queues', ':due', ':active_queues', ':route_checks'}) do
    local members = call('ZRANGEBYSCORE', PREFIX .. schedule, '-inf', now, 'LIMIT', 0, limit)
    if members[1] then
        allow_writes_at_maxmemory(PREFIX)
    end
    for _, member in ipairs(members) do
        call('ZADD', PREFIX .. schedule, claim, member)
        if schedule == ':queues' then -- an inspection also restores a lost member of :due
            call('ZADD', due_key, 'LT', now, member)
        end
    end
    reply[#reply + 1] = members
end
return reply
