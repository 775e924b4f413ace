-- SPDX-License-Identifier: MIT
--
-- Deletes a queue's waiting jobs: ready, delayed, and blocked by a limit. A call stops after about
-- 16 MiB of jobs, so that it does not hold up the server.
--
-- A ready job is a stream entry that was never read, or that is pending for the pseudo-consumer
-- REQUEUED (returned by a worker) or RESCUED (recovered from an expired lease). Delayed and blocked
-- jobs are records in the hash :jobs, indexed by the sorted sets :delayed and :blocked.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  maximum number of jobs
--   ARGV[2]  1 to delete nothing if any job has attachments (saved step results or signals). Such a
--            job may have work to undo, so the caller then examines the jobs one by one.
--
-- Returns the number of jobs deleted, and 1 if more may remain.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/streams"
--- @include "includes/unique_key"

local MAX_BYTES, PAGE_SIZE = 16777216, 50
local queue, limit = KEYS[1], tonumber(ARGV[1])
local deleted, bytes_deleted, has_waiting_clients = 0, 0, has_waiters(queue)

if ARGV[2] == '1' and key_exists(queue .. ':attached') then
    return {0, 0}
end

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

-- Cleans up after a job's stream entry or record was deleted, and counts the job. `location` is
-- where the job was: "stream number:entry id", or IN_RECORDS for the hash :jobs. `admission` has
-- the flags with which it counted against concurrency and rate limits.
local function finish_deletion(location, id, job, admission)
    -- Log that the flags are now 0, so that a worker gives the job's share of a limit to another.
    journal_change(queue, job, admission, 0, JOBQ_JOB_EVENT_CLEARED)
    release_unique_key(queue, unique_key_of(job), id)
    delete_job_data(queue, id)
    call('ZREM', queue .. ':retrying', id)
    if has_waiting_clients then
        notify_finished(queue, location, id)
    end
    deleted, bytes_deleted = deleted + 1, bytes_deleted + #job
end

-- ---- ready jobs ---------------------------------------------------------------------------------

-- Deletes the ready jobs of one stream: first the returned ones, then those that were never read. A
-- queue has separate streams for its priorities, and priorities() returns their numbers.
local function clear_stream(stream_no)
    local stream = queue .. ':p' .. stream_no

    -- `job` is nil for a pending entry that was deleted manually.
    local function delete_ready(entry_id, job, encoded_meta)
        local location = stream_no .. ':' .. entry_id
        local admission = job and admission_of(current_meta(queue, location, encoded_meta))
        delete_entry(queue, location)
        if job then
            finish_deletion(location, id_and_key(job, stream_no, entry_id), job, admission)
        end
    end

    for _, consumer in ipairs({RESCUED, REQUEUED}) do
        delete_pages(function(count) return pending_of(stream, consumer, count) end,
            function(pending) delete_ready(pending[1], read_entry(stream, pending[1])) end)
    end
    local last_delivered = last_delivered_id(stream)
    if last_delivered then
        delete_pages(function(count) return entries_after(stream, last_delivered, count) end,
            function(entry) delete_ready(entry[1], decode_entry(entry[2])) end)
    end
end

-- ---- delayed and blocked jobs -------------------------------------------------------------------

local function read_delayed(count)
    return call('ZRANGE', queue .. ':delayed', 0, count - 1)
end

local function read_blocked(count)
    return call('ZRANGE', queue .. ':blocked', 0, count - 1)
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

-- The index entry is removed even if it has no record, so that the next page makes progress.
local function delete_delayed(id)
    call('ZREM', queue .. ':delayed', id)
    delete_record(id)
end

local function delete_blocked(member)
    call('ZREM', queue .. ':blocked', member)
    delete_record(id_of_member(member))
end

-- ---- main ---------------------------------------------------------------------------------------

allow_writes_at_maxmemory(queue)

-- Deleting a job can make its successor (a job that waits for its unique key) ready in a stream
-- that has already been cleared, so the loop may have to repeat.
local has_successors = call('EXISTS', queue .. ':successor') == 1
repeat
    local deleted_before = deleted
    for _, stream_no in ipairs(priorities(queue)) do
        clear_stream(stream_no)
    end
    delete_pages(read_blocked, delete_blocked)
    delete_pages(read_delayed, delete_delayed)
until not has_successors or deleted == deleted_before or limit_reached()
return {deleted, limit_reached() and 1 or 0}
