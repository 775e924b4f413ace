-- SPDX-License-Identifier: MIT
--
-- Reads jobs that were delivered to a worker, for a `page` of a listing (page.lua). They are
-- pending entries of the queue's Redis streams :p0, :p1 and so on. Such a job is reserved as long
-- as its worker keeps its lease valid with heartbeats.

--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/page"
--- @include "includes/streams"

-- `consumer` may be nil.
local function is_live_worker(page, consumer)
    local worker = worker_of(consumer)
    return worker ~= nil and lease_expiry(page.queue, worker) > page.now
end

-- Returns an iterator over the rows of XPENDING, which it reads in chunks. `from` is the start of
-- the range, as XPENDING expects it.
local function iterate_pending_rows(stream, from)
    local rows = {}
    local index = 0
    return function()
        if index == #rows then
            rows = try_call('XPENDING', stream, GROUP, from, '+', PAGE_SCAN_SIZE)
            index = 0
            if #rows == 0 then
                return nil
            end
            local last_entry_id = rows[#rows][1]
            from = '(' .. last_entry_id
        end
        index = index + 1
        return rows[index]
    end
end

-- Returns an iterator over a stream's pending entries in one state: JOBQ_RESERVED for those whose
-- worker has a valid lease, or JOBQ_READY for the others.
local function pending_entries(page, stream_no, from, wanted_state)
    local stream = page.queue .. ':p' .. stream_no
    local next_row = iterate_pending_rows(stream, from)
    return function()
        for row in next_row do
            local entry_id, consumer, _, deliveries = unpack(row)
            local state = is_live_worker(page, consumer) and JOBQ_RESERVED or JOBQ_READY
            if state == wanted_state then
                local job, encoded_meta = read_entry(stream, entry_id)
                if job then
                    return {
                        stream_no = stream_no,
                        entry_id = entry_id,
                        consumer = consumer,
                        deliveries = deliveries,
                        job = job,
                        meta = encoded_meta,
                        id = id_and_key(job, stream_no, entry_id),
                    }
                end
            end
        end
        return nil
    end
end

local function add_pending_to_page(page, cursor, entry)
    add_entry_to_page(page, cursor, entry.stream_no, entry.entry_id,
        entry.consumer, entry.deliveries, entry.job, entry.meta)
end
