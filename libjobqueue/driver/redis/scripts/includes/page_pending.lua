-- SPDX-License-Identifier: MIT
--
-- Lists jobs that were delivered to a worker, and adds them to a `page` (page.lua). They are
-- pending entries of the queue's Redis streams :p0, :p1 and so on. Such a job is reserved as long
-- as its worker keeps its lease valid with heartbeats.

--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/page"
--- @include "includes/streams"

local ONLY_RESERVED, NOT_RESERVED = true, false

-- Whether a stream consumer is a worker that is still alive. `consumer` may be nil.
local function is_live_worker(page, consumer)
    local worker = worker_of(consumer)
    return worker ~= nil and lease_expiry(page.queue, worker) > page.now
end

-- Returns an iterator over a stream's pending entries, which were delivered but not acknowledged.
-- With ONLY_RESERVED it yields the entries whose worker has a valid lease, and with NOT_RESERVED
-- the others. `from` is the start of the range, as XPENDING expects it.
local function pending_entries(page, stream_no, from, reserved)
    local stream, rows, index = page.queue .. ':p' .. stream_no, {}, 0
    return function()
        while true do
            if index == #rows then
                rows, index = try_call('XPENDING', stream, GROUP, from, '+', PAGE_SCAN_SIZE), 0
                if #rows == 0 then
                    return nil
                end
                from = '(' .. rows[#rows][1]
            end
            index = index + 1
            local entry_id, consumer, _, deliveries = unpack(rows[index])
            if is_live_worker(page, consumer) == reserved then
                local job, encoded_meta = read_entry(stream, entry_id)
                if job then
                    return {
                        stream_no = stream_no, entry_id = entry_id, consumer = consumer,
                        deliveries = deliveries, job = job, meta = encoded_meta,
                        id = id_and_key(job, stream_no, entry_id),
                    }
                end
            end
        end
    end
end

local function add_pending_to_page(page, cursor, entry)
    add_entry_to_page(page, cursor, entry.stream_no, entry.entry_id,
        entry.consumer, entry.deliveries, entry.job, entry.meta)
end

-- Merges the reserved jobs of all priorities in push order. A position is "entry id.job id",
-- because different streams can contain the same entry id.
local function list_reserved(page, cursor_position)
    local after_entry_id, after_id = (cursor_position or ''):match('^(%d+%-%d+)%.(.*)$')
    local streams = {}

    -- Sets stream.head to the stream's next job, or to nil at its end. Each stream is read from the
    -- cursor's entry id inclusive. A job with exactly that entry id was on the previous page, and
    -- is skipped, unless its job id sorts after the cursor's.
    local function advance(stream)
        repeat
            stream.head = stream.next_entry()
        until not stream.head or stream.head.entry_id ~= after_entry_id or stream.head.id > after_id
    end

    local function is_earlier(a, b)
        return entry_precedes(a.entry_id, b.entry_id) or (a.entry_id == b.entry_id and a.id < b.id)
    end

    for i, stream_no in ipairs(priorities(page.queue)) do
        local next_entry = pending_entries(page, stream_no, after_entry_id or '-', ONLY_RESERVED)
        streams[i] = {next_entry = next_entry}
        advance(streams[i])
    end
    while page_room(page) > 0 do
        local earliest
        for _, stream in ipairs(streams) do
            if stream.head and (not earliest or is_earlier(stream.head, earliest.head)) then
                earliest = stream
            end
        end
        if not earliest then
            return
        end
        local entry = earliest.head
        add_pending_to_page(page, make_cursor(0, 0, entry.entry_id .. '.' .. entry.id), entry)
        advance(earliest)
    end
end
