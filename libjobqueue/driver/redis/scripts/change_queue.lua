-- SPDX-License-Identifier: MIT
--
-- Moves waiting or dead jobs to another queue, with their errors, results, attachments and unique
-- keys. This cannot run on a Cluster, where the two queues are in different hash slots.
--
--   KEYS[1..2]  "{prefix:queue}", the start of the key names of the source and of the target
--   ARGV[1]     1 to act on dead jobs instead of waiting ones
--   ARGV[2]     1 for a dry run
--   ARGV[3..]   for each job:
--                 - its id
--                 - its fence as the caller read it; a job with attachments that
--                   has run since then is not moved
--                 - the latest due time that it may have afterwards; this applies only to a job
--                   that waits, or has waited, for a limit of the source
--
-- Returns one result per job:
--   0               it was moved
--   JOBQ_ENOTFOUND  the source has no such job in that state, or see the fence above
--   JOBQ_EPENDING   it is a successor or has one, and the two must stay in one queue
--   JOBQ_EEXISTS    its unique key is taken in the target
--
-- Terms:
--   record       a delayed, blocked, done or dead job, stored in the hash :jobs
--   attachments  values stored with a job, such as saved step results and signals
--   fence        a job's total number of deliveries, which is never reset
--   successor    a job that waits for another job to release its unique key
--   group        a name, such as a customer, that jobs share for concurrency and rate limits
--   admission    flags that say how a job counts against concurrency and rate limits, or 0
--   journal      the queue's log of job events, from which workers update limits and flows

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_job"
--- @include "includes/streams"

local source, target, moves_dead, dry_run = KEYS[1], KEYS[2], ARGV[1] == '1', ARGV[2] == '1'
local DEFAULT_GROUP = '\1' -- a queue with limits gives this group to jobs that have none

-- Reads a ready job from its stream, and returns it as a record with the extra fields `location`
-- ("priority:entry id") and `progress`. Returns nil if the job is reserved or gone. The record
-- includes the counters and cancel request of earlier deliveries.
local function read_ready(id, location)
    local priority, entry_id = split_location(location)
    local job, encoded_meta = read_entry(source .. ':p' .. priority, entry_id)
    local consumer, delivery_count = read_pending(source .. ':p' .. priority, entry_id)
    if not job or worker_of(consumer) then
        return nil
    end

    encoded_meta = redelivery_meta(source, priority, entry_id, job, encoded_meta)
    local meta = decode_meta(encoded_meta, entry_id, delivery_count)
    local rescue_counters = call('HGET', source .. ':rescued', location)
    local progress = call('HGET', source .. ':delivery', PROGRESS_PREFIX .. location)
    if rescue_counters then
        merge_rescue_counters(meta, rescue_counters)
    end
    meta.has_detail = meta.has_detail or progress
    meta.has_attachments = meta.fence > 0 and job_has_attachments(source, id)
    meta = encode_meta(meta, cancel_request(source, location, encoded_meta))
    return {
        state = JOBQ_READY, location = location, priority = priority % RDS_PRIORITIES, job = job,
        meta = with_admission(meta, admission_of(encoded_meta)), progress = progress,
    }
end

-- Returns the record of a job in the source, or a false value unless it is in the requested state.
local function read_job(id)
    local location = locate(source, id)
    if moves_dead then
        return read_dead_record(source, id)
    elseif location ~= IN_RECORDS then
        return location and read_ready(id, location)
    end
    local record = read_record(source, id)
    return is_waiting(record) and record
end

-- Returns an error code if the job's unique key prevents the move. Otherwise returns 0, and the key
-- if the job owns it.
local function check_unique_key(id, job)
    local key = unique_key_of(job)
    local is_owner = key and call('HGET', source .. ':unique', key) == id
    local successor = key and call('HGET', source .. ':successor', key)
    if successor and (is_owner or successor == id) then
        return JOBQ_EPENDING
    elseif is_owner and call('HEXISTS', target .. ':unique', key) == 1 then
        return JOBQ_EEXISTS
    end
    return 0, is_owner and key
