-- SPDX-License-Identifier: MIT
--
-- Deletes a queue's waiting jobs. A call stops after about 16 MiB of jobs, so that it does not hold
-- up the server.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  maximum number of jobs
--   ARGV[2]  1 to delete nothing if any job has attachments. Such a job may have pending undos, so
--            the caller then examines the jobs one by one.
--
-- Returns the number of jobs deleted, and 1 if more may remain.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delete_job"
--- @include "includes/delivery"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/streams"
--- @include "includes/unique_key"

local MAX_BYTES = 16 * 1024 * 1024
local PAGE_SIZE = 50

local queue = KEYS[1]
local limit = tonumber(ARGV[1])
local refuses_attachments = ARGV[2] == '1'
local has_waiting_clients = has_waiters(queue)

local deleted = 0
local bytes_deleted = 0

local function limit_reached()
    return deleted >= limit or bytes_deleted > MAX_BYTES
end

-- Passes the items from read_page(count) to delete_item() until a page is empty.
local function delete_pages(read_page, delete_item)
    while not limit_reached() do
        local page = read_page(math.min(limit - deleted, PAGE_SIZE))
        if #page == 0 then
            return
        end
        for _, item in ipairs(page) do
            if not limit_reached() then
                delete_item(item)
            end
        end
    end
end

-- Cleans up after a job's stream entry or record was deleted, and counts the job.
local function finish_deletion(location, id, job, admission)
    journal_change(queue, job, admission, JOBQ_ADMISSION_NONE, JOBQ_JOB_EVENT_CLEARED)
    release_unique_key(queue, unique_key_of(job), id)
    delete_job_data(queue, id)
    call('ZREM', queue .. ':retrying', id)
    if has_waiting_clients then
        notify_finished(queue, location, id)
    end
    deleted = deleted + 1
    bytes_deleted = bytes_deleted + #job
end

-- `job` is nil for a pending entry that was deleted manually.
local function delete_ready(stream_no, entry_id, job, encoded_meta)
    local location = stream_no .. ':' .. entry_id
    if not job then
        delete_entry(queue, location)
        return
    end
    local id = id_and_key(job, stream_no, entry_id)
    local admission = admission_of(current_meta(queue, location, encoded_meta))
    delete_entry(queue, location)
    finish_deletion(location, id, job, admission)
end

local function clear_returned(stream_no, consumer)
    local stream = queue .. ':p' .. stream_no
    local function read_page(count)
        return pending_of(stream, consumer, count)
    end
    delete_pages(read_page, function(pending)
        local entry_id = pending[1]
        delete_ready(stream_no, entry_id, read_entry(stream, entry_id))
    end)
end

local function clear_undelivered(stream_no)
    local stream = queue .. ':p' .. stream_no
    local last_delivered = last_delivered_id(stream)
    if not last_delivered then -- the stream or its consumer group is missing
        return
    end
    local function read_page(count)
        return entries_after(stream, last_delivered, count)
    end
    delete_pages(read_page, function(entry)
        local entry_id, fields = unpack(entry)
        delete_ready(stream_no, entry_id, decode_entry(fields))
    end)
end

-- Deletes a delayed or blocked job. Its record may be gone since the page was read: deleting the
-- owner of a unique key moves the job that waits for that key to a stream.
local function delete_record(id)
    local record = read_record(queue, id)
    if record and is_waiting(record) then
        delete_waiting_record(queue, id, record)
        finish_deletion(IN_RECORDS, id, record.job, admission_of(record.meta))
    end
end

-- Deletes the jobs in the sorted set ':delayed' or ':blocked'.
local function clear_index(index)
    local function read_page(count)
        return call('ZRANGE', queue .. index, 0, count - 1)
    end
    delete_pages(read_page, function(member)
        local id = index == ':blocked' and id_of_member(member) or member
        -- The member is removed even if it has no record, so that the next page makes progress.
        call('ZREM', queue .. index, member)
        delete_record(id)
    end)
end

if refuses_attachments and key_exists(queue .. ':attached') then
    return {0, 0}
end
allow_writes_at_maxmemory(queue)

-- Deleting a job can make its successor ready in a stream that has already been cleared, so the
-- loop may have to repeat.
local has_successors = key_exists(queue .. ':successor')
repeat
    local deleted_before = deleted
    for _, stream_no in ipairs(priorities(queue)) do
        clear_returned(stream_no, RESCUED)
        clear_returned(stream_no, REQUEUED)
        clear_undelivered(stream_no)
    end
    clear_index(':blocked')
    clear_index(':delayed')
    local may_have_new_jobs = has_successors and deleted > deleted_before
until not may_have_new_jobs or limit_reached()
return {deleted, limit_reached() and 1 or 0}
