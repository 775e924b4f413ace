-- SPDX-License-Identifier: MIT
--
-- Cancels jobs. A waiting job becomes dead, and a reserved one gets a request for its worker.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    the request for reserved jobs: JOBQ_CANCEL_*
--   ARGV[2]    the reason of death to store (JOBQ_REASON_*)
--   ARGV[3]    an entry to append to the history of each job that becomes dead, or ''
--   ARGV[4]    1 to delete waiting jobs instead of making them dead
--   ARGV[5]    1 to treat waiting jobs as not found, when the caller only wants to stop a run
--   ARGV[6]    1 to remove the requests of reserved jobs instead, so that a cancelled job can run
--              once more to compensate its steps
--   ARGV[7]    1 to treat jobs with attachments as not found, so that the caller can first check
--              them for steps to compensate
--   ARGV[8..]  for each job:
--                - its id
--                - its retention as a dead job in milliseconds (0: unlimited)
--                - 1 if a push item (includes/push_item.lua) follows, otherwise 0
--                - that item, for the failure hook
--
-- Returns one result per job:
--   JOBQ_OK              it is now dead or deleted
--   JOBQ_STILL_RESERVED  any request was stored
--   JOBQ_ENOTFOUND       it is missing, finished or skipped

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/bulk_delete"
--- @include "includes/delete_job"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/push_item"
--- @include "includes/records"
--- @include "includes/streams"
--- @include "includes/unique_key"

local FIRST_JOB_ARG = 8
local ARGS_PER_JOB = 3

local queue = KEYS[1]
local request = tonumber(ARGV[1])
local reason = tonumber(ARGV[2])
local history_entry = ARGV[3]
local deletes = ARGV[4] == '1'
local only_reserved = ARGV[5] == '1'
local removes_request = ARGV[6] == '1'
local skip_with_attachments = ARGV[7] == '1' and key_exists(queue .. ':attached')
local must_notify = has_waiters(queue)

-- A `target` is a job to cancel. It has the fields `id`, `location`, `retention_ms` and optionally
-- `failure_hook_arg`, the index of its push item in ARGV.

-- Stores a job as dead, after the caller has deleted its record or entry.
local function mark_dead(target, priority, meta, job, admission)
    local id = target.id
    journal_change(queue, job, admission, JOBQ_ADMISSION_NONE, JOBQ_JOB_EVENT_DEAD, reason)
    if history_entry ~= '' then
        meta.has_detail = true
        append_history(queue, id, history_entry)
    end
    release_unique_key(queue, unique_key_of(job), id)
    stop_awaiting(queue, id)

    store_dead(queue, id, priority, encode_meta(meta), job, reason, current_time(),
        target.retention_ms)
    if must_notify then
        notify_finished(queue, target.location, id)
    end
    if target.failure_hook_arg then
        store_failure_hook(target.failure_hook_arg)
    end
end

local function cancel_record(target)
    local record = read_record(queue, target.id)
    local is_cancellable = record and not record.is_corrupt and is_waiting(record)
    if only_reserved or not is_cancellable then
        return JOBQ_ENOTFOUND
    end

    if deletes then
        record.id = target.id
        delete_jobs(queue, {record})
    else
        delete_waiting_record(queue, target.id, record)
        local admission = admission_of(record.meta)
        mark_dead(target, record.priority, decode_meta(record.meta), record.job, admission)
    end
    return JOBQ_OK
end

-- A ready job may have run before, on a worker that died. delete_entry() also deletes the progress
-- and crash counts of that run, so they are read first and stored with the dead job.
local function mark_ready_job_dead(target, job, encoded_meta, delivery_count)
    local location = target.location
    local priority, entry_id = split_location(location)
    local meta = decode_meta(encoded_meta, entry_id, delivery_count)
    local rescue_counters = call('HGET', queue .. ':rescued', location)
    local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
    local admission = admission_of(current_meta(queue, location, encoded_meta))

    delete_entry(queue, location)
    if progress then
        call('HSET', queue .. ':detail', RESULT_PREFIX .. target.id, progress)
    end
    if rescue_counters then
        merge_rescue_counters(meta, rescue_counters)
    end
    mark_dead(target, priority, meta, job, admission)
end

-- Stores or removes the cancel request of a reserved job. A soft request never replaces a hard one.
local function update_request(location, encoded_meta)
    if request == JOBQ_CANCEL_NONE and not removes_request then
        return
    end
    local strongest = math.max(request, cancel_request(queue, location, encoded_meta))
    local new_request = removes_request and JOBQ_CANCEL_NONE or strongest
    allow_writes_at_maxmemory(queue)
    call('HSET', queue .. ':delivery', location, new_request)
end

local function cancel_entry(target)
    local location = target.location
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local job, encoded_meta = read_entry(stream, entry_id)
    if not job then
        return JOBQ_ENOTFOUND
    end

    local consumer, delivery_count = read_pending(stream, entry_id)
    if worker_of(consumer) then -- the job is reserved
        update_request(location, encoded_meta)
        return JOBQ_STILL_RESERVED
    elseif only_reserved then
        return JOBQ_ENOTFOUND
    end

    if deletes then
        delete_jobs(queue, {{id = target.id, location = location, job = job, meta = encoded_meta}})
    else
        mark_ready_job_dead(target, job, encoded_meta, delivery_count)
    end
    return JOBQ_OK
end

local function cancel(target)
    -- Every hash of attachments has AWAITED_FIELD, so this tests whether the job has any.
    local is_skipped = skip_with_attachments and
        call('HGET', attachments_key(queue, target.id), AWAITED_FIELD)
    if is_skipped or not target.location then
        return JOBQ_ENOTFOUND
    elseif target.location == IN_RECORDS then
        return cancel_record(target)
    end
    return cancel_entry(target)
end

local results = {}
local arg = FIRST_JOB_ARG
while ARGV[arg] do
    local id = ARGV[arg]
    local retention_ms = tonumber(ARGV[arg + 1])
    local has_hook = ARGV[arg + 2] == '1'
    local target = {id = id, location = locate(queue, id), retention_ms = retention_ms}
    arg = arg + ARGS_PER_JOB
    if has_hook then
        target.failure_hook_arg = arg
        arg = arg + RDS_ITEM_ARGS
    end
    results[#results + 1] = cancel(target)
end
return results
