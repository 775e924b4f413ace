-- SPDX-License-Identifier: MIT
--
-- Counts the jobs of a queue. Jobs that are due, or whose lease has expired, count as ready.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--
-- Returns:
--   - the current time
--   - five counts: ready, delayed, blocked, reserved and dead jobs
--   - when the oldest ready job became ready (0: none)
--   - the capacity (0: unlimited)
--   - how many of the dead jobs were cancelled
--   - how many of the waiting jobs are retrying (includes/retrying.lua)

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
local retrying = call('ZCOUNT', queue .. ':retrying', now + 1, '+inf')

local function subtract_reserved_retries(priority, consumer, count)
    local stream = queue .. ':p' .. priority
    for _, pending in ipairs(retrying > 0 and pending_of(stream, consumer, count) or {}) do
        local id = id_and_key(read_entry(stream, pending[1]) or '', priority, pending[1])
        if tonumber(call('ZSCORE', queue .. ':retrying', id) or 0) > now then
            retrying = retrying - 1
        end
    end
end

local function update_oldest(stream, entry_id)
    local _, encoded_meta = read_entry(stream, entry_id)
    oldest = math.min(oldest, decode_meta(encoded_meta or '', entry_id).available_at)
end

for _, priority in ipairs(priorities(queue)) do
    local stream = queue .. ':p' .. priority
    local summary = try_call('XPENDING', stream, GROUP)
    if not summary.err then
        local length, pending_total, consumers = call('XLEN', stream), summary[1], summary[4]
        for _, row in ipairs(consumers or {}) do
            local consumer, count = unpack(row)
            local worker = worker_of(consumer)
            if worker and lease_expiry(queue, worker) > now then
                reserved = reserved + count
                subtract_reserved_retries(priority, consumer, count)
            else
                update_oldest(stream, pending_of(stream, consumer, 1)[1][1])
            end
        end
        local first_new = length > pending_total and
            entries_after(stream, last_delivered_id(stream), 1)[1]
        if first_new then
            update_oldest(stream, first_new[1])
        end
        in_streams = in_streams + length
    end
end

local cancelled = call('ZCARD', queue .. ':cancelled')
return {
    now, due + in_streams - reserved, call('ZCARD', queue .. ':delayed') - due,
    call('ZCARD', queue .. ':blocked'), reserved, call('ZCARD', queue .. ':dead') + cancelled,
    oldest < NEVER and oldest or 0, call('GET', queue .. ':capacity') or 0, cancelled, retrying,
}
