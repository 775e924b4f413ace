-- SPDX-License-Identifier: MIT
--
-- Counts the jobs of a queue. Jobs that are due, or whose lease has expired, count as ready.
--
-- Ready and reserved jobs share one stream per priority. The reserved ones are the pending entries
-- of workers with a valid lease. Every other state has a sorted set.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--
-- Returns:
--   - the current time
--   - five counts: ready, delayed, blocked (waiting for a limit), reserved and dead jobs
--   - when the oldest ready job became ready (0: none)
--   - the capacity (0: unlimited)
--   - how many of the dead jobs were cancelled
--   - how many of the waiting jobs are retrying: waiting for another try after a failure

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/metadata"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

local queue, now = KEYS[1], current_time()
local due = call('ZCOUNT', queue .. ':delayed', '-inf', now)
local oldest = due > 0 and lowest_score(queue .. ':delayed') or NEVER
local in_streams, reserved = 0, 0

-- The score in :retrying is the time until which a job counts as retrying.
local retrying = call('ZCOUNT', queue .. ':retrying', now + 1, '+inf')

-- Subtracts a worker's reserved jobs from `retrying`. They stay in :retrying, but are not waiting.
local function subtract_reserved_retries(priority, consumer, count)
    local stream = queue .. ':p' .. priority
    if retrying <= 0 then
        return
    end
    for _, pending in ipairs(pending_of(stream, consumer, count)) do
        local entry_id = pending[1]
        local id = id_and_key(read_entry(stream, entry_id) or '', priority, entry_id)
        if tonumber(call('ZSCORE', queue .. ':retrying', id) or 0) > now then
            retrying = retrying - 1
        end
    end
end

-- Lowers `oldest` to the time at which a stream entry became ready, if that is earlier.
local function update_oldest(stream, entry_id)
    local _, encoded_meta = read_entry(stream, entry_id)
    oldest = math.min(oldest, decode_meta(encoded_meta or '', entry_id).available_at)
end

for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    local summary = try_call('XPENDING', stream, GROUP)
    if not summary.err then -- the stream and its consumer group exist
        local pending_total, _, _, consumers = unpack(summary)
        local length = call('XLEN', stream)
        for _, row in ipairs(consumers or {}) do
            local consumer, count = unpack(row)
            local worker = worker_of(consumer)
            if worker and lease_expiry(queue, worker) > now then
                reserved = reserved + count
                subtract_reserved_retries(priority, consumer, count)
            else -- these jobs were delivered, but are ready again
                local first_pending = pending_of(stream, consumer, 1)[1]
                update_oldest(stream, first_pending[1])
            end
        end
        local first_undelivered = length > pending_total and
            entries_after(stream, last_delivered_id(stream), 1)[1]
        if first_undelivered then
            update_oldest(stream, first_undelivered[1])
        end
        in_streams = in_streams + length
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
