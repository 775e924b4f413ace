-- SPDX-License-Identifier: MIT
--
-- Lists a page of a queue's jobs in one state. The end of this file chooses a function for the
-- state, which appends to `infos` until the page is full.
--
-- Ready and reserved jobs are entries of Redis streams. Streams 0 to 9 hold the jobs of those
-- priorities, and streams 10 to 19 the jobs of the same priorities that have waited for a limit.
-- Delayed, blocked (waiting for a limit) and done jobs are records in the hash :jobs, indexed by a
-- sorted set per state.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  queue name
--   ARGV[2]  a state other than JOBQ_DEAD (see list_dead.lua), or RDS_LIST_RETRYING for the jobs
--            that wait for another try after a failure
--   ARGV[3]  page size
--   ARGV[4]  which parts of each job to return (RDS_FORM_* in ../constants.h)
--   ARGV[5]  cursor of the previous job, "rank.section.position" (see below), or '' to start
--   ARGV[6]  for blocked jobs, the group (such as a customer) whose limit they wait for ('': any)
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

-- Ready jobs are listed in the order in which workers take them, which the cursor follows:
--
--   rank      the stream's place in that order; 0 is the stream that is served first
--   section   within a stream: jobs that were delivered before and returned, then jobs that were
--             never delivered, then delayed jobs of that priority that are due
--   position  the job's place in the section, such as its entry id
--
-- Other states use only the position, with rank and section 0. A parameter named `after` is the
-- position after which to continue, or nil to start at the beginning.
local SECTION_RETURNED, SECTION_NEW, SECTION_DUE = 0, 1, 2

local SCAN_SIZE = 500 -- items per Redis command
local RESERVED, NOT_RESERVED = true, false

local queue, state, limit, now = KEYS[1], tonumber(ARGV[2]), tonumber(ARGV[3]), current_time()
-- What entry_info() and record_info() need to describe any job of this page.
local source = {queue = queue, name = ARGV[1], form = tonumber(ARGV[4]), now = now}
local cursor_rank, cursor_section, cursor_position = ARGV[5]:match('^(%d+)%.(%d+)%.(.*)$')
local infos = {}

local function make_cursor(rank, section, position)
    return rank .. '.' .. section .. '.' .. position
end

-- ---- jobs in streams ----------------------------------------------------------------------------

-- Whether a stream consumer is a worker that is still alive. `consumer` may be nil.
local function has_valid_lease(consumer)
    local worker = worker_of(consumer)
    return worker ~= nil and lease_expiry(queue, worker) > now
end

