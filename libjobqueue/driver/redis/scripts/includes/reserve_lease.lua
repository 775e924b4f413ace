-- SPDX-License-Identifier: MIT
--
-- Gives a worker a lease in each queue from which reserve.lua takes a job for it. If the worker
-- fails to renew the lease in time, its jobs become available to other workers.
--
-- A script call serves one `worker`, which has:
--   id
--   expires_at, lease_ms  the end (0: none) and length of its current lease in other queues
--   new_lease_ms          the length of a new lease

--- @include "includes/base"
--- @include "includes/leases"

local lease_is_valid = {} -- by queue, so that each lease is read only once
local function worker_has_lease(worker, queue, now)
    if lease_is_valid[queue] == nil then
        lease_is_valid[queue] = lease_expiry(queue, worker.id) > now
    end
    return lease_is_valid[queue]
end

-- Gives the worker a lease in a queue. Its leases must all expire at the same time, so a valid
-- lease in other queues is copied. Returns the flag that tells the worker which case applied.
local function grant_worker_lease(worker, queue, now)
    allow_writes_at_maxmemory(queue) -- workers must be able to drain a full server
    lease_is_valid[queue] = true
    if tonumber(worker.expires_at) > now then
        store_lease(queue, worker.id, now, worker.expires_at, worker.lease_ms)
        return RDS_JOINED_QUEUE
    else
        store_lease(queue, worker.id, now, now + worker.new_lease_ms, worker.new_lease_ms)
        return RDS_LEASE_STARTED
    end
end
