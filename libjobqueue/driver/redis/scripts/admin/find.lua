-- SPDX-License-Identifier: MIT
--
-- Reads one job by its id.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  queue name
--   ARGV[2]  job id
--   ARGV[3]  which parts of the job to return (RDS_FORM_*)
--   ARGV[4]  1 to look in other queues too, in case the job was moved just now
--
-- Returns a list with one job description (includes/job_info.lua), or an empty list.

--- @include "includes/base"
--- @include "includes/job_info"
--- @include "includes/locate"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/streams"

local NO_CURSOR = '' -- only lists of jobs need a paging cursor

local expected_queue = KEYS[1]
local expected_name = ARGV[1]
local id = ARGV[2]
local form = tonumber(ARGV[3])
local searches_other_queues = ARGV[4] == '1'
local now = current_time()

local function describe(queue, name, location)
    local source = {queue = queue, name = name, form = form, now = now}
    if location == IN_RECORDS then
        return {record_info(source, NO_CURSOR, id, read_record(queue, id))}
    end

    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local job, meta = read_entry(stream, entry_id)
    if not job then
        return {}
    end
    local consumer, deliveries = read_pending(stream, entry_id)
    return {entry_info(source, NO_CURSOR, priority, entry_id, consumer, deliveries, job, meta)}
end

local location = locate(expected_queue, id)
if location then
    return describe(expected_queue, expected_name, location)
end

-- On a Cluster, a script cannot read the routes or other queues.
if searches_other_queues and not IS_CLUSTER then
    for name in candidate_queues(id) do
        local queue = queue_key(name)
        location = locate(queue, id)
        if location then
            return describe(queue, name, location)
        end
    end
end
return {}
