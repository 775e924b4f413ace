-- SPDX-License-Identifier: MIT
--
-- Tells a worker that serves many queues when each of them next has work, so that it need not poll
-- them (watch.c). Work is a ready or due job, or a round.
--
-- A push may bring work sooner. For a queue without ready jobs, the script therefore also requests
-- a notification: the next script that wakes a worker publishes the queue's key on the given
-- channel (includes/notify.lua).
--
--   KEYS[1..n]  "{prefix:queue}" for each queue
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the Pub/Sub channel, which all such workers share
--   ARGV[3]     worker id
--   ARGV[4]     when Redis started (no lease expires until its worker has had time to reconnect)
--
-- Returns a flat list with three durations in milliseconds for each queue. They are capped at
-- HOUR_MS, which also stands for "never".
--
--   due_in            until a job or a round is due
--   locked_for        until that work is no longer locked by another process (0: not locked)
--   lease_expires_in  until another worker's lease expires, so that its jobs must be requeued
--
-- The worker can act once both due_in and locked_for have passed.

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local IDLE_TTL_MS = 2 * HOUR_MS -- the lifetime of :idle
local queue_count = tonumber(ARGV[1])
local channel = ARGV[2]
local worker = ARGV[3]
local server_started_at = tonumber(ARGV[4])
local now = current_time()
local reply = {}

local function time_until(at)
    return math.max(0, math.min(at - now, HOUR_MS))
end

-- Returns {due_in, locked_for, lease_expires_in} for one queue.
local function watch_queue(queue)
    if has_ready_jobs(queue) then
        return {0, 0, HOUR_MS} -- due now
    end

    -- Request the notification. The score 'inf' makes this channel the first to be woken.
    local was_added = call('ZADD', queue .. ':idle', 'inf', channel) == 1
    if was_added or call('PTTL', queue .. ':idle') < HOUR_MS then
        call('PEXPIRE', queue .. ':idle', IDLE_TTL_MS)
    end

    -- Most idle queues have nothing that could become due, which one command can tell.
    if call('EXISTS', queue .. ':delayed', queue .. ':expiry', queue .. ':workers',
        coordinator_keys(queue)) == 0 then
        return {HOUR_MS, 0, HOUR_MS} -- never due
    end

    local job_at = next_job_time(queue)
    local flags, round_at, round_locked_until = queue_status(queue, now)
    if has_flag(flags, JOBQ_QUEUE_HAS_RUNNABLE) then -- a round would let waiting jobs run
        round_at = now
    elseif round_at <= 0 then -- no round is planned
        round_at = NEVER
    end
    local due_in = time_until(math.min(job_at, round_at))
    -- Only rounds are locked. If the lock ends in 5 s but a job is due in 2 s, this is 2 s.
    local locked_for = time_until(math.min(job_at, round_locked_until))
    local lease_expires_in = time_until(next_rescue_time(queue, server_started_at, worker))
    return {due_in, locked_for, lease_expires_in}
end

allow_writes_at_maxmemory(KEYS[1])
for i = 1, queue_count do
    append_all(reply, watch_queue(KEYS[i]))
end
return reply
