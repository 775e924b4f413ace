-- SPDX-License-Identifier: MIT
--
-- Deletes a job. Most functions remove one part of it, and also serve scripts that move a job to
-- another state.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/journal"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/streams"

local function delete_waiting_record(queue, id, record)
    if record.state == JOBQ_BLOCKED then
        call('ZREM', queue .. ':blocked', blocked_member(id, record))
    else
        call('ZREM', queue .. ':delayed', id)
    end
    call('HDEL', queue .. ':jobs', id)
end

-- Also deletes the data that is stored under the entry's location.
local function delete_entry(queue, location)
    local priority, entry_id = split_location(location)
    call('XACK', queue .. ':p' .. priority, GROUP, entry_id)
    call('XDEL', queue .. ':p' .. priority, entry_id)
    call('HDEL', queue .. ':rescued', location)
    call('HDEL', queue .. ':delivery', delivery_fields(location))
end

local function delete_finished_record(queue, id)
    call('ZREM', queue .. ':expiry', id)
    if call('ZREM', queue .. ':done', id) == 0 then
        call('ZREM', queue .. ':dead', id)
        call('ZREM', queue .. ':cancelled', id)
    end
    call('HDEL', queue .. ':jobs', id)
end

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
        journal_change(queue, dead_record.job, JOBQ_ADMISSION_NONE, JOBQ_ADMISSION_NONE,
            JOBQ_JOB_EVENT_DEAD_DELETED)
    end
end
