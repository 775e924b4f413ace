-- SPDX-License-Identifier: MIT
--
-- Removes a worker from its queues' lists of idle workers (:idle). It may be busy from now on, so
-- another idle worker is woken to take over in these cases:
--   - Jobs are still ready.
--   - This worker was the one chosen to wake up for the next delayed job (the owner of :timer).
-- A due round wakes nobody, because the worker runs it after its fetch.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the worker's wake-up channel
--   ARGV[3..4]  unused; the arguments are those of poll.lua
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/streams"

local queue_count = tonumber(ARGV[1])
local channel = ARGV[2]

for i = 1, queue_count do
    local queue = KEYS[i]
    call('ZREM', queue .. ':idle', channel)

    local others_are_idle = call('EXISTS', queue .. ':idle') == 1
    if others_are_idle and has_ready_jobs(queue) then
        wake_worker(queue, 'ready')
    end
    if call('GET', queue .. ':timer') == channel then
        reset_timer(queue)
    end
end
