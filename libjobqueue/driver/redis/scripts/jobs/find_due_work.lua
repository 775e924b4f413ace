-- SPDX-License-Identifier: MIT
--
-- Finds the maintenance that the given queues need: delayed jobs that are due, finished jobs whose
-- retention has ended, and workers whose lease has expired. Does not write.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue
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

local queue_count = tonumber(ARGV[1])
local may_rescue = ARGV[2] == '1'
local server_started_at = tonumber(ARGV[3])
local now = current_time()

-- Returns the workers whose lease has expired, and who have had time to reconnect after a restart.
local function expired_workers(queue)
    local key = queue .. ':workers'
    local expired = {}
    for _, worker in ipairs(call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, MAX_WORKERS)) do
        if rescue_time(queue, worker, server_started_at) <= now then
            expired[#expired + 1] = worker
        end
    end
    return expired
end

local function has_due_jobs(queue)
    local due = call('ZCOUNT', queue .. ':delayed', '-inf', now)
    local expired = call('ZCOUNT', queue .. ':expiry', '-inf', now)
    return due + expired > 0
end

local function zero_if_never(time)
    return time < NEVER and time or 0
end

local function earliest_maintenance_time()
    local earliest = NEVER
    for i = 1, queue_count do
        earliest = math.min(earliest, next_job_time(KEYS[i]))
        if may_rescue then
            earliest = math.min(earliest, next_rescue_time(KEYS[i], server_started_at))
        end
    end
    return earliest
end

local reply = {now, zero_if_never(earliest_maintenance_time())}
for i = 1, queue_count do
    local queue = KEYS[i]
    local is_due = has_due_jobs(queue)
    local workers = may_rescue and expired_workers(queue) or {}
    local next_time = math.min(next_job_time(queue), next_rescue_time(queue, server_started_at))
    append_all(reply, {is_due and 1 or 0, workers, zero_if_never(next_time)})
end
return reply
