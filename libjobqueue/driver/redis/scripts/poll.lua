-- SPDX-License-Identifier: MIT
--
-- Checks whether queues have work for an idle worker (wait.c). Work is a job that is ready, due or
-- past its retention, or a round: a run of the code that applies limits, fires schedules and
-- advances flows. The script also lists the worker as idle in each queue, so that a later push can
-- wake it.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, the start of its key names
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the caller's wake-up channel
--   ARGV[3]     milliseconds between the caller's polls
--
-- Returns the milliseconds until the caller should reserve: 0 for now, -1 if no job is expected.

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local IDLE_TTL_MS = 2 * HOUR_MS -- longer than any worker's interval (the option `sleep`)
local queue_count, channel, poll_ms, now = tonumber(ARGV[1]), ARGV[2], ARGV[3], current_time()

-- Tries to make the caller the owner of :timer, and returns whether it now is. Only the owner wakes
-- up for the queue's next delayed job or round, so that idle workers do not all wake at once. The
-- key expires unless the owner keeps polling.
local function acquire_timer(queue)
    local owner = call('GET', queue .. ':timer')
    if owner and owner ~= channel and redis.pcall('PUBSUB', 'NUMSUB', owner)[2] == 1 then
        return false -- the owner is still subscribed to its channel
    end
    return call('SET', queue .. ':timer', channel, 'PX', 2 * poll_ms)
end

local earliest = NEVER
for i = 1, queue_count do
    local queue, job_at = KEYS[i], next_job_time(KEYS[i])
    local due_at = math.min(job_at > 0 and job_at or NEVER, next_round_time(queue, now))
    if due_at <= now or has_ready_jobs(queue) then
        return 0
    end

    call('ZREMRANGEBYSCORE', queue .. ':idle', '-inf', now - IDLE_TTL_MS)
    call('ZADD', queue .. ':idle', now, channel)
    call('PEXPIRE', queue .. ':idle', IDLE_TTL_MS)
    if due_at < NEVER and acquire_timer(queue) then
        earliest = math.min(earliest, due_at)
    end
end
return earliest < NEVER and earliest - now or -1
