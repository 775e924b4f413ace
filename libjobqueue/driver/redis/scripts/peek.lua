-- SPDX-License-Identifier: MIT
--
-- Reads waiting jobs without changing them, so that the coordinator (the code in each worker that
-- applies limits, fires schedules and advances flows) can decide which may run next. It reads
-- either the first jobs of lanes (lists of blocked jobs that wait for the same limits), or the
-- admitted jobs: those that the coordinator has made ready, and that no worker holds.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    the priority below which ready jobs are read
--   ARGV[2]    1 if blocked jobs are returned with their bodies, otherwise 0
--   ARGV[3..]  for each range: its lane ('': ready jobs), and the maximum number of jobs
--
-- Returns a list for each range. It has four values for each job: the encoded job, its metadata,
-- its priority, and 1 if it goes ahead of the rest of its lane.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/records"
--- @include "includes/streams"

local queue, below_priority, with_bodies = KEYS[1], tonumber(ARGV[1]), ARGV[2] == '1'

local function peek_blocked(lane, count)
    local values, from, to = {}, group_bounds(lane)
    visit_blocked(queue, from, to, count, function(record)
        append_all(values, {
            with_bodies and record.job or without_body(record.job), record.meta, record.priority,
            record.time == GOES_FIRST and 1 or 0,
        })
    end)
    return values
end

local function peek_admitted(count)
    local values, streams = {}, priorities(queue)

    local function add(priority, job, encoded_meta)
        if job and group_of(job) then
            append_all(values, {without_body(job), encoded_meta, priority, 0})
            count = count - 1
        end
    end

    local function add_stream(priority)
        local stream = queue .. ':p' .. priority
        for _, pending in ipairs(pending_of(stream, REQUEUED, count)) do
            local job, encoded_meta = read_entry(stream, pending[1])
            local location = priority .. ':' .. pending[1]
            add(priority, job, job and current_meta(queue, location, encoded_meta))
        end
        if count > 0 then
            local last_delivered = last_delivered_id(stream) or '0-0'
            for _, entry in ipairs(entries_after(stream, last_delivered, count)) do
                add(priority, decode_entry(entry[2]))
            end
        end
    end

    for i = #streams, 1, -1 do -- lowest priority first
        local priority = streams[i] - RDS_PRIORITIES -- negative unless the jobs are admitted
        if count > 0 and priority >= 0 and priority < below_priority then
            add_stream(streams[i])
        end
    end
    return values
end

local ranges = {}
for arg = 3, #ARGV, 2 do
    local lane, count = ARGV[arg], tonumber(ARGV[arg + 1])
    ranges[#ranges + 1] = lane == '' and peek_admitted(count) or peek_blocked(lane, count)
end
return ranges
