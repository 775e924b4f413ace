-- SPDX-License-Identifier: MIT
--
-- Tells when queues have work. Unless a queue has jobs now, the channel of all watchers (watch.c)
-- is put first in its list of idle workers, so that the next wake-up publishes the queue's key.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, the start of its key names
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the channel
--   ARGV[3]     worker id
--   ARGV[4]     when Redis started (no job is rescued for one lease period after that)
--
-- Returns a flat list with three durations in milliseconds, at most an hour, for each queue:
--   - until a job or a round of the coordinator is due
--   - until another process's claim on that round ends
--   - until the lease of another worker expires

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local IDLE_TTL_MS = 2 * HOUR_MS -- as in poll.lua
local queue_count, channel, worker = tonumber(ARGV[1]), ARGV[2], ARGV[3]
local server_started_at, now, reply = tonumber(ARGV[4]), current_time(), {}

local function time_until(at)
    return math.max(0, math.min(at - now, HOUR_MS))
end

local function check(queue)
    if has_ready_jobs(queue) then
        return {0, 0, HOUR_MS}
    end
    if call('ZADD', queue .. ':idle', 'inf', channel) == 1 or
        call('PTTL', queue .. ':idle') < HOUR_MS then
        call('PEXPIRE', queue .. ':idle', IDLE_TTL_MS)
    end
    if call('EXISTS', queue .. ':delayed', queue .. ':expiry', queue .. ':workers',
        coordinator_keys(queue)) == 0 then
        return {HOUR_MS, 0, HOUR_MS}
    end
    local job_at, flags, round_at, claimed_until = next_job_time(queue), queue_status(queue, now)
    round_at = has_flag(flags, JOBQ_QUEUE_HAS_RUNNABLE) and now or round_at
    return {
        time_until(math.min(job_at, round_at > 0 and round_at or NEVER)),
        time_until(math.min(job_at, claimed_until)),
        time_until(next_rescue_time(queue, server_started_at, worker)),
    }
end

allow_writes_at_maxmemory(KEYS[1])
for i = 1, queue_count do
    append_all(reply, check(KEYS[i]))
end
return reply
