-- SPDX-License-Identifier: MIT
--
-- Restores bookkeeping keys that were deleted manually: leases, the list of priorities, the sorted
-- sets that index the records (the delayed, blocked, done and dead jobs in :jobs), and unique keys
-- that have a successor (a job that waits for the key).
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  length in milliseconds of restored leases
--
-- Returns nothing.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delete_job"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/leases"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_job"
--- @include "includes/streams"

local MAX_SCANS, SCAN_SIZE = 10, 100 -- limits the work, because HSCAN also returns the job bodies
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

-- The coordinator may have found the group empty in the meantime, so the job arrives again.
local function restore_blocked_member(id, record)
    if call('ZADD', queue .. ':blocked', 0, blocked_member(id, record)) == 1 then
        journal_arrival(queue, group_of(record.job), 1)
    end
end

local function restore_index_entry(id, record)
    if record.state == JOBQ_BLOCKED and group_of(record.job) then
        return restore_blocked_member(id, record)
    end
    local index = not record.is_corrupt and INDEX_OF_STATE[record.state]
    if index and not call('ZSCORE', queue .. index, id) then
        local score = record.time
        if record.state == JOBQ_DELAYED then
            score = record.time == IS_SUCCESSOR and NEVER or decode_meta(record.meta).available_at
        end
        call('ZADD', queue .. index, score, id)
    end
end

-- Scans the records if there are more of them than index entries. Returns the cursor for the next
-- call.
local function restore_indexes()
    local dead, expiring = call('ZCARD', queue .. ':dead'), call('ZCARD', queue .. ':expiry')
    -- A dead job may be in both :dead and :expiry.
    local indexed = call('ZCARD', queue .. ':delayed') + call('ZCARD', queue .. ':blocked') +
        math.max(dead, expiring)
    if call('HLEN', queue .. ':jobs') <= indexed then
        return '0'
    end
    local cursor, page = call('GET', queue .. ':repair_cursor') or '0', nil
    for _ = 1, MAX_SCANS do
        cursor, page = unpack(call('HSCAN', queue .. ':jobs', cursor, 'COUNT', SCAN_SIZE))
        for i = 1, #page, 2 do
            restore_index_entry(page[i], decode_record(page[i + 1]))
        end
        if cursor == '0' then
            break
        end
    end
    return cursor
end

-- Passes each unique key that has lost its owner to the successor.
local function restore_unique_keys()
    local successors = call('HRANDFIELD', queue .. ':successor', SCAN_SIZE, 'WITHVALUES')
    for i = 1, #successors, 2 do
        local unique_key = successors[i]
        if call('HSETNX', queue .. ':unique', unique_key, '') == 1 then -- a placeholder owner
            release_unique_key(queue, unique_key, '')
        end
    end
end

allow_writes_at_maxmemory(queue)
for priority = 0, RDS_STREAMS - 1 do
    if call('EXISTS', queue .. ':p' .. priority) == 1 then
        ensure_stream(queue, priority)
        restore_leases(queue .. ':p' .. priority)
    end
end
local cursor = restore_indexes()
if cursor == '0' then
    call('DEL', queue .. ':repair_cursor')
else
    call('SET', queue .. ':repair_cursor', cursor, 'PX', 10 * MINUTE_MS)
end
restore_unique_keys()
