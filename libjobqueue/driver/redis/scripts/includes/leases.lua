-- SPDX-License-Identifier: MIT
--
-- Reads and writes the leases in a queue, and computes when the queue next needs maintenance. The
-- sorted set :workers holds the expiry times, and the hash :worker:ID holds a worker's lease length
-- and running jobs.

--- @include "includes/base"
--- @include "includes/sorted_sets"

-- Returns 0 if the worker has no lease.
local function lease_expiry(queue, worker)
    return tonumber(call('ZSCORE', queue .. ':workers', worker) or 0)
end

-- Returns when a worker's jobs may be rescued. After a server restart, every worker gets one lease
-- period to reconnect.
local function rescue_time(queue, worker, server_started_at)
    local lease_ms = tonumber(call('HGET', queue .. ':worker:' .. worker, 'lease') or 0)
    return math.max(lease_expiry(queue, worker), server_started_at + lease_ms)
end

-- Creates or extends a lease. Further arguments are fields and values for the worker's hash.
local function store_lease(queue, worker, now, expires_at, lease_ms, ...)
    local key = queue .. ':worker:' .. worker
    call('ZADD', queue .. ':workers', expires_at, worker)
    call('HSETNX', key, 'started', now)
    call('HSET', key, 'lease', lease_ms, ...)
    call('PERSIST', key) -- rescue.lua may have set an expiry
end

-- Returns when a delayed job next becomes due or a finished job's retention ends, or NEVER.
local function next_job_time(queue)
    local next_due_at = lowest_score(queue .. ':delayed') or NEVER
    local next_expiry_at = lowest_score(queue .. ':expiry') or NEVER
    return math.min(next_due_at, next_expiry_at)
end

-- Returns when the jobs of a worker other than `own_worker` may first be rescued, or NEVER.
local function next_rescue_time(queue, server_started_at, own_worker)
    -- Read the first two leases, because one may belong to `own_worker`.
    local workers = call('ZRANGE', queue .. ':workers', '0', '1')
    local worker = workers[1]
    if worker == own_worker then
        worker = workers[2]
    end
    if not worker then
        return NEVER
    end
    return rescue_time(queue, worker, server_started_at)
end
