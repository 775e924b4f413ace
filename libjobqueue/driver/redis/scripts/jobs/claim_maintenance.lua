-- SPDX-License-Identifier: MIT
--
-- Claims the due members of the four schedules (maintain.c), by postponing them for a minute.
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  maximum number of members per schedule
--
-- Returns:
--   - the current time
--   - the time until which the members are claimed (their new score)
--   - the earliest score in :due that is still in the future (0: none)
--   - for each of the four schedules, the list of claimed members

--- @include "includes/base"

local limit = ARGV[1]
local now = current_time()
local claimed_until = now + MINUTE_MS
local due_key = PREFIX .. ':due'

-- Returns 0 if no queue is due in the future.
local function next_future_due_time()
    local _, score =
        unpack(call('ZRANGEBYSCORE', due_key, '(' .. now, '+inf', 'WITHSCORES', 'LIMIT', 0, 1))
    return tonumber(score or 0)
end

local function claim(key)
    local members = call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, limit)
    if #members > 0 then
        allow_writes_at_maxmemory(PREFIX)
    end
    for _, member in ipairs(members) do
        call('ZADD', key, claimed_until, member)
    end
    return members
end

local next_due_at = next_future_due_time()

local queues = claim(PREFIX .. ':queues')
-- Also make these queues due, in case their entries in :due were lost.
for _, name in ipairs(queues) do
    call('ZADD', due_key, 'LT', now, name)
end

local due_queues = claim(due_key)
local active_queues = claim(PREFIX .. ':active_queues')
local routes = claim(PREFIX .. ':route_checks')
return {now, claimed_until, next_due_at, queues, due_queues, active_queues, routes}
