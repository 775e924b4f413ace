-- SPDX-License-Identifier: MIT
--
-- Makes jobs ready, or blocked if they have a group, and promotes delayed jobs.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delete_job"
--- @include "includes/job"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

-- On a Cluster, the client has already registered the queue.
local function register_with_priorities(queue, digits)
    call('SET', queue .. ':priorities', digits)
    if not IS_CLUSTER then
        register_queue(queue_name(queue))
    end
end

local checked_streams = {} -- so that a script checks each stream only once

-- Creates the stream of a priority, with its consumer group, on first use.
local function ensure_stream(queue, priority)
    local stream = queue .. ':p' .. priority
    if checked_streams[stream] then
        return
    end
    checked_streams[stream] = true
    local digits = call('GET', queue .. ':priorities') or ''
    if not digits:find(digit_of(priority), 1, true) then
        try_call('XGROUP', 'CREATE', stream, GROUP, '0', 'MKSTREAM')
        register_with_priorities(queue, digits .. digit_of(priority))
    end
end

-- Appends a job to an existing stream as the field 'j', and returns its location. `...` are further
-- fields and values, such as 'm' and the metadata.
local function append_entry(queue, priority, job, ...)
    local entry_id = call('XADD', queue .. ':p' .. priority, '*', 'j', job, ...)
    if #job > RDS_LARGE_JOB_SIZE then
        call('SET', queue .. ':has_large_jobs', 1) -- workers then read fewer jobs at a time
    end
    wake_worker(queue, 'ready')
    return priority .. ':' .. entry_id
end

-- Makes up to 1000 jobs ready, or blocked if they have a group. Each job is a table with the fields
-- `id`, `priority`, `meta` (encoded) and `job`.
local function make_ready_or_block(queue, records)
    local ids_and_locations = {}
    local grouped = {}
    for _, record in ipairs(records) do
        if group_of(record.job) then
            grouped[#grouped + 1] = record
        else
            ensure_stream(queue, record.priority)
            local location = append_entry(queue, record.priority, record.job, 'm', record.meta)
            append_pair(ids_and_locations, record.id, location)
        end
    end
    call_in_chunks('HSET', queue .. ':ids', ids_and_locations)
    if #grouped > 0 then
        block_jobs(queue, grouped)
    end
end

-- Sets :next_due to the due time of the first delayed job, or deletes it if there is none.
local function update_next_due(queue)
    local next_due = lowest_score(queue .. ':delayed') or NEVER
    if next_due < NEVER then
        call('SET', queue .. ':next_due', next_due)
    else
        call('DEL', queue .. ':next_due')
    end
end

-- Makes up to `limit` due jobs ready or blocked, in order of due time. Returns their number.
local function promote_due_jobs(queue, limit)
    local delayed = queue .. ':delayed'
    local records = {}
    local due = call('ZRANGEBYSCORE', delayed, '-inf', current_time(), 'LIMIT', 0, limit)
    if #due > 0 then
        for i, encoded in ipairs(call('HMGET', queue .. ':jobs', unpack(due))) do
            local record = encoded and decode_record(encoded)
            if record then
                record.id = due[i]
                records[#records + 1] = record
            end
        end
        call('ZREMRANGEBYRANK', delayed, 0, #due - 1)
        call('HDEL', queue .. ':jobs', unpack(due))
        make_ready_or_block(queue, records)
    end
    update_next_due(queue)
    return #due
end

local has_promoted = {} -- by queue

-- Makes the delayed jobs that are due ready, once per script. Call this before another job becomes
-- ready: a stream can only be appended to, so the jobs that came due earlier must enter it first.
-- At most RDS_BATCH jobs are moved, so that the script does not block the server for long.
local function promote_earlier_jobs(queue)
    if has_promoted[queue] then
        return
    end
    has_promoted[queue] = true

    local next_due = tonumber(call('GET', queue .. ':next_due'))
    if next_due and next_due <= current_time() then
        promote_due_jobs(queue, RDS_BATCH)
    end
end

local function store_ready_or_blocked(queue, id, priority, encoded_meta, job)
    promote_earlier_jobs(queue)
    make_ready_or_block(queue, {{id = id, priority = priority, meta = encoded_meta, job = job}})
end

local function end_delay(queue, id, record)
    local due_at = math.min(current_time(), available_time_of(record.meta))
    local encoded_meta = with_available_time(record.meta, due_at)
    delete_waiting_record(queue, id, record)
    store_ready_or_blocked(queue, id, record.priority, encoded_meta, record.job)
    -- A job that has waited to retry one of its steps no longer counts as retrying.
    update_retrying(queue, {[id] = decode_meta(encoded_meta)})
end
