-- SPDX-License-Identifier: MIT
--
-- Stores a job in a given state. `encoded_meta` and `job` are in their stored formats. Ready jobs
-- are appended to a stream; delayed, done and dead jobs are records in the hash :jobs. A location
-- is "priority:entry id", the position of a job in the queue's streams.

--- @include "includes/base"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/sorted_sets"
--- @include "includes/streams"

local LARGE_JOB_SIZE = 16384 -- must match push.c

-- Creates the stream of a priority, with its consumer group, on first use.
local function ensure_stream(queue, priority)
    local digits = call('GET', queue .. ':priorities') or ''
    if not digits:find(priority, 1, true) then
        try_call('XGROUP', 'CREATE', queue .. ':p' .. priority, GROUP, '0', 'MKSTREAM')
        call('SET', queue .. ':priorities', digits .. priority)
        if not IS_CLUSTER then
            register_queue(queue_name(queue))
        end
    end
end

-- Appends a job, and any further fields, to an existing stream. Returns the job's location.
local function append_entry(queue, priority, job, ...)
    local entry_id = call('XADD', queue .. ':p' .. priority, '*', 'j', job, ...)
    if #job > LARGE_JOB_SIZE then
        call('SET', queue .. ':has_large_jobs', 1)
    end
    wake_worker(queue, 'ready')
    return priority .. ':' .. entry_id
end

local function store_ready(queue, id, priority, encoded_meta, job)
    ensure_stream(queue, priority)
    call('HSET', queue .. ':ids', id, append_entry(queue, priority, job, 'm', encoded_meta))
end

local function store_record(queue, id, ...)
    call('HSET', queue .. ':jobs', id, encode_record(...))
    call('HDEL', queue .. ':ids', id)
end

local function store_delayed(queue, id, priority, encoded_meta, job, due_at)
    local previous_first = lowest_score(queue .. ':delayed') or NEVER
    store_record(queue, id, encoded_meta, priority, STATE_DELAYED, 0, 0, job)
    call('ZADD', queue .. ':delayed', due_at, id)
    if due_at < previous_first then
        schedule_maintenance(queue, due_at)
        reset_timer(queue)
    end
end

-- A successor is a job that waits for a running job to release its unique key. It is stored as a
-- delayed job that never becomes due.
local function store_successor(queue, id, priority, encoded_meta, job)
    store_record(queue, id, encoded_meta, priority, STATE_DELAYED, 0, IS_SUCCESSOR, job)
    call('ZADD', queue .. ':delayed', NEVER, id)
end

local function schedule_expiry(queue, id, expires_at)
    call('ZADD', queue .. ':expiry', expires_at, id)
    schedule_maintenance(queue, expires_at)
end

-- A retention of 0 keeps the job until it is deleted.
local function store_dead(queue, id, priority, encoded_meta, job, reason, now, retention_ms)
    store_record(queue, id, encoded_meta, priority, STATE_DEAD, reason, now, job)
    call('ZADD', queue .. ':dead', now, id)
    add_route(queue, id) -- if another program wrote the job, its id is not mapped to the queue yet
    if retention_ms > 0 then
        schedule_expiry(queue, id, now + retention_ms)
    end
end
