-- SPDX-License-Identifier: MIT
--
-- Reschedules maintenance work that a worker has just done. Workers share that work through four
-- schedules, which are sorted sets scored by when each member must next be checked:
--
--   :queues         all queues, to delete the unused ones
--   :due            queues with delayed jobs, expiring jobs or leases that may have expired
--   :active_queues  queues that have workers
--   :route_checks   routes (which map a job id to its queue), to delete those whose job is gone
--
-- claim_maintenance.lua has claimed the due members for this worker by postponing them for a
-- minute. This script gives each its real next time, or removes it. If its score has changed since
-- the claim, another process has rescheduled the member, and it is left alone.
--
--   KEYS[1]    "{prefix}", the start of all store-wide key names
--   ARGV[1]    the name of one of the schedules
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

    -- The caller asks to remove a queue that has no jobs or workers, but has not looked at its
    -- metrics. While those exist, the queue stays listed and is checked again each hour.
    if schedule == ':queues' and next_time == 0 and
        call('EXISTS', activity_index_key(JOBQ_ACTIVITY_METRICS, member)) == 1 then
        next_time = now + HOUR_MS
    end

    if is_still_claimed and next_time ~= 0 then
        -- A time in the past is raised to now, so that other overdue members get their turn first.
        call('ZADD', key, math.max(next_time, now), member)
    elseif is_still_claimed then
        call('ZREM', key, member)
        if schedule == ':queues' then
            -- Generated job ids contain a hash of their queue's name, its tag. Remove the queue
            -- from the map of tags to queues (is_member = false).
            set_membership(PREFIX .. ':tags', queue_tag(member), member, false)
        elseif schedule == ':route_checks' then
            -- Remove the route itself. The member is a queue name, a newline and a job id.
            local name, id = member:match('^(.-)\n(.*)$')
            set_membership(PREFIX .. ':routes', id or '', name, false)
        end
    end
end
