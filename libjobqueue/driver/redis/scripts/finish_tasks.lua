-- SPDX-License-Identifier: MIT
--
-- Reschedules or removes members claimed by claim_tasks.lua. A member whose score has changed was used again in the
-- meantime and is never removed.
--   KEYS[1]   base key of the prefix
--   ARGV[1]   schedule: ':queues', ':due', ':served' or ':route_checks'
--   ARGV[2]   the claim
--   ARGV[3..] pairs: member, next time (0: remove it)
-- Returns nothing.
local schedule, claim = ARGV[1], tonumber(ARGV[2])
local key, now = PREFIX .. schedule, clock()
begin_writes(PREFIX)
for i = 3, #ARGV, 2 do
    local member, at = ARGV[i], ARGV[i + 1]
    local unchanged = tonumber(call('ZSCORE', key, member) or 0) == claim
    if unchanged and at ~= '0' then
        call('ZADD', key, math.max(tonumber(at), now), member) -- unfinished work goes behind the other due members
    elseif unchanged then
        call('ZREM', key, member)
        if schedule == ':queues' then
            set_listed(PREFIX .. ':tags', queue_tag(member), member, false)
        elseif schedule == ':route_checks' then
            local name, id = member:match('^(.-)\n(.*)$')
            set_listed(PREFIX .. ':routes', id or '', name, false)
        end
    end
end
