-- SPDX-License-Identifier: MIT
--
-- Checks whether queues have work for an idle worker (wait.c). Work is a job that is ready, due or
-- past its retention, or a round. The script also lists the worker as idle in each queue, so that a
-- later push can wake it.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the caller's wake-up channel
--   ARGV[3]     milliseconds between the caller's polls
--   ARGV[4]     milliseconds since the caller last had a job
--
-- Returns the milliseconds until the caller should reserve: 0 for now, -1 if no job is expected.

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local MAX_IDLE_MS = HOUR_MS
local IDLE_TTL_MS = MAX_IDLE_MS + 2 * HOUR_MS -- outlasts any worker's interval (the option `sleep`)
local queue_count = tonumber(ARGV[1])
local channel = ARGV[2]
local poll_ms = ARGV[3]
local now = current_time()
local idle_since = now - math.min(tonumber(ARGV[4]), MAX_IDLE_MS)

-- Tries to make the caller the owner of :timer, and returns whether it now is. Only the owner wakes
-- up for the queue's next delayed job or round, so that idle workers do not all wake at once. The
-- key expires unless the owner keeps polling.
local function acquire_timer(queue)
    local owner = call('GET', queue .. ':timer')
    if owner and owner ~= channel then
        local subscribers = redis.pcall('PUBSUB', 'NUMSUB', owner)[2]
        if subscribers == 1 then -- the owner is still connected
            return false
        end
    end
    call('SET', queue .. ':timer', channel, 'PX', 2 * poll_ms)
    return true
end

local earliest = NEVER
for i = 1, queue_count do
    local queue = KEYS[i]
    local job_at = next_job_time(queue)
    if job_at <= 0 then -- not a valid time
        job_at = NEVER
    end
    local due_at = math.min(job_at, next_round_time(queue, now))
    if due_at <= now or has_ready_jobs(queue) then
        return 0
    end

    call('ZREMRANGEBYSCORE', queue .. ':idle', '-inf', now - IDLE_TTL_MS)
    call('ZADD', queue .. ':idle', idle_since, channel)
    call('PEXPIRE', queue .. ':idle', IDLE_TTL_MS)
    if due_at < NEVER and acquire_timer(queue) then
        earliest = math.min(earliest, due_at)
    end
end
return earliest < NEVER and earliest - now or -1
