-- SPDX-License-Identifier: MIT
--
-- Reads one job.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  queue name
--   ARGV[2]  job id
--   ARGV[3]  which parts of the job to return (RDS_FORM_* in ../constants.h)
--   ARGV[4]  1 to look in other queues too, in case the job was moved just now
--
-- Returns a list with one job description (includes/job_info.lua), or an empty list.

--- @include "includes/base"
--- @include "includes/job_info"
--- @include "includes/locate"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/streams"

local queue, id = KEYS[1], ARGV[2]

-- The context that record_info() and entry_info() need. Their second argument, a paging cursor, is
-- empty here.
local source = {queue = queue, name = ARGV[1], form = tonumber(ARGV[3]), now = current_time()}

local location = locate(queue, id)
if not location and ARGV[4] == '1' and not IS_CLUSTER then
    for name in candidate_queues(id) do
        queue = queue_key(name)
        source.queue, source.name, location = queue, name, locate(queue, id)
        if location then
            break
        end
    end
end

-- A record is a delayed, blocked, done or dead job in the hash :jobs; ready and reserved jobs are
-- stream entries.
if location == IN_RECORDS then
    return {record_info(source, '', id, read_record(queue, id))}
elseif location then
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local job, encoded_meta = read_entry(stream, entry_id)
    if job then
        local consumer, count = read_pending(stream, entry_id)
        return {entry_info(source, '', priority, entry_id, consumer, count, job, encoded_meta)}
    end
end
return {}
