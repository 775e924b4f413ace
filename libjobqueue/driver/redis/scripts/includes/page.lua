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
