-- SPDX-License-Identifier: MIT
--
-- Removes a worker from the idle lists. It may be busy from now on, so its timer and any jobs that are still ready
-- are passed to the next idle worker.
--   KEYS[1..n] base keys of the queues
--   ARGV[1]    n
--   ARGV[2]    the worker's wake-up channel
-- Returns nothing.
for k = 1, tonumber(ARGV[1]) do
    local q = KEYS[k]
    call('ZREM', q .. ':idle', ARGV[2])
    if call('EXISTS', q .. ':idle') == 1 and has_ready_jobs(q) then
        wake(q, 'ready')
    end
    if call('GET', q .. ':timer') == ARGV[2] then
        reset_timer(q)
    end
end
