-- SPDX-License-Identifier: MIT
--
-- Finds the maintenance that the given queues need: delayed jobs that are due, finished jobs whose
-- retention has ended, and workers whose lease has expired. Does not write.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, the start of its key names
--   ARGV[1]     n, the number of queues
--   ARGV[2]     1 to include workers whose lease has expired
--   ARGV[3]     when Redis started (workers then get one lease period to reconnect)
--
-- Returns a flat list:
--   - the current time
--   - when any of the queues next needs maintenance (0: never); leases count only if ARGV[2] is 1
-- and then for each queue:
--   - 1 if a delayed job is due or the retention of a finished job has ended, otherwise 0
--   - the list of workers whose lease has expired (empty unless ARGV[2] is 1)
--   - when this queue next needs maintenance (0: never); the expiry of a lease always counts

--- @include "includes/base"
--- @include "includes/leases"

local MAX_WORKERS = 100
local queue_count, may_rescue = tonumber(ARGV[1]), ARGV[2] == '1'
local server_started_at, now = tonumber(ARGV[3]), current_time()

-- Returns the workers whose lease has expired, and who have had time to reconnect after a restart.
local function expired_workers(queue)
    local key, expired = queue .. ':workers', {}
    for _, worker in ipairs(call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, MAX_WORKERS)) do
        if rescue_time(queue, worker, server_started_at) <= now then
            expired[#expired + 1] = worker
        end
    end
    return expired
end

-- next_due_time() covers a range of KEYS, and ignores leases if its last argument is false.
local reply = {now, next_due_time(1, queue_count, may_rescue and server_started_at)}
for i = 1, queue_count do
    local queue = KEYS[i]
    local due = call('ZCOUNT', queue .. ':delayed', '-inf', now) +
        call('ZCOUNT', queue .. ':expiry', '-inf', now)
    append_all(reply, {
        due > 0 and 1 or 0, may_rescue and expired_workers(queue) or {},
        next_due_time(i, i, server_started_at),
    })
end
return reply
