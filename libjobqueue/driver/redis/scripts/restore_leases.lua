-- SPDX-License-Identifier: MIT
--
-- Repairs a queue in which a worker has reserved jobs but no lease in the sorted set :workers. Jobs
-- are taken from a dead worker only when its lease expires, so these would stay reserved forever.
-- The script gives each such worker a new lease.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  length in milliseconds of restored leases
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/store_job"
--- @include "includes/streams"

local queue, lease_ms, now = KEYS[1], ARGV[1], current_time()

local function restore_leases(stream)
    for _, row in ipairs(pending_counts(stream)) do
        local worker = worker_of(row[1])
        if worker and not call('ZSCORE', queue .. ':workers', worker) then
            local stored_length = call('HGET', queue .. ':worker:' .. worker, 'lease')
            store_lease(queue, worker, now, now + lease_ms, stored_length or lease_ms)
        end
    end
end

allow_writes_at_maxmemory(queue)

-- Try every possible stream, in case the queue's list of streams was lost too. ensure_stream()
-- restores that list.
for priority = 0, RDS_STREAMS - 1 do
    if call('EXISTS', queue .. ':p' .. priority) == 1 then
        ensure_stream(queue, priority)
        restore_leases(queue .. ':p' .. priority)
    end
end
