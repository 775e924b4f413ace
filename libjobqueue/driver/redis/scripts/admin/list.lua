-- SPDX-License-Identifier: MIT
--
-- Lists a page of a queue's jobs in one state.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  queue name
--   ARGV[2]  a state other than JOBQ_DEAD (see list_dead.lua), or RDS_LIST_RETRYING for the jobs
--            that wait for another try after a failure
--   ARGV[3]  page size
--   ARGV[4]  which parts of each job to return (RDS_FORM_*)
--   ARGV[5]  cursor of the previous job (see below), or '' to start
--   ARGV[6]  for blocked jobs, the group ('': any)
--
-- Returns a list of job descriptions (includes/job_info.lua).

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/job"
--- @include "includes/job_info"
--- @include "includes/leases"
--- @include "includes/records"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

local state = tonumber(ARGV[2])
local blocked_group = ARGV[6]
-- The page also serves as the `source` of includes/job_info.lua.
local page = {
    queue = KEYS[1],
    name = ARGV[1],
    limit = tonumber(ARGV[3]),
    form = tonumber(ARGV[4]),
    now = current_time(),
    infos = {}, -- the reply
}

local cursor_rank, cursor_section, cursor_position = ARGV[5]:match('^(%d+)%.(%d+)%.(.*)$')

-- ---- the page -----------------------------------------------------------------------------------

local PAGE_SCAN_SIZE = 500 -- items per Redis command

-- `position` is the job's place in what is being read, such as a stream. `rank` and `section` are 0
-- except for ready jobs.
local function make_cursor(rank, section, position)
    return rank .. '.' .. section .. '.' .. position
end

local function page_room(page)
    return page.limit - #page.infos
end

-- `...` are the remaining arguments of entry_info().
local function add_entry_to_page(page, cursor, ...)
    page.infos[#page.infos + 1] = entry_info(page, cursor, ...)
end

local function add_record_to_page(page, cursor, id, record)
    page.infos[#page.infos + 1] = record_info(page, cursor, id, record)
end

-- ---- pending entries ----------------------------------------------------------------------------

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

-- ---- delayed and done jobs ----------------------------------------------------------------------

-- Until the page is full, calls visit(id, position) for the members of a sorted set whose score is
-- above `later_than` and at most `max_time`. A position has the form "time.id". The visits start
-- after the position `after`, unless that is nil.
local function visit_sorted_set(page, key, later_than, max_time, after, visit)
    local after_time, after_id = (after or ''):match('^(%d+)%.(.*)$')

    -- The members to visit have the indexes from `first` up to, but excluding, `stop`.
    local first = 0
    if later_than then
        first = call('ZCOUNT', key, '-inf', later_than)
    end
    if after_time then -- id .. '\0' sorts just after the id, so the cursor's own job is skipped too
        first = math.max(first, count_before(key, after_time, after_id .. '\0'))
    end
    local stop = call('ZCOUNT', key, '-inf', max_time)

    while page_room(page) > 0 and first < stop do
        local last = math.min(first + PAGE_SCAN_SIZE, stop) - 1
        local ids_and_times = call('ZRANGE', key, first, last, 'WITHSCORES')
        for i = 1, #ids_and_times, 2 do
            local id = ids_and_times[i]
            local time = ids_and_times[i + 1]
            if page_room(page) > 0 then
                visit(id, time .. '.' .. id)
            end
        end
        first = first + PAGE_SCAN_SIZE
    end
end

-- Lists the delayed or done jobs. `options` may have:
--
--   later_than, max_time, after   as in visit_sorted_set()
--   priority                      lists only the jobs of this priority
--   rank, section                 are copied into each job's cursor
local function list_records(page, record_state, options)
    local key = page.queue .. INDEX_OF_STATE[record_state]
    local max_time = options.max_time or '+inf'
    local function visit(id, position)
        local record = read_record(page.queue, id)
        if not record or record.is_corrupt or record.state ~= record_state then
            return
        end
        if options.priority and record.priority ~= options.priority then
            return
        end
        local cursor = make_cursor(options.rank or 0, options.section or 0, position)
        add_record_to_page(page, cursor, id, record)
    end
    visit_sorted_set(page, key, options.later_than, max_time, options.after, visit)
end

-- ---- ready jobs ---------------------------------------------------------------------------------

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

-- ---- reserved jobs ------------------------------------------------------------------------------

-- The streams are merged in the order of their entry ids, that is, in push order. Two streams can
-- contain the same entry id, so the job id breaks ties:
--
--   stream  entry id  job id  position in the cursor
--   :p5     1700-0    a       "1700-0.a"
--   :p0     1700-0    b       "1700-0.b"
--   :p5     1701-0    c       "1701-0.c"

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

-- ---- retrying and blocked jobs ------------------------------------------------------------------

-- Adds a job from the sorted set :retrying to the page. The job is at one of three stages:
--
--   in its backoff  a record, without a location in the hash :ids                       listed
--   ready again     a stream entry; the location "3:1700-0" means entry 1700-0 of :p3   listed
--   running again   the same, but the entry is pending for a live worker (`consumer`)   skipped
local function add_retrying_job(id, position)
    local cursor = make_cursor(0, 0, position)
    local location = call('HGET', page.queue .. ':ids', id)
    if not location then
        local record = read_record(page.queue, id)
        if record then
            add_record_to_page(page, cursor, id, record)
        end
        return
    end
    local stream_no, entry_id = split_location(location)
    local stream = page.queue .. ':p' .. stream_no
    local consumer, deliveries = read_pending(stream, entry_id)
    if not is_live_worker(page, consumer) then
        local job, encoded_meta = read_entry(stream, entry_id)
        if job then
            add_entry_to_page(page, cursor, stream_no, entry_id, consumer,
                deliveries, job, encoded_meta)
        end
    end
end

local function to_hex(bytes)
    return string.format(string.rep('%02x', #bytes), bytes:byte(1, -1))
end

local function from_hex(text)
    return (text:gsub('%x%x', function(digits) return string.char(tonumber(digits, 16)) end))
end

-- Lists the blocked jobs of one group, or of all. The members of the sorted set :blocked are binary
-- strings that start with the group. A cursor's position is the last member listed, in hexadecimal.
local function list_blocked(group)
    local from = '-'
    local to = '+'
    if group ~= '' then
        -- The range also covers the group's lanes, "group<separator><suffix>".
        from = '[' .. group
        to = '(' .. group .. string.char(JOBQ_LANE_SEPARATOR + 1)
    end
    local after = cursor_position and from_hex(cursor_position)
    if after and sorts_after(after, group) then -- ignore a cursor from before the range
        from = '(' .. after
    end
    visit_blocked(page.queue, from, to, page.limit, function(record, id, member)
        local position = to_hex(member)
        add_record_to_page(page, make_cursor(0, 0, position), id, record)
    end)
end

-- ---- choosing by state --------------------------------------------------------------------------

if state == RDS_LIST_RETRYING then
    -- The score is the time until which a job counts as retrying.
    visit_sorted_set(page, page.queue .. ':retrying', page.now, '+inf', cursor_position,
        add_retrying_job)
elseif state == JOBQ_READY then
    list_ready(page, cursor_rank, cursor_section, cursor_position)
elseif state == JOBQ_DELAYED then
    list_records(page, JOBQ_DELAYED, {later_than = page.now, after = cursor_position})
elseif state == JOBQ_RESERVED then
    list_reserved(page, cursor_position)
elseif state == JOBQ_BLOCKED then
    list_blocked(blocked_group)
else -- JOBQ_DONE
    list_records(page, JOBQ_DONE, {after = cursor_position})
end
return page.infos
