-- SPDX-License-Identifier: MIT
--
-- Removes jobs from where they are stored, and releases their unique keys. delete_jobs() and
-- delete_finished_job() delete jobs completely. The other functions each remove one part, and also
-- serve scripts that move a job to another state.
--
-- A ready or reserved job is an "entry" in the stream of its priority, and its location is
-- "priority:entry id". A job that is delayed, blocked by a limit, done or dead is a "record" in the
-- hash :jobs, with the location IN_RECORDS. Sorted sets such as :delayed index the records.
--
-- journal_change(queue, job, old flags, new flags, event) logs a deletion, so that limits and the
-- job's batch or chain can react. The flags, from admission_of(), say how the job counts against
-- concurrency and rate limits. 0 means that it does not count.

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

-- Gives up the claim of the job `id` to a unique key, which may be nil.
--
-- The hash :unique has each key's owner. If a push wants to replace an owner that is running, the
-- new job waits for the key, and is noted in the hash :successor. There are thus two cases:
-- - The job is the successor. It only stops waiting.
-- - The job is the owner. Its successor, if any, becomes the owner and runs at its own due time.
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

    -- Pass the key on to the successor.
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

-- Deletes a stream entry and the data that is stored under its location: crash and stall counts
-- in :rescued, and values such as the progress and cancel request in :delivery.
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
    delete_attachments(queue, id) -- saved step results and signals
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

-- In the functions below, an `item` describes a job to delete:
--   id        the job's id
--   job       the encoded job
--   meta      its encoded metadata
--   state     only for a record, whose other fields the item then has too
--   location  only for a stream entry

-- Logs a deletion. A done job needs no event, because its end was reported when it completed.
local function journal_deletion(queue, item)
    if item.state == JOBQ_DEAD then
        journal_change(queue, item.job, 0, 0, JOBQ_JOB_EVENT_DEAD_DELETED)
    elseif item.state ~= JOBQ_DONE then
        local meta = item.location and current_meta(queue, item.location, item.meta) or item.meta
        journal_change(queue, item.job, admission_of(meta), 0, JOBQ_JOB_EVENT_CLEARED)
    end
end

-- Deletes 1 to 1000 jobs that are not reserved, with one command per key where possible.
local function delete_jobs(queue, items)
    local ids, detail_names, entries_by_priority = {}, {}, {}
    -- These checks save commands for each job if the queue does not use a feature.
    local has_details, must_notify = key_exists(queue .. ':detail'), has_waiters(queue)
    local has_attachments = key_exists(queue .. ':attached')
    local has_delivery_data = call('EXISTS', queue .. ':delivery', queue .. ':rescued') > 0

    -- 1. Do what takes a command per job, and collect the arguments for the bulk commands.
    allow_writes_at_maxmemory(queue)
    for i, item in ipairs(items) do
        ids[i] = item.id
        journal_deletion(queue, item)
        -- Blocked jobs, and entries that may have data under their location, are deleted one by
        -- one. All others are deleted in bulk below.
        if item.state == JOBQ_BLOCKED then
            delete_waiting_record(queue, item.id, item)
        elseif item.location and has_delivery_data then
            delete_entry(queue, item.location)
        elseif item.location then
            local priority, entry_id = split_location(item.location)
            entries_by_priority[priority] = entries_by_priority[priority] or {}
            table.insert(entries_by_priority[priority], entry_id)
        end
        if has_details then
            append_detail_fields(detail_names, item.id)
        end
        if has_attachments then
            delete_attachments(queue, item.id)
        end
        if must_notify then
            notify_finished(queue, item.location or IN_RECORDS, item.id)
        end
    end

    -- 2. Delete the entries, the records and their index entries in bulk.
    for priority, entry_ids in pairs(entries_by_priority) do
        call('XACK', queue .. ':p' .. priority, GROUP, unpack(entry_ids))
        call('XDEL', queue .. ':p' .. priority, unpack(entry_ids))
    end
    for _, index in ipairs({':delayed', ':retrying', ':expiry', ':done', ':dead', ':cancelled'}) do
        call('ZREM', queue .. index, unpack(ids))
    end
    call('HDEL', queue .. ':jobs', unpack(ids))
    call('HDEL', queue .. ':ids', unpack(ids))
    call_in_chunks('HDEL', queue .. ':detail', detail_names)
    remove_routes(unpack(ids))

    -- 3. Release the unique keys last, so that none passes to a successor that is being deleted.
    if key_exists(queue .. ':unique') then
        for _, item in ipairs(items) do
            release_unique_key(queue, unique_key_of(item.job), item.id)
        end
    end
end
