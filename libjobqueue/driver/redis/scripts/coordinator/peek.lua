-- SPDX-License-Identifier: MIT
--
-- Reads the first jobs of lanes, or admitted jobs that are still ready, without changing them.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    admitted jobs are read only if their priority is below this
--   ARGV[2]    1 if blocked jobs are returned with their bodies, otherwise 0
--   ARGV[3..]  pairs of a lane (or '' for the admitted jobs) and the maximum number of jobs to read
--
-- Returns a flat list for each pair, with four values for each job:
--   1. the encoded job
--   2. its metadata
--   3. its priority, or for an admitted job the number of its stream
--   4. 1 if it was put at the front of its lane, otherwise 0

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delivery"
--- @include "includes/job"
--- @include "includes/records"
--- @include "includes/streams"

local queue = KEYS[1]
local below_priority = tonumber(ARGV[1])
local with_bodies = ARGV[2] == '1'

local function peek_blocked(lane, count)
    local values = {}
    local from, to = group_bounds(lane)
    visit_blocked(queue, from, to, count, function(record)
        local job = with_bodies and record.job or without_body(record.job)
        local goes_first = record.time == GOES_FIRST and 1 or 0
        append_all(values, {job, record.meta, record.priority, goes_first})
    end)
    return values
end

-- Appends up to `wanted` ready jobs of one stream to `values`. Returns how many are still wanted.
local function peek_stream(values, stream_number, wanted)
    local stream = queue .. ':p' .. stream_number
    local function add_if_in_lane(job, encoded_meta)
        if group_of(job) then
            append_all(values, {without_body(job), encoded_meta, stream_number, 0})
            wanted = wanted - 1
        end
    end

    -- First the requeued jobs.
    for _, pending in ipairs(pending_of(stream, REQUEUED, wanted)) do
        local entry_id = pending[1]
        local job, encoded_meta = read_entry(stream, entry_id)
        if job then
            local location = stream_number .. ':' .. entry_id
            add_if_in_lane(job, current_meta(queue, location, encoded_meta))
        end
    end

    -- Then those that were never delivered.
    if wanted > 0 then
        local last_delivered = last_delivered_id(stream) or '0-0'
        for _, entry in ipairs(entries_after(stream, last_delivered, wanted)) do
            local fields = entry[2]
            add_if_in_lane(decode_entry(fields))
        end
    end
    return wanted
end

-- Returns the values of up to `wanted` admitted jobs, lowest priority first.
local function peek_admitted(wanted)
    local values = {}
    local stream_numbers = priorities(queue) -- highest priority first
    for i = #stream_numbers, 1, -1 do
        local stream_number = stream_numbers[i]
        local is_admitted = stream_number >= RDS_PRIORITIES
        local priority = stream_number % RDS_PRIORITIES
        if wanted > 0 and is_admitted and priority < below_priority then
            wanted = peek_stream(values, stream_number, wanted)
        end
    end
    return values
end

local reply = {}
for arg = 3, #ARGV, 2 do
    local lane = ARGV[arg]
    local count = tonumber(ARGV[arg + 1])
    if lane == '' then
        reply[#reply + 1] = peek_admitted(count)
    else
        reply[#reply + 1] = peek_blocked(lane, count)
    end
end
return reply
