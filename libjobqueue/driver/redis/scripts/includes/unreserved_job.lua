-- SPDX-License-Identifier: MIT
--
-- Reads a job that no worker has reserved, so that update_jobs.lua can retry, run or delete it. The
-- job is in one of two places:
--
-- - A delayed, blocked, done or dead job is a "record" in the hash :jobs.
-- - A ready job is an entry of the Redis stream for its priority. The hash :ids has its "location",
--   which is "priority:entry id". If the entry is pending for a worker, the job is reserved.

--- @include "includes/base"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/streams"

-- Saves one XPENDING per job in a stream that has no pending entries.
local has_pending_entries = memoize(function(stream) return #pending_counts(stream) > 0 end)

local function read_unreserved_entry(queue, location)
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local job, encoded_meta = read_entry(stream, entry_id)
    if not job then
        return nil
    end
    local is_reserved = has_pending_entries(stream) and worker_of(read_pending(stream, entry_id))
    if is_reserved then
        return nil
    end
    return {state = JOBQ_READY, location = location, job = job, meta = encoded_meta}
end

-- The last two arguments are the job's values in :jobs and :ids, or false. Returns nil if the job
-- is reserved or missing, and otherwise a table with at least `state`, `job`, the encoded `meta`,
-- and for an entry its `location`.
local function read_unreserved_job(queue, id, encoded_record, location)
    if encoded_record then
        local record = decode_record(encoded_record)
        -- A corrupt record has no readable state, so check whether it is listed as dead.
        if record.is_corrupt and read_dead_record(queue, id) then
            record.state = JOBQ_DEAD
        end
        return record
    end

    location = location or locate(queue, id) -- :ids lacks the entries that other programs wrote
    return location and read_unreserved_entry(queue, location)
end

-- Returns the fence of a job from read_unreserved_job().
local function total_deliveries(queue, found)
    if not found.location then
        return decode_meta(found.meta).fence
    end
    local priority, entry_id = split_location(found.location)
    local _, delivery_count = read_pending(queue .. ':p' .. priority, entry_id)
    return decode_meta(found.meta, entry_id, delivery_count).fence
end
