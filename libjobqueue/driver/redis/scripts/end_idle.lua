-- SPDX-License-Identifier: MIT
--
-- Removes a worker from its queues' lists of idle workers. It may be busy from now on, so the next
-- idle worker is woken if jobs are still ready, if the coordinator needs a round, or if this worker
-- was the one that waited for the next delayed job (the owner of :timer).
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, the start of its key names
--   ARGV[1]     n, the number of queues
--   ARGV[2]     the worker's wake-up channel
--   ARGV[3]     unused; the arguments are those of poll.lua
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/queue_status"
--- @include "includes/streams"

local queue_count, channel = tonumber(ARGV[1]), ARGV[2]

for i = 1, queue_count do
    local queue = KEYS[i]
    call('ZREM', queue .. ':idle', channel)
    if call('EXISTS', queue .. ':idle') == 1 and
        (has_ready_jobs(queue) or next_round_time(queue, current_time()) <= current_time()) then
        wake_worker(queue, 'ready')
    end
    if call('GET', queue .. ':timer') == channel then
        reset_timer(queue)
    end
end
