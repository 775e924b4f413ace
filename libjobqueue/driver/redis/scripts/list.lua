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
--- @include "includes/page"
--- @include "includes/page_pending"
--- @include "includes/page_ready"
--- @include "includes/page_records"
--- @include "includes/page_reserved"
--- @include "includes/records"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

local state = tonumber(ARGV[2])
local blocked_group = ARGV[6]
local page = {
    queue = KEYS[1],
    name = ARGV[1],
    limit = tonumber(ARGV[3]),
    form = tonumber(ARGV[4]),
    now = current_time(),
    infos = {}, -- the reply
}

local cursor_rank, cursor_section, cursor_position = ARGV[5]:match('^(%d+)%.(%d+)%.(.*)$')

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