end

-- Moves a field between the queues' hashes with the suffix `hash`. Returns its value, or false.
local function move_field(hash, field)
    local value = call('HGET', source .. hash, field)
    if value then
        call('HSET', target .. hash, field, value)
        call('HDEL', source .. hash, field)
    end
    return value
end

-- Moves what is stored apart from the job itself: its error, history, result, attachments and
-- unique key, and its route (the mapping from its id to its queue).
local function move_data(id, record, owned_key)
    for _, field in ipairs({detail_fields(id)}) do
        move_field(':detail', field)
    end
    if record.progress then
        call('HSET', target .. ':detail', RESULT_PREFIX .. id, record.progress)
    end
    if move_field(':attached', id) and key_exists(attachments_key(source, id)) then
        call('RENAME', attachments_key(source, id), attachments_key(target, id))
    end
    if owned_key then
        move_field(':unique', owned_key)
    end
    remove_routes(id)
    add_route(target, id)
end

-- Returns the job with the group that it was pushed with. The source's limits may have given it the
-- default group, or appended a suffix that starts with JOBQ_LANE_SEPARATOR.
local function with_pushed_group(job, id)
    local group = (group_of(job) or ''):match('^[^' .. string.char(JOBQ_LANE_SEPARATOR) .. ']*')
    if group ~= '' and group ~= DEFAULT_GROUP then
        return with_group(job, id, group)
    end
    return with_job_flag(with_group(job, id, ''), RDS_GROUP, false)
end

-- Moves a dead job, keeping its time of death (record.time) and its retention. A job that is not in
-- :expiry gets a retention of 0, which means unlimited.
local function move_dead(id, record)
    local expires_at = tonumber(call('ZSCORE', source .. ':expiry', id)) or record.time
    store_dead(target, id, record.priority, record.meta, with_pushed_group(record.job, id),
        record.reason, record.time, expires_at - record.time)
    delete_finished_record(source, id)
end

-- Moves a ready, delayed or blocked job. It stops counting against the source's limits.
local function move_waiting(id, record, latest_at)
    local admission, due_at = admission_of(record.meta), available_time_of(record.meta)
    if record.state == JOBQ_BLOCKED or has_flag(admission, JOBQ_ADMISSION_ADMITTED) then
        due_at = math.min(due_at, latest_at)
    end
    local meta = with_admission(with_available_time(record.meta, due_at), 0)
    local job = with_pushed_group(record.job, id)
    if reported_state(record, current_time()) == JOBQ_DELAYED then
        store_delayed(target, id, record.priority, meta, job, due_at)
    else
        store_ready_or_blocked(target, id, record.priority, meta, job)
    end
    if call('ZREM', source .. ':retrying', id) == 1 then
        update_retrying(target, {[id] = decode_meta(meta)})
    end

    journal_change(source, record.job, admission, 0)
    if record.location then
        delete_entry(source, record.location)
        call('HDEL', source .. ':ids', id)
    else
        delete_waiting_record(source, id, record)
    end
    if has_waiters(source) then -- clients that wait for the job's result must look for it again
        notify_finished(source, record.location or IN_RECORDS, id)
    end
end

-- Moves one job, and returns its result.
local function move(id, fence, latest_at)
    local record = read_job(id)
    if not record or
        (decode_meta(record.meta).fence > fence and job_has_attachments(source, id)) then
        return JOBQ_ENOTFOUND
    end

    local result, owned_key = check_unique_key(id, record.job)
    if result == 0 and not dry_run then
        allow_writes_at_maxmemory(source) -- the move may be what lets workers drain the server
        ensure_stream(target, record.priority) -- also registers the queue
        move_data(id, record, owned_key)
        if moves_dead then
            move_dead(id, record)
        else
            move_waiting(id, record, latest_at)
        end
    end
    return result
end

local results = {}
for arg = 3, #ARGV, 3 do
    results[#results + 1] = move(ARGV[arg], tonumber(ARGV[arg + 1]), tonumber(ARGV[arg + 2]))
end
return results
