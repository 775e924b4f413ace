-- SPDX-License-Identifier: MIT
--
-- Tells a worker that serves many queues when each of them next has work (watch.c). Work is a ready
-- or due job, or a round: a run of the coordinator, the code that applies limits, fires schedules
-- and advances flows. Only one process at a time holds the claim (lock) for a queue's round.
--
-- For a queue without ready jobs, the script also requests a notification: it puts the channel that
-- all such workers share first in the queue's list of idle workers. The next script that wakes a
-- worker then publishes the queue's key on that channel (includes/notify.lua).
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, the start of its key names
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the channel
--   ARGV[3]     worker id
--   ARGV[4]     when Redis started (workers then get one lease period to reconnect)
--
-- Returns a flat list with three durations in milliseconds, at most an hour, for each queue:
--   - until a job or a round of the coordinator is due
--   - until another process's claim ends (0: none), or until a job is due if that is sooner,
--     because a job need not wait for the claim
--   - until the lease of another worker expires

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local IDLE_TTL_MS = 2 * HOUR_MS -- the lifetime of :idle, as in poll.lua
local queue_count, channel, worker = tonumber(ARGV[1]), ARGV[2], ARGV[3]
local server_started_at, now, reply = tonumber(ARGV[4]), current_time(), {}

local function time_until(at)
    return math.max(0, math.min(at - now, HOUR_MS))
end

-- Returns the three durations of a queue, and requests a notification unless it has ready jobs.
local function watch_queue(queue)
    if has_ready_jobs(queue) then
        return {0, 0, HOUR_MS}
    end

    local was_added = call('ZADD', queue .. ':idle', 'inf', channel) == 1
    if was_added or call('PTTL', queue .. ':idle') < HOUR_MS then
        call('PEXPIRE', queue .. ':idle', IDLE_TTL_MS)
    end

    -- Most idle queues have nothing that could become due, which one command can tell.
    if call('EXISTS', queue .. ':delayed', queue .. ':expiry', queue .. ':workers',
        coordinator_keys(queue)) == 0 then
        return {HOUR_MS, 0, HOUR_MS}
    end

    local job_at = next_job_time(queue)
    local flags, round_at, claimed_until = queue_status(queue, now)
    if has_flag(flags, JOBQ_QUEUE_HAS_RUNNABLE) then -- a round would let waiting jobs run
        round_at = now
    elseif round_at <= 0 then -- no round is planned
        round_at = NEVER
    end
    return {
        time_until(math.min(job_at, round_at)),
        time_until(math.min(job_at, claimed_until)),
        time_until(next_rescue_time(queue, server_started_at, worker)),
    }
end

allow_writes_at_maxmemory(KEYS[1])
for i = 1, queue_count do
    append_all(reply, watch_queue(KEYS[i]))
end
return reply
