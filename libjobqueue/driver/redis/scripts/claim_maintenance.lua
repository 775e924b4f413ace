-- SPDX-License-Identifier: MIT
--
-- Claims the maintenance work that is due. It is listed in four schedules, which are store-wide
-- sorted sets scored by time:
--
--   :queues         all queues; the caller restores lost worker leases and deletes unused queues
--   :due            queues with delayed jobs, expiring jobs or leases that may have expired
--   :active_queues  queues with workers; a queue is removed when it has no workers left
--   :route_checks   on a Cluster, routes (job id to queue); one is removed when its job is gone
--
-- A member is claimed by postponing it for a minute. The caller does the work and then runs
-- finish_maintenance.lua. If the caller fails before that, another worker claims the member again.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  maximum number of members per schedule
--
-- Returns:
--   - the current time
--   - the time until which the members are claimed (their new score)
--   - the earliest score in :due that is still in the future (0: none)
--   - for each of the four schedules, the list of claimed members

--- @include "includes/base"

local limit, now = ARGV[1], current_time()
local claimed_until = now + MINUTE_MS
local due_key = PREFIX .. ':due'
local next_due = call('ZRANGEBYSCORE', due_key, '(' .. now, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
local reply = {now, claimed_until, tonumber(next_due or 0)}

for _, schedule in ipairs({':queues', ':due', ':active_queues', ':route_checks'}) do
    local members = call('ZRANGEBYSCORE', PREFIX .. schedule, '-inf', now, 'LIMIT', 0, limit)
    if members[1] then
        allow_writes_at_maxmemory(PREFIX)
    end
    for _, member in ipairs(members) do
        call('ZADD', PREFIX .. schedule, claimed_until, member)
        -- Also make the queue due, in case its entry in :due was lost.
        if schedule == ':queues' then
            call('ZADD', due_key, 'LT', now, member)
        end
    end
    reply[#reply + 1] = members
end
return reply
