-- SPDX-License-Identifier: MIT
--
-- Reads waiting jobs without changing them, so that the code that applies concurrency and rate
-- limits can decide which may run next. It reads two kinds of job:
--   - Blocked jobs still wait for a limit. Those that wait for the same limits form an ordered
--     list, called a lane. A job stores the name of its lane as its group.
--   - Admitted jobs have passed their limits and are ready, but no worker has reserved them yet.
--     They are in the streams numbered priority + RDS_PRIORITIES.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    admitted jobs are read only if their priority is below this
--   ARGV[2]    1 if blocked jobs are returned with their bodies, otherwise 0
--   ARGV[3..]  for each range: its lane ('': admitted jobs), and the maximum number of jobs
--
-- Returns a list for each range. It has four values for each job: the encoded job, its metadata,
-- its priority (for an admitted job, its stream number), and 1 if it was put at the front of its
-- lane.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/records"
--- @include "includes/streams"

local queue, below_priority, with_bodies = KEYS[1], tonumber(ARGV[1]), ARGV[2] == '1'

-- Returns the values of a lane's first `count` jobs. For a blocked job, record.time is not a time
-- but a marker: GOES_FIRST or 0.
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

-- Returns the values of up to `count` admitted jobs. add() counts `count` down.
local function peek_admitted(count)
    local values, stream_numbers = {}, priorities(queue)

    local function add(priority, job, encoded_meta)
        if job and group_of(job) then
            append_all(values, {without_body(job), encoded_meta, priority, 0})
            count = count - 1
        end
    end

    -- Adds the jobs that workers have given back, and then those that were never delivered.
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

    for i = #stream_numbers, 1, -1 do -- lowest priority first
        local priority = stream_numbers[i] - RDS_PRIORITIES -- negative unless the jobs are admitted
        if count > 0 and priority >= 0 and priority < below_priority then
            add_stream(stream_numbers[i])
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
