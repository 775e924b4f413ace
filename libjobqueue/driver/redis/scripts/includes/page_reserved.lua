-- SPDX-License-Identifier: MIT
--
-- The streams are merged in the order of their entry ids, that is, in push order. Two streams can
-- contain the same entry id, so the job id breaks ties:
--
--   stream  entry id  job id  position in the cursor
--   :p5     1700-0    a       "1700-0.a"
--   :p0     1700-0    b       "1700-0.b"
--   :p5     1701-0    c       "1701-0.c"

--- @include "includes/page"
--- @include "includes/page_pending"
--- @include "includes/streams"

local function is_listed_before(a, b)
    if a.entry_id == b.entry_id then
        return a.id < b.id
    end
    return entry_precedes(a.entry_id, b.entry_id)
end

-- Returns a reader for a stream's reserved jobs after the cursor. `head` is its first unlisted job,
-- or nil at the end, and next_entry() returns the one after that.
local function open_reserved_reader(page, stream_no, cursor_position)
    local cursor_entry_id, cursor_job_id = (cursor_position or ''):match('^(%d+%-%d+)%.(.*)$')
    local next_entry = pending_entries(page, stream_no, cursor_entry_id or '-', JOBQ_RESERVED)
    local head = next_entry()
    -- The range includes the cursor's entry id. After "1700-0.a", skip job a, but not job b.
    if head and head.entry_id == cursor_entry_id and head.id <= cursor_job_id then
        head = next_entry()
    end
    return {head = head, next_entry = next_entry}
end

-- Returns the reader whose head comes next, or nil if all are at their end.
local function earliest_reader(readers)
    local earliest
    for _, reader in ipairs(readers) do
        if reader.head and (not earliest or is_listed_before(reader.head, earliest.head)) then
            earliest = reader
        end
    end
    return earliest
end

local function list_reserved(page, cursor_position)
    local readers = {}
    for i, stream_no in ipairs(priorities(page.queue)) do
        readers[i] = open_reserved_reader(page, stream_no, cursor_position)
    end

    while page_room(page) > 0 do
        local reader = earliest_reader(readers)
        if not reader then
            return
        end
        local position = reader.head.entry_id .. '.' .. reader.head.id
        local cursor = make_cursor(0, 0, position)
        add_pending_to_page(page, cursor, reader.head)
        reader.head = reader.next_entry()
    end
end
