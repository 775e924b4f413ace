-- SPDX-License-Identifier: MIT
--
-- Deletes a job. Most functions remove one part of it, and also serve scripts that move a job to
-- another state. `queue` is the start of the queue's key names.
--
-- A ready or reserved job is an "entry" in the stream of its priority, and its location is
-- "priority:entry id". A job that is delayed, blocked by a limit, done or dead is a "record" in the
-- hash :jobs. Sorted sets such as :delayed index the records.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/journal"
--- @include "includes/records"
--- @include "includes/routes"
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
    if dead_record then -- tell the job's batch or chain; a dead job counts against no limit
        journal_change(queue, dead_record.job, JOBQ_ADMISSION_NONE, JOBQ_ADMISSION_NONE,
            JOBQ_JOB_EVENT_DEAD_DELETED)
    end
end
