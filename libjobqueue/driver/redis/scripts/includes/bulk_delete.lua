-- SPDX-License-Identifier: MIT
--
-- Deletes many jobs of a queue completely, with few commands.
--
-- An `item` describes a job to delete:
--
--   id        the job's id
--   job       the encoded job
--   meta      its encoded metadata
--   state     only for a record, whose other fields the item then has too
--   location  only for a stream entry: "priority:entry id"

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/streams"
--- @include "includes/unique_key"

-- A done job needs no event, because its end was reported when it completed.
local function journal_deletion(queue, item)
    if item.state == JOBQ_DEAD then
        journal_change(queue, item.job, JOBQ_ADMISSION_NONE, JOBQ_ADMISSION_NONE,
            JOBQ_JOB_EVENT_DEAD_DELETED)
    elseif item.state ~= JOBQ_DONE then
        local meta = item.meta
        if item.location then
            meta = current_meta(queue, item.location, meta)
        end
        local admission = admission_of(meta)
        journal_change(queue, item.job, admission, JOBQ_ADMISSION_NONE, JOBQ_JOB_EVENT_CLEARED)
    end
end

-- Deletes 1 to 1000 jobs that are not reserved, with one command per key where possible.
local function delete_jobs(queue, items)
    local ids = {}
    local detail_names = {}
    local entries_by_priority = {}

    -- These checks save commands for each job if the queue does not use a feature.
    local has_details = key_exists(queue .. ':detail')
    local must_notify = has_waiters(queue)
    local has_attachments = key_exists(queue .. ':attached')
    local has_delivery_data = call('EXISTS', queue .. ':delivery', queue .. ':rescued') > 0

    -- 1. Do what takes a command per job, and collect the arguments for the bulk commands.
    allow_writes_at_maxmemory(queue)
    for i, item in ipairs(items) do
        ids[i] = item.id
        journal_deletion(queue, item)

        -- Two kinds of job cannot be left to step 2. The index of blocked jobs is not keyed by id,
        -- and an entry that was delivered may have progress or crash counts under its location.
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

    -- 3. Release the unique keys last, so that none passes to a waiting job that is being deleted.
    if key_exists(queue .. ':unique') then
        for _, item in ipairs(items) do
            release_unique_key(queue, unique_key_of(item.job), item.id)
        end
    end
end
