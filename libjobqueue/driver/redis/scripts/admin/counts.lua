-- SPDX-License-Identifier: MIT
--
-- Counts the jobs of a queue by state.
--
-- For example, this stream has 10 entries, so 10 - 2 jobs are ready:
--
--   2 pending for a worker with a valid lease                     reserved
--   1 pending for a worker whose lease has expired                ready
--   1 pending for the consumer "requeued", which is not a worker  ready
--   6 not delivered yet                                           ready
--
-- The other jobs are in the sorted sets :delayed, :blocked, :dead and :cancelled. Delayed jobs that
-- are due count as ready, and cancelled jobs count as dead.
--
-- A job that gets another try after a failure is also in the sorted set :retrying. It stays there
-- while that try runs, so the reserved jobs must be subtracted to get those that wait.
--
--   KEYS[1]  "{prefix:queue}"
--
-- Returns:
--   - the current time
--   - five counts: ready, delayed, blocked, reserved and dead jobs
--   - when the oldest ready job became ready (0: none)
--   - the capacity (0: unlimited)
--   - how many of the dead jobs were cancelled
--   - how many jobs wait for another try

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/metadata"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

local queue = KEYS[1]
local now = current_time()

local function ready_since(stream, entry_id)
    local _, encoded_meta = read_entry(stream, entry_id)
    return decode_meta(encoded_meta or '', entry_id).available_at
end

-- Returns the length of a stream, when its oldest ready job became ready (or NEVER), and its
-- reservations. A reservation says how many jobs of the stream one worker has.
local function inspect_stream(priority)
    local stream = queue .. ':p' .. priority
    local summary = try_call('XPENDING', stream, GROUP)
    if summary.err then -- the stream or its consumer group is missing
        return 0, NEVER, {}
    end
    local pending_total, _, _, consumers = unpack(summary)
    local length = call('XLEN', stream)

    local oldest = NEVER
    local reservations = {}
    for _, row in ipairs(consumers or {}) do
        local consumer, count = unpack(row)
        local worker = worker_of(consumer)
        if worker and lease_expiry(queue, worker) > now then
            table.insert(reservations, {consumer = consumer, count = count})
        else -- these jobs were delivered, but are ready again
            local first_pending = pending_of(stream, consumer, 1)[1]
            local entry_id = first_pending[1]
            oldest = math.min(oldest, ready_since(stream, entry_id))
        end
    end

    if length > pending_total then
        local first_undelivered = entries_after(stream, last_delivered_id(stream), 1)[1]
        if first_undelivered then
            local entry_id = first_undelivered[1]
            oldest = math.min(oldest, ready_since(stream, entry_id))
        end
    end
    return length, oldest, reservations
end

local function count_reserved_retries(priority, reservation)
    local stream = queue .. ':p' .. priority
    local retries = 0
    for _, pending in ipairs(pending_of(stream, reservation.consumer, reservation.count)) do
        local entry_id = pending[1]
        local job = read_entry(stream, entry_id) or ''
        local id = id_and_key(job, priority, entry_id)
        if tonumber(call('ZSCORE', queue .. ':retrying', id) or 0) > now then
            retries = retries + 1
        end
    end
    return retries
end

local due = call('ZCOUNT', queue .. ':delayed', '-inf', now)
local oldest = due > 0 and lowest_score(queue .. ':delayed') or NEVER
-- The score in :retrying is the time until which a job counts as retrying.
local retrying = call('ZCOUNT', queue .. ':retrying', now + 1, '+inf')
local in_streams = 0
local reserved = 0

for _, priority in ipairs(priorities(queue)) do
    local length, oldest_in_stream, reservations = inspect_stream(priority)
    in_streams = in_streams + length
    oldest = math.min(oldest, oldest_in_stream)
    for _, reservation in ipairs(reservations) do
        reserved = reserved + reservation.count
        if retrying > 0 then
            retrying = retrying - count_reserved_retries(priority, reservation)
        end
    end
end

local cancelled = call('ZCARD', queue .. ':cancelled')
local dead = call('ZCARD', queue .. ':dead') + cancelled
local ready = due + in_streams - reserved
local delayed = call('ZCARD', queue .. ':delayed') - due
local blocked = call('ZCARD', queue .. ':blocked')
local oldest_ready_at = oldest < NEVER and oldest or 0
local capacity = call('GET', queue .. ':capacity') or 0
return {
    now, ready, delayed, blocked, reserved, dead, oldest_ready_at, capacity, cancelled, retrying,
}
