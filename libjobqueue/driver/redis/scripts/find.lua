-- SPDX-License-Identifier: MIT
--
-- Reads one job by its id. Depending on its state, a job is stored in one of two forms:
--
-- - A ready or reserved job is an "entry" of the Redis stream for its priority.
-- - A delayed, blocked, done or dead job is a "record" in the queue's hash :jobs.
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

-- Tells record_info() and entry_info(), which build the description, where and what to read.
local source = {queue = queue, name = ARGV[1], form = tonumber(ARGV[3]), now = current_time()}

-- Step 1: find the job. Its location is IN_RECORDS, "priority:entry id", or nil if it is missing.
local location = locate(queue, id)
if not location and ARGV[4] == '1' and not IS_CLUSTER then
    -- A store-wide index names the queues that may have this id. On a Cluster, a script cannot read
    -- that index or other queues, because they are in other hash slots.
    for name in candidate_queues(id) do
        queue = queue_key(name)
        source.queue, source.name, location = queue, name, locate(queue, id)
        if location then
            break
        end
    end
end

-- Step 2: describe it. The argument '' is a paging cursor, which only lists of jobs need.
if location == IN_RECORDS then
    return {record_info(source, '', id, read_record(queue, id))}
elseif location then
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local job, encoded_meta = read_entry(stream, entry_id)
    if job then
        -- The consumer group knows who holds the entry, if anyone, and how often it was delivered.
        local consumer, deliveries = read_pending(stream, entry_id)
        return {entry_info(source, '', priority, entry_id, consumer, deliveries, job, encoded_meta)}
    end
end
return {}
