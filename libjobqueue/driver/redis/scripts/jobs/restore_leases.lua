-- SPDX-License-Identifier: MIT
--
-- Repairs a queue in which a worker has reserved jobs but no lease in the sorted set :workers. Jobs
-- are taken from a dead worker only when its lease expires, so these would stay reserved forever.
-- That happens if Redis has lost the key. The script gives each such worker a new lease. A live
-- worker then renews it, and that of a dead worker expires.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  milliseconds until a restored lease expires
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/store_ready"
--- @include "includes/streams"

local queue = KEYS[1]
local lease_ms = ARGV[1]
local now = current_time()

local function restore_leases(stream)
    for _, row in ipairs(pending_counts(stream)) do
        local worker = worker_of(row[1])
        if worker and not call('ZSCORE', queue .. ':workers', worker) then
            -- store_lease() also records the worker's usual lease length. Keep it if it is known.
            local stored_length = call('HGET', queue .. ':worker:' .. worker, 'lease')
            store_lease(queue, worker, now, now + lease_ms, stored_length or lease_ms)
        end
    end
end

allow_writes_at_maxmemory(queue)

-- Try every possible stream, in case the queue's list of streams was lost too. ensure_stream()
-- restores that list.
for stream_number = 0, RDS_STREAMS - 1 do
    if call('EXISTS', queue .. ':p' .. stream_number) == 1 then
        ensure_stream(queue, stream_number)
        restore_leases(queue .. ':p' .. stream_number)
    end
end
