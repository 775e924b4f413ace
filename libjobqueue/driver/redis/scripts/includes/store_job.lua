-- SPDX-License-Identifier: MIT
--
-- Stores a job in a given state. `encoded_meta` and `job` are in their stored formats. Ready jobs
-- are appended to a stream; delayed, blocked, done and dead jobs are records in the hash :jobs. A
-- location is "priority:entry id", the position of a job in the queue's streams.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/job"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

-- Also adds the queue to the store-wide list of queues. On a Cluster the client has done that.
local function store_priorities(queue, digits)
    call('SET', queue .. ':priorities', digits)
    if not IS_CLUSTER then
        register_queue(queue_name(queue))
    end
end

local checked_streams = {}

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
        store_priorities(queue, digits .. digit_of(priority))
    end
end

-- Appends a job, and any further fields, to an existing stream. Returns the job's location.
local function append_entry(queue, priority, job, ...)
    local entry_id = call('XADD', queue .. ':p' .. priority, '*', 'j', job, ...)
    if #job > RDS_LARGE_JOB_SIZE then
        call('SET', queue .. ':has_large_jobs', 1)
    end
    wake_worker(queue, 'ready')
    return priority .. ':' .. entry_id
end

-- Makes up to 1000 jobs ready. Those that have a group become blocked instead: they wait until the
-- coordinator admits them. Each job is a table with the fields `id`, `priority`, `meta` (encoded)
-- and `job`.
local function make_ready_or_block(queue, records)
    local ids_and_locations, grouped = {}, {}
    for _, record in ipairs(records) do
        if group_of(record.job) then
            grouped[#grouped + 1] = record
        else
            ensure_stream(queue, record.priority)
            append_all(ids_and_locations,
                {record.id, append_entry(queue, record.priority, record.job, 'm', record.meta)})
        end
    end
    call_in_chunks('HSET', queue .. ':ids', ids_and_locations, 1, #ids_and_locations)
    block_jobs(queue, grouped)
end

local function store_ready_or_blocked(queue, id, priority, encoded_meta, job)
    make_ready_or_block(queue, {{id = id, priority = priority, meta = encoded_meta, job = job}})
end

local function store_record(queue, id, ...)
    call('HSET', queue .. ':jobs', id, encode_record(...))
    call('HDEL', queue .. ':ids', id)
end

local function store_delayed(queue, id, priority, encoded_meta, job, due_at)
    local previous_first = lowest_score(queue .. ':delayed') or NEVER
    store_record(queue, id, encoded_meta, priority, JOBQ_DELAYED, 0, 0, job)
    call('ZADD', queue .. ':delayed', due_at, id)
    if due_at < previous_first then
        schedule_maintenance(queue, due_at)
        reset_timer(queue)
    end
end

-- A successor is a job that waits for a running job to release its unique key. It is stored as a
-- delayed job that never becomes due.
local function store_successor(queue, id, priority, encoded_meta, job)
    store_record(queue, id, encoded_meta, priority, JOBQ_DELAYED, 0, IS_SUCCESSOR, job)
    call('ZADD', queue .. ':delayed', NEVER, id)
end

local function schedule_expiry(queue, id, expires_at)
    call('ZADD', queue .. ':expiry', expires_at, id)
    schedule_maintenance(queue, expires_at)
end

-- A retention of 0 keeps the job until it is deleted.
local function store_dead(queue, id, priority, encoded_meta, job, reason, now, retention_ms)
    store_record(queue, id, encoded_meta, priority, JOBQ_DEAD, reason, now, job)
    call('ZADD', queue .. ':dead', now, id)
    add_route(queue, id) -- if another program wrote the job, its id is not mapped to the queue yet
    if retention_ms > 0 then
        schedule_expiry(queue, id, now + retention_ms)
    end
end
