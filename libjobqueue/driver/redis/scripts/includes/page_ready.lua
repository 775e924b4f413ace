-- SPDX-License-Identifier: MIT
--
-- Lists ready jobs, and adds them to a `page` (page.lua). They are entries of Redis streams.
-- Streams 0 to 9 hold the jobs of those priorities, and streams 10 to 19 the jobs of the same
-- priorities that have waited for a limit.
--
-- Ready jobs are listed in the order in which workers take them, which the cursor follows:
--
--   rank      the stream's place in that order; 0 is the stream that is served first
--   section   within a stream: jobs that were delivered before and returned, then jobs that were
--             never delivered, then delayed jobs of that priority that are due
--   position  the job's place in the section, such as its entry id
--
-- The streams are served in the order 19, 9, 18, 8 and so on. The cursor "3.1.1700-0" therefore
-- continues in stream 8, among the jobs that were never delivered, after the entry 1700-0.
--
-- A parameter named `after` is the position after which to continue, or nil to start at the
-- beginning.

--- @include "includes/page"
--- @include "includes/page_pending"
--- @include "includes/page_records"
--- @include "includes/streams"

local SECTION_RETURNED = 0
local SECTION_NEW = 1
local SECTION_DUE = 2

-- Lists jobs that a worker has returned to the queue, or whose lease has expired.
local function list_returned(page, rank, stream_no, after)
    local from = after and '(' .. after or '-'
    local next_entry = pending_entries(page, stream_no, from, JOBQ_READY)
    while page_room(page) > 0 do
        local entry = next_entry()
        if not entry then
            return
        end
        add_pending_to_page(page, make_cursor(rank, SECTION_RETURNED, entry.entry_id), entry)
    end
end

-- Lists the jobs of a stream that no worker has read yet. The list continues after the cursor or
-- after the last delivered entry, whichever is later.
local function list_new(page, rank, stream_no, after)
    local stream = page.queue .. ':p' .. stream_no
    local last_delivered = last_delivered_id(stream)
    if last_delivered and (not after or entry_precedes(after, last_delivered)) then
        after = last_delivered
    end
    -- `after` is still nil only if the stream has no consumer group.
    if not after or page_room(page) <= 0 then
        return
    end
    for _, entry in ipairs(entries_after(stream, after, page_room(page))) do
        local entry_id, fields = unpack(entry)
        local job, meta = decode_entry(fields)
        local consumer = nil
        local deliveries = 0
        local cursor = make_cursor(rank, SECTION_NEW, entry_id)
        add_entry_to_page(page, cursor, stream_no, entry_id, consumer, deliveries, job, meta)
    end
end

-- A delayed job counts as ready once it is due, even before maintenance moves it to a stream. This
-- lists such jobs after the stream of their priority. Streams 10 to 19 have no such section.
local function list_due(page, rank, stream_no, after)
    if stream_no < RDS_PRIORITIES then
        list_records(page, JOBQ_DELAYED, {
            max_time = page.now,
            after = after,
            priority = stream_no,
            rank = rank,
            section = SECTION_DUE,
        })
    end
end

-- Continues within the cursor's section, and then lists each later section from its beginning.
local function list_ready(page, cursor_rank, cursor_section, cursor_position)
    local list_section = {
        [SECTION_RETURNED] = list_returned,
        [SECTION_NEW] = list_new,
        [SECTION_DUE] = list_due,
    }
    local first_rank = tonumber(cursor_rank or 0)
    local first_section = tonumber(cursor_section or 0)

    -- priorities() returns the stream numbers in serving order, the highest precedence() first.
    for _, stream_no in ipairs(priorities(page.queue)) do
        local rank = RDS_STREAMS - 1 - precedence(stream_no)
        for section = SECTION_RETURNED, SECTION_DUE do
            if rank == first_rank and section == first_section then
                list_section[section](page, rank, stream_no, cursor_position)
            elseif rank > first_rank or (rank == first_rank and section > first_section) then
                list_section[section](page, rank, stream_no, nil)
            end
        end
    end
end
