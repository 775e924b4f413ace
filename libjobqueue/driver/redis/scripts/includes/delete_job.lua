-- SPDX-License-Identifier: MIT
--
-- Removes jobs from where they are stored, and releases their unique keys. delete_jobs() and
-- delete_finished_job() delete jobs completely. The other functions each remove one part, and also
-- serve scripts that move a job to another state.
--
-- Terms:
--   record       a delayed, blocked, done or dead job, stored in the hash :jobs
--   entry        a ready or reserved job, stored in the stream of its priority
--   location     where a job is: "priority:entry id" for an entry, or IN_RECORDS
--   blocked      waiting until a concurrency or rate limit lets the job run
--   successor    a job that waits for another job to release its unique key
--   attachments  values stored with a job, such as saved step results and signals
--   admission    flags that say how a job counts against concurrency and rate limits, or 0
--   journal      the queue's log of job events, from which workers update limits and flows

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_job"
--- @include "includes/streams"

-- Deletes the record of a delayed or blocked job, and its index entry.
local function delete_waiting_record(queue, id, record)
    if record.state == JOBQ_BLOCKED then
        call('ZREM', queue .. ':blocked', blocked_member(id, record))
    else
        call('ZREM', queue .. ':delayed', id)
    end
    call('HDEL', queue .. ':jobs', id)
end

-- Ends a job's delay now: replaces its delayed record with a ready or blocked job.
local function end_delay(queue, id, record)
    local due_at = math.min(current_time(), available_time_of(record.meta))
    local encoded_meta = with_available_time(record.meta, due_at)
    delete_waiting_record(queue, id, record)
    store_ready_or_blocked(queue, id, record.priority, encoded_meta, record.job)
    update_retrying(queue, {[id] = decode_meta(encoded_meta)})
end

-- Releases a unique key (which may be nil) if the job owns it or is waiting for it. A successor
-- then becomes the owner, and is scheduled for its own due time.
local function release_unique_key(queue, unique_key, id)
    if not unique_key then
        return
    end
    local successor = call('HGET', queue .. ':successor', unique_key)
    local is_owner = call('HGET', queue .. ':unique', unique_key) == id
    if is_owner then
        call('HDEL', queue .. ':unique', unique_key)
    end
    if successor and (is_owner or successor == id) then
        call('HDEL', queue .. ':successor', unique_key)
    end

    local record = is_owner and successor and read_record(queue, successor)
    if not record then
        return
    end
    local due_at = decode_meta(record.meta).available_at
    call('HSET', queue .. ':unique', unique_key, successor)
    if due_at > current_time() then
        store_delayed(queue, successor, record.priority, record.meta, record.job, due_at)
    else
        delete_waiting_record(queue, successor, record)
        -- store_ready_or_blocked() would also move other due jobs into the streams. That must not
        -- happen here, because the caller may have read their records and be about to delete them.
        record.id = successor
        make_ready_or_block(queue, {record})
    end
end

-- Deletes a stream entry and the data that is stored under its location.
local function delete_entry(queue, location)
    local priority, entry_id = split_location(location)
    call('XACK', queue .. ':p' .. priority, GROUP, entry_id)
    call('XDEL', queue .. ':p' .. priority, entry_id)
    call('HDEL', queue .. ':rescued', location)
    call('HDEL', queue .. ':delivery', delivery_fields(location))
end

-- Deletes the record of a done or dead job, and its index entries.
local function delete_finished_record(queue, id)
    call('ZREM', queue .. ':expiry', id)
    if call('ZREM', queue .. ':done', id) == 0 then
        call('ZREM', queue .. ':dead', id)
        call('ZREM', queue .. ':cancelled', id)
    end
    call('HDEL', queue .. ':jobs', id)
end

-- Deletes a job's route (the entry that maps its id to its queue), its location in :ids, and its
-- error, history and result.
local function delete_route_and_details(queue, id)
    remove_routes(id)
    call('HDEL', queue .. ':ids', id)
    call('HDEL', queue .. ':detail', detail_fields(id))
end

-- Deletes what remains of a job once its stream entry or record is gone.
local function delete_job_data(queue, id)
    delete_route_and_details(queue, id)
    delete_attachments(queue, id)
end

-- Deletes a done or dead job completely.
local function delete_finished_job(queue, id)
    local dead_record = read_dead_record(queue, id)
    delete_finished_record(queue, id)
    delete_job_data(queue, id)
    if dead_record then
        journal_change(queue, dead_record.job, 0, 0, JOBQ_JOB_EVENT_DEAD_DELETED)
    end
end

-- Writes a deletion to the journal. `job` is an element of delete_jobs()'s list, and job.job is the
-- encoded job. A done job needs no event, because its end was reported when it completed.
local function journal_deletion(queue, job)
    if job.state == JOBQ_DEAD then
        journal_change(queue, job.job, 0, 0, JOBQ_JOB_EVENT_DEAD_DELETED)
    elseif job.state ~= JOBQ_DONE then
        local meta = job.location and current_meta(queue, job.location, job.meta) or job.meta
        journal_change(queue, job.job, admission_of(meta), 0, JOBQ_JOB_EVENT_CLEARED)
    end
end

-- Deletes 1 to 1000 jobs that are not reserved, with one command per key where possible. Each is a
-- record with its `id`, or has the `id`, `location`, `job` and `meta` of a stream entry.
local function delete_jobs(queue, jobs)
    local ids, details, entry_ids = {}, {}, {}
    local has_details, must_notify = key_exists(queue .. ':detail'), has_waiters(queue)
    local has_attachments = key_exists(queue .. ':attached')
    local has_delivery_data = call('EXISTS', queue .. ':delivery', queue .. ':rescued') > 0

    allow_writes_at_maxmemory(queue)
    for i, job in ipairs(jobs) do
        ids[i] = job.id
        journal_deletion(queue, job)
        -- Blocked jobs, and entries that may have data under their location, are deleted one by
        -- one. All others are deleted in bulk below.
        if job.state == JOBQ_BLOCKED then
            delete_waiting_record(queue, job.id, job)
        elseif job.location and has_delivery_data then
            delete_entry(queue, job.location)
        elseif job.location then
            local priority, entry_id = split_location(job.location)
            entry_ids[priority] = entry_ids[priority] or {}
            table.insert(entry_ids[priority], entry_id)
        end
        if has_details then
            append_detail_fields(details, job.id)
        end
        if has_attachments then
            delete_attachments(queue, job.id)
        end
        if must_notify then
            notify_finished(queue, job.location or IN_RECORDS, job.id)
        end
    end

    for priority, list in pairs(entry_ids) do
        call('XACK', queue .. ':p' .. priority, GROUP, unpack(list))
        call('XDEL', queue .. ':p' .. priority, unpack(list))
    end
    for _, index in ipairs({':delayed', ':retrying', ':expiry', ':done', ':dead', ':cancelled'}) do
        call('ZREM', queue .. index, unpack(ids))
    end
    call('HDEL', queue .. ':jobs', unpack(ids))
    call('HDEL', queue .. ':ids', unpack(ids))
    call_in_chunks('HDEL', queue .. ':detail', details)
    remove_routes(unpack(ids))

    -- This comes last, so that no key is passed to a successor that is being deleted too.
    if key_exists(queue .. ':unique') then
        for _, job in ipairs(jobs) do
            release_unique_key(queue, unique_key_of(job.job), job.id)
        end
    end
end
