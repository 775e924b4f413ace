-- SPDX-License-Identifier: MIT
--
-- Removes a worker from the idle lists. It may be busy from now on, so its timer and any jobs that
-- are still ready are passed to the next idle worker.
--
--   KEYS[1..n]  base keys of the queues
--   ARGV[1]     n
--   ARGV[2]     the worker's wake-up channel
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/streams"

local queue_count, channel = tonumber(ARGV[1]), ARGV[2]

for i = 1, queue_count do
    local queue = KEYS[i]
    call('ZREM', queue .. ':idle', channel)
    if call('EXISTS', queue .. ':idle') == 1 and has_ready_jobs(queue) then
        wake_worker(queue, 'ready')
    end
    if call('GET', queue .. ':timer') == channel then
        reset_timer(queue)
    end
end