-- Returns an iterator over a stream's pending entries, which were delivered but not acknowledged.
-- With RESERVED it yields the entries whose worker has a valid lease, and with NOT_RESERVED the
-- others. `from` is the start of the range, as XPENDING expects it.
local function pending_entries(stream_no, from, reserved)
    local stream, page, index = queue .. ':p' .. stream_no, {}, 0
    return function()
        while true do
            if index == #page then
                page, index = try_call('XPENDING', stream, GROUP, from, '+', SCAN_SIZE), 0
                if #page == 0 then
                    return nil
                end
                from = '(' .. page[#page][1]
            end
            index = index + 1
            local entry_id, consumer, _, deliveries = unpack(page[index])
            if has_valid_lease(consumer) == reserved then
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

local function add_pending(cursor, entry)
    infos[#infos + 1] = entry_info(source, cursor, entry.stream_no, entry.entry_id,
        entry.consumer, entry.deliveries, entry.job, entry.meta)
end

-- Lists jobs that a worker has returned to the queue, or whose lease has expired.
local function list_returned(rank, stream_no, after)
    local next_entry = pending_entries(stream_no, after and '(' .. after or '-', NOT_RESERVED)
    while #infos < limit do
        local entry = next_entry()
        if not entry then
            return
        end
        add_pending(make_cursor(rank, SECTION_RETURNED, entry.entry_id), entry)
    end
end

-- Lists the jobs of a stream that no worker has read yet. The list continues after the cursor or
-- after the last delivered entry, whichever is later.
local function list_new(rank, stream_no, after)
    local stream = queue .. ':p' .. stream_no
    local last_delivered = last_delivered_id(stream)
    if last_delivered and (not after or entry_precedes(after, last_delivered)) then
        after = last_delivered
    end
    -- `after` is still nil only if the stream has no consumer group.
    if not after or #infos >= limit then
        return
    end
    for _, entry in ipairs(entries_after(stream, after, limit - #infos)) do
        local cursor = make_cursor(rank, SECTION_NEW, entry[1])
        -- The entry is {entry id, fields}. It has no consumer (nil) and 0 deliveries.
        infos[#infos + 1] =
            entry_info(source, cursor, stream_no, entry[1], nil, 0, decode_entry(entry[2]))
    end
end

-- ---- jobs in sorted sets ------------------------------------------------------------------------

-- Until the page is full, calls visit(id, position) for the members of a sorted set whose score is
-- above `later_than` and at most `max_time`. A position, such as `after`, has the form "time.id".
local function visit_sorted_set(key, later_than, max_time, after, visit)
    local after_time, after_id = (after or ''):match('^(%d+)%.(.*)$')
    local first = later_than and call('ZCOUNT', key, '-inf', later_than) or 0
    if after_time then -- id .. '\0' sorts just after the id, so the cursor's own job is skipped too
        first = math.max(first, count_before(key, after_time, after_id .. '\0'))
    end

    local total = call('ZCOUNT', key, '-inf', max_time)
    while #infos < limit and first < total do
        local last = math.min(first + SCAN_SIZE, total) - 1
        local page = call('ZRANGE', key, first, last, 'WITHSCORES')
        for i = 1, #page, 2 do
            if #infos < limit then
                visit(page[i], page[i + 1] .. '.' .. page[i])
            end
        end
        first = first + SCAN_SIZE
    end
end

-- Lists the delayed or done jobs. `options` may have:
--
--   later_than, max_time, after   as in visit_sorted_set()
--   priority                      lists only the jobs of this priority
--   rank, section                 are copied into each job's cursor
local function list_records(record_state, options)
    local key = queue .. INDEX_OF_STATE[record_state]
    local max_time = options.max_time or '+inf'
    visit_sorted_set(key, options.later_than, max_time, options.after, function(id, position)
        local record = read_record(queue, id)
        if record and not record.is_corrupt and record.state == record_state and
            (not options.priority or record.priority == options.priority) then
            local cursor = make_cursor(options.rank or 0, options.section or 0, position)
            infos[#infos + 1] = record_info(source, cursor, id, record)
        end
    end)
end

-- Adds a job from the sorted set :retrying to the page, unless its retry is already running. During
-- its backoff the job is a record. It then moves to a stream, and the hash :ids has its location,
-- "stream number:entry id".
local function add_retrying_job(id, position)
    local cursor, location = make_cursor(0, 0, position), call('HGET', queue .. ':ids', id)
    if not location then
        local record = read_record(queue, id)
        if record then
            infos[#infos + 1] = record_info(source, cursor, id, record)
        end
        return
    end
    local stream_no, entry_id = split_location(location)
    local stream = queue .. ':p' .. stream_no
    local consumer, deliveries = read_pending(stream, entry_id)
    if not has_valid_lease(consumer) then
        local job, encoded_meta = read_entry(stream, entry_id)
        if job then
            infos[#infos + 1] = entry_info(source, cursor, stream_no, entry_id, consumer,
                deliveries, job, encoded_meta)
        end
    end
end

-- A delayed job counts as ready once it is due, even before maintenance moves it to a stream. This
-- lists such jobs after the stream of their priority. Streams 10 to 19 have no such section.
local function list_due(rank, stream_no, after)
    if stream_no < RDS_PRIORITIES then
        list_records(JOBQ_DELAYED, {
            max_time = now, after = after, priority = stream_no,
            rank = rank, section = SECTION_DUE,
        })
    end
end

-- ---- ready, reserved and blocked jobs -----------------------------------------------------------

-- Continues within the cursor's section, and then lists each later section from its beginning.
local function list_ready()
    local list_section = {
        [SECTION_RETURNED] = list_returned, [SECTION_NEW] = list_new, [SECTION_DUE] = list_due,
    }
    local first_rank, first_section = tonumber(cursor_rank or 0), tonumber(cursor_section or 0)
    -- priorities() returns the stream numbers in serving order, the highest precedence() first.
    for _, stream_no in ipairs(priorities(queue)) do
        local rank = RDS_STREAMS - 1 - precedence(stream_no)
        for section = SECTION_RETURNED, SECTION_DUE do
            if rank == first_rank and section == first_section then
                list_section[section](rank, stream_no, cursor_position)
            elseif rank > first_rank or (rank == first_rank and section > first_section) then
                list_section[section](rank, stream_no, nil)
            end
        end
    end
end

-- Merges the reserved jobs of all priorities in push order. A position is "entry id.job id",
-- because different streams can contain the same entry id.
local function list_reserved()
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

    for i, stream_no in ipairs(priorities(queue)) do
        streams[i] = {next_entry = pending_entries(stream_no, after_entry_id or '-', RESERVED)}
        advance(streams[i])
    end
    while #infos < limit do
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
        add_pending(make_cursor(0, 0, entry.entry_id .. '.' .. entry.id), entry)
        advance(earliest)
    end
end

-- Lists the blocked jobs of one group, or of all. A position is a member of :blocked, in
-- hexadecimal digits so that cursors are printable.
local function list_blocked(group)
    local from, to = '-', '+'
    if group ~= '' then
        -- A limit on some jobs of the group "acme" files them under "acme<separator><suffix>". The
        -- range covers these names as well as "acme" itself.
        from, to = '[' .. group, '(' .. group .. string.char(JOBQ_LANE_SEPARATOR + 1)
    end
    local after = cursor_position and cursor_position:gsub('%x%x', function(digits)
        return string.char(tonumber(digits, 16))
    end)
    if after and sorts_after(after, group) then
        from = '(' .. after
    end
    visit_blocked(queue, from, to, limit, function(record, id, member)
        local position = string.format(string.rep('%02x', #member), member:byte(1, -1))
        infos[#infos + 1] = record_info(source, make_cursor(0, 0, position), id, record)
    end)
end

-- ---- main ---------------------------------------------------------------------------------------

if state == RDS_LIST_RETRYING then
    -- The score is the time until which a job counts as retrying.
    visit_sorted_set(queue .. ':retrying', now, '+inf', cursor_position, add_retrying_job)
elseif state == JOBQ_READY then
    list_ready()
elseif state == JOBQ_DELAYED then
    list_records(JOBQ_DELAYED, {later_than = now, after = cursor_position})
elseif state == JOBQ_RESERVED then
    list_reserved()
elseif state == JOBQ_BLOCKED then
    list_blocked(ARGV[6])
else
    list_records(JOBQ_DONE, {after = cursor_position})
end
return infos
