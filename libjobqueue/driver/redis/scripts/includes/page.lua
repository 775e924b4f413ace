-- SPDX-License-Identifier: MIT
--
-- Collects one page of a job listing, for list.lua. A page is a table with these fields:
--
--   queue  the start of the queue's key names
--   name   the queue's name
--   now    the current time
--   form   which parts of each job to return (RDS_FORM_*)
--   limit  the page size
--   infos  the descriptions of the jobs so far (job_info.lua)

--- @include "includes/job_info"

local PAGE_SCAN_SIZE = 500 -- items per Redis command

-- Returns the cursor with which a client continues after a job. `position` is the job's place in
-- what is being read, such as a stream. Ready jobs are read from several places, which `rank` and
-- `section` identify (page_ready.lua). Both are 0 for other states.
local function make_cursor(rank, section, position)
    return rank .. '.' .. section .. '.' .. position
end

-- Returns how many more jobs fit.
local function page_room(page)
    return page.limit - #page.infos
end

-- Adds a job from a stream. `...` are the remaining arguments of entry_info().
local function add_entry_to_page(page, cursor, ...)
    page.infos[#page.infos + 1] = entry_info(page, cursor, ...)
end

-- Adds a job from the hash :jobs.
local function add_record_to_page(page, cursor, id, record)
    page.infos[#page.infos + 1] = record_info(page, cursor, id, record)
end
