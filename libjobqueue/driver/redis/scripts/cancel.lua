-- SPDX-License-Identifier: MIT
--
-- Cancels a job. A waiting job becomes dead. For a reserved job the request is recorded.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    job id
--   ARGV[2]    1 soft, 2 hard (a running handler is interrupted)
--   ARGV[3]    reason code
--   ARGV[4]    history entry, or ''
--   ARGV[5]    retention of the dead job in milliseconds (0: unlimited)
--   ARGV[6]    1 to delete a waiting job instead of making it dead
--   ARGV[7..]  optional push item (includes/push_item.lua) of the job that runs the
--              failure callback
--
-- Returns RDS_CANCEL_DONE, RDS_CANCEL_REQUESTED or RDS_CANCEL_NOT_FOUND.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/push_item"
--- @include "includes/records"
--- @include "includes/store_job"
--- @include "includes/streams"

local queue, id, request, reason = KEYS[1], ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
local history_entry, retention_ms, failure_hook_arg = ARGV[4], tonumber(ARGV[5]), 7
local deletes = ARGV[6] == '1'

local location = locate(queue, id)
if not location then
    return RDS_CANCEL_NOT_FOUND
end

local function delete(job)
    job.id = id
    delete_jobs(queue, {job})
    return RDS_CANCEL_DONE
end

local function mark_dead(priority, meta, job, admission)
    journal_change(queue, job, admission, 0, JOBQ_JOB_EVENT_DEAD, reason)
    if history_entry ~= '' then
        meta.has_detail = true
        append_history(queue, id, history_entry)
    end
    release_unique_key(queue, unique_key_of(job), id)
    stop_awaiting(queue, id)
    store_dead(queue, id, priority, encode_meta(meta), job, reason, current_time(), retention_ms)
    if has_waiters(queue) then
        notify_finished(queue, location, id)
    end
    if ARGV[failure_hook_arg] then
        store_failure_hook(failure_hook_arg)
    end
    return RDS_CANCEL_DONE
end

-- A delayed, blocked, done or dead job is a record in the hash :jobs. Other jobs are stream
-- entries.
if location == IN_RECORDS then
    local record = read_record(queue, id)
    if not record or record.is_corrupt or not is_waiting(record) then
        return RDS_CANCEL_NOT_FOUND
    elseif deletes then
        return delete(record)
    end
    delete_waiting_record(queue, id, record)
    local admission = admission_of(record.meta)
    return mark_dead(record.priority, decode_meta(record.meta), record.job, admission)
end

local priority, entry_id = split_location(location)
local stream = queue .. ':p' .. priority
local job, encoded_meta = read_entry(stream, entry_id)
if not job then
    return RDS_CANCEL_NOT_FOUND
end

local consumer, delivery_count = read_pending(stream, entry_id)
if worker_of(consumer) then
    local strongest = math.max(request, cancel_request(queue, location, encoded_meta))
    allow_writes_at_maxmemory(queue)
    call('HSET', queue .. ':delivery', location, strongest)
    return RDS_CANCEL_REQUESTED
elseif deletes then
    return delete({location = location, job = job, meta = encoded_meta})
end

-- The job is ready. It may have progress and counters from a delivery whose lease expired.
local meta = decode_meta(encoded_meta, entry_id, delivery_count)
local rescue_counters = call('HGET', queue .. ':rescued', location)
local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
local admission = admission_of(current_meta(queue, location, encoded_meta))
delete_entry(queue, location)
if progress then
    call('HSET', queue .. ':detail', RESULT_PREFIX .. id, progress)
end
if rescue_counters then
    merge_rescue_counters(meta, rescue_counters)
end
return mark_dead(priority, meta, job, admission)
