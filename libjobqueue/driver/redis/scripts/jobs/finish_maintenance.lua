-- SPDX-License-Identifier: MIT
--
-- Gives each claimed member of a schedule (maintain.c) its real next time, or removes it. If its
-- score has changed since the claim, another process has rescheduled the member, and it is left
-- alone.
--
--   KEYS[1]    "{prefix}"
--   ARGV[1]    the name of one of the schedules
--   ARGV[2]    the score that claim_maintenance.lua gave to the members
--   ARGV[3..]  pairs: member, next time (0: remove it)
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"
--- @include "includes/routes"

local REMOVE = 0 -- in place of a next time

local schedule = ARGV[1]
local claimed_until = tonumber(ARGV[2])
local key = PREFIX .. schedule
local now = current_time()

local function has_metrics(name)
    return key_exists(activity_index_key(JOBQ_ACTIVITY_METRICS, name))
end

-- Removes a member from the schedule, together with the mapping that it stands for.
local function remove(member)
    call('ZREM', key, member)
    if schedule == ':queues' then
        set_membership(PREFIX .. ':tags', queue_tag(member), member, false)
    elseif schedule == ':route_checks' then
        -- The member is a queue name, a newline and a job id.
        local name, id = member:match('^(.-)\n(.*)$')
        set_membership(PREFIX .. ':routes', id or '', name, false)
    end
end

local function reschedule(member, next_time)
    if next_time ~= REMOVE then
        -- A time in the past is raised to now, so that other overdue members get their turn first.
        call('ZADD', key, math.max(next_time, now), member)
    elseif schedule == ':queues' and has_metrics(member) then
        -- The caller has seen that the queue has no jobs or workers, but has not looked at its
        -- metrics. While those exist, the queue stays listed and is checked again each hour.
        call('ZADD', key, now + HOUR_MS, member)
    else
        remove(member)
    end
end

allow_writes_at_maxmemory(PREFIX)
for arg = 3, #ARGV, 2 do
    local member = ARGV[arg]
    local next_time = tonumber(ARGV[arg + 1])
    local is_still_claimed = tonumber(call('ZSCORE', key, member) or 0) == claimed_until
    if is_still_claimed then
        reschedule(member, next_time)
    end
end
