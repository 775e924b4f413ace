-- SPDX-License-Identifier: MIT
--
-- Ends the maintenance work that claim_maintenance.lua has claimed. A schedule is a sorted set of
-- queues (or of job routes), scored by when each must next be checked. This script gives each
-- claimed member its next time, or removes it. If the score is no longer that of the claim, another
-- process has rescheduled the member meanwhile, and it is left alone.
--
--   KEYS[1]    "{prefix}", the start of all store-wide key names
--   ARGV[1]    schedule: ':queues', ':due', ':active_queues' or ':route_checks'
--   ARGV[2]    the score that claim_maintenance.lua gave to the members
--   ARGV[3..]  pairs: member, next time (0: remove it)
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"
--- @include "includes/routes"

local schedule, claimed_until = ARGV[1], tonumber(ARGV[2])
local key, now = PREFIX .. schedule, current_time()

allow_writes_at_maxmemory(PREFIX)
for i = 3, #ARGV, 2 do
    local member, next_time = ARGV[i], tonumber(ARGV[i + 1])
    local is_still_claimed = tonumber(call('ZSCORE', key, member) or 0) == claimed_until
    -- A queue stays listed while it has metrics, which delete_unused_queue.lua cannot see.
    if schedule == ':queues' and next_time == 0 and
        call('EXISTS', activity_index_key(JOBQ_ACTIVITY_METRICS, member)) == 1 then
        next_time = now + HOUR_MS
    end
    if is_still_claimed and next_time ~= 0 then
        -- A time in the past is raised to now, so that other overdue members get their turn first.
        call('ZADD', key, math.max(next_time, now), member)
    elseif is_still_claimed then
        call('ZREM', key, member)
        -- Also remove what maps job ids to the queue: its tag (a hash of its name that generated
        -- ids contain), or the route of a single id. A member of :route_checks is a queue name, a
        -- newline and a job id.
        if schedule == ':queues' then
            set_membership(PREFIX .. ':tags', queue_tag(member), member, false)
        elseif schedule == ':route_checks' then
            local name, id = member:match('^(.-)\n(.*)$')
            set_membership(PREFIX .. ':routes', id or '', name, false)
        end
    end
end
