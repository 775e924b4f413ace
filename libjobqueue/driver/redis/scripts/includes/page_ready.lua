-- SPDX-License-Identifier: MIT
--
-- Ready jobs are listed in the order in which workers take them. A stream's `rank` is its place in
-- this order:
--
--   stream_no   19   9   18   8   ...   10    0
--   rank         0   1    2   3   ...   18   19
--
-- Each stream is listed in three sections, with one function each: returned jobs, new jobs, and
-- delayed jobs that are due. Their parameter `after` is the last position listed, or nil for none.
--
-- A cursor is "rank.section.position". For example, "3.1.1700-0" continues with the new jobs of
-- stream 8, after the entry 1700-0.

--- @include "includes/page"
--- @include "includes/page_pending"
--- @include "includes/page_records"
--- @include "includes/streams"

local SECTION_RETURNED = 0
local SECTION_NEW = 1
local SECTION_DUE = 2

-- Lists returned jobs, and those whose lease has expired.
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
