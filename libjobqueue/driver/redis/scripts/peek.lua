-- SPDX-License-Identifier: MIT
--
-- Reads waiting jobs without changing them, so that the code that applies concurrency and rate
-- limits can decide which may run next. It reads two kinds of job:
--   - Blocked jobs still wait for a limit. Those that wait for the same limits form an ordered
--     list, called a lane. A job stores the name of its lane as its group.
--   - Admitted jobs have passed their limits and are ready, but no worker has reserved them yet.
--     The caller may block them again, for example if more urgent jobs keep the workers busy.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    admitted jobs are read only if their priority is below this
--   ARGV[2]    1 if blocked jobs are returned with their bodies, otherwise 0
--   ARGV[3..]  pairs of a lane (or '' for the admitted jobs) and the maximum number of jobs to read
--
-- Returns a flat list for each pair, with four values for each job:
--   1. the encoded job
--   2. its metadata
--   3. its priority, or for an admitted job the number of its stream (see peek_admitted)
--   4. 1 if it was put at the front of its lane, otherwise 0

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delivery"
--- @include "includes/edit_job"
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

-- Returns the values of up to `count` admitted jobs.
--
-- Ready jobs are in numbered Redis streams, which priorities() lists in serving order.
-- An ordinary job's stream number is its priority. An admitted job's is priority + RDS_PRIORITIES.
local function peek_admitted(count)
    local values, stream_numbers = {}, priorities(queue)

    -- Adds a job, unless it is missing or has no lane. `count` is the number still wanted.
    local function add(stream_number, job, encoded_meta)
        if job and group_of(job) then
            append_all(values, {without_body(job), encoded_meta, stream_number, 0})
            count = count - 1
        end
    end

    -- Adds the jobs that workers have given back, which are pending entries of the consumer
    -- REQUEUED, and then those that were never delivered. pending[1] is an entry's id, and entry[2]
    -- has an entry's fields.
    local function add_stream(stream_number)
        local stream = queue .. ':p' .. stream_number
        for _, pending in ipairs(pending_of(stream, REQUEUED, count)) do
            local job, encoded_meta = read_entry(stream, pending[1])
            local location = stream_number .. ':' .. pending[1]
            add(stream_number, job, job and current_meta(queue, location, encoded_meta))
        end
        if count > 0 then
            local last_delivered = last_delivered_id(stream) or '0-0'
            for _, entry in ipairs(entries_after(stream, last_delivered, count)) do
                add(stream_number, decode_entry(entry[2]))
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
