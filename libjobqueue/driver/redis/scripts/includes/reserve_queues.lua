-- SPDX-License-Identifier: MIT
--
-- Reads what reserve.lua must know about a worker's queues before it takes jobs from them. KEYS has
-- the start of each queue's key names. A queue has one Redis stream for each priority in use.

--- @include "includes/base"
--- @include "includes/leases"
--- @include "includes/queue_status"

-- A `source` describes one queue:
--
--   queue            its element of KEYS
--   index            the position of that element
--   priority_digits  the priorities in use, such as '05' for 0 and 5, or '' if it has no stream yet
--   has_large_jobs   whether it may have jobs so large that they must be read a few at a time

-- Returns a source for each queue. Most queues of a worker are usually idle, so one command reads
-- the settings of all.
local function read_queue_sources(queue_count)
    local keys = {}
    local values = {}
    local sources = {}
    for index = 1, queue_count do
        append_pair(keys, KEYS[index] .. ':priorities', KEYS[index] .. ':has_large_jobs')
    end
    for first = 1, #keys, MAX_UNPACK do
        local last = math.min(first + MAX_UNPACK - 1, #keys)
        append_all(values, call('MGET', unpack(keys, first, last)))
    end
    for index = 1, queue_count do
        sources[index] = {
            queue = KEYS[index],
            index = index,
            priority_digits = values[2 * index - 1] or '', -- `values` has a pair for each queue
            has_large_jobs = values[2 * index],
        }
    end
    return sources
end

-- Appends each queue's priorities to `reply`, and with `wants_status` its status. Returns when
-- maintenance is next due (0: never), and whether any queue may have large jobs.
local function report_queue_sources(reply, sources, worker_id, now, server_started_at, wants_status)
    local next_due = NEVER
    local has_large_jobs = false
    for index = 1, #sources do
        local source = sources[index]
        local queue = KEYS[index]
        -- One EXISTS saves several reads for most queues.
        local may_have_due_work =
            call('EXISTS', queue .. ':delayed', queue .. ':expiry', coordinator_keys(queue)) > 0

        reply[#reply + 1] = source.priority_digits
        if wants_status and may_have_due_work then
            append_all(reply, {queue_status(queue, now)})
        elseif wants_status then -- the status of a queue with nothing to process
            local length = #reply
            reply[length + 1] = 0 -- no flags
            reply[length + 2] = 0 -- never due
            reply[length + 3] = 0 -- not locked
        end
        if source.has_large_jobs then
            has_large_jobs = true
        end

        if may_have_due_work then
            next_due = math.min(next_due, next_job_time(queue))
        end
        if source.priority_digits ~= '' then -- without a stream, no worker has jobs here
            next_due = math.min(next_due, next_rescue_time(queue, server_started_at, worker_id))
        end
    end
    return next_due < NEVER and next_due or 0, has_large_jobs
end
