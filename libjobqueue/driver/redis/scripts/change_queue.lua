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
--                 - its fence (total number of deliveries) as the caller read it
--                 - latest_due_at, to which the job may be backdated; see move_waiting
--
-- Returns one result per job:
--   0               it was moved
--   JOBQ_ENOTFOUND  the source has no such job in that state, or it may have changed (see move)
--   JOBQ_EPENDING   it shares its unique key with another job, so the two must stay in one queue
--   JOBQ_EEXISTS    its unique key is taken in the target
--
-- A ready job is an entry of a stream. A job that is delayed, dead or blocked (held back by a
-- concurrency or rate limit) is a "record" in the hash :jobs. The script reads either kind into a
-- record, stores that in the target, and deletes the original. In a record, `job` is the encoded
-- job as it was pushed, and `meta` encodes what changes, such as its counters and due time.
-- Attachments are further values that are stored with a job, such as the results of its steps.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/entry_record"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/store_record"

local source, target, moves_dead, dry_run = KEYS[1], KEYS[2], ARGV[1] == '1', ARGV[2] == '1'
local DEFAULT_GROUP = '\1' -- a queue with limits gives this group to jobs that have none

-- Returns the record of a job in the source, or a false value unless it is in the requested state.
-- The record of a ready job also has its `location` in the stream, and its `progress`.
local function read_job(id)
    local location = locate(source, id)
    if moves_dead then
        return read_dead_record(source, id)
    elseif location ~= IN_RECORDS then -- it is in a stream, or does not exist (nil)
        return location and read_entry_as_record(source, id, location)
    end
    local record = read_record(source, id)
    return is_waiting(record) and record
end

-- Returns an error code if the job's unique key prevents the move. Otherwise returns 0, and the key
-- if the job owns it. A key's successor is the job that waits for the owner to release the key.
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

-- Returns the job with the group, such as a customer, that it was pushed with. To apply its limits,
-- the source may have given the job the default group, or appended JOBQ_LANE_SEPARATOR and a suffix
-- to its group. Neither means anything in the target, which has its own limits.
local function with_pushed_group(job, id)
    local group = (group_of(job) or ''):match('^[^' .. string.char(JOBQ_LANE_SEPARATOR) .. ']*')
    if group ~= '' and group ~= DEFAULT_GROUP then
        return with_group(job, id, group)
    end
    return with_job_flag(with_group(job, id, ''), RDS_GROUP, false) -- no group
end

-- Moves a dead job, keeping its time of death (record.time) and its retention. A job that is not in
-- :expiry gets a retention of 0, which means unlimited.
local function move_dead(id, record)
    local expires_at = tonumber(call('ZSCORE', source .. ':expiry', id)) or record.time
    store_dead(target, id, record.priority, record.meta, with_pushed_group(record.job, id),
        record.reason, record.time, expires_at - record.time)
    delete_finished_record(source, id)
end

-- Moves a ready, delayed or blocked job. It has yet to pass the target's limits, so its admission
-- flags are cleared to 0.
local function move_waiting(id, record, latest_due_at)
    local admission, due_at = admission_of(record.meta), available_time_of(record.meta)
    -- Suppose that A was pushed at 10:00 and B at 10:01, and A's retry became due at 10:05. A can
    -- still be ahead of B, because a limit has let it through or put it first in line. The move
    -- loses that status, so the caller passes 10:00 as latest_due_at to keep A ahead.
    if record.state == JOBQ_BLOCKED or has_flag(admission, JOBQ_ADMISSION_ADMITTED) then
        due_at = math.min(due_at, latest_due_at)
    end
    local meta = with_admission(with_available_time(record.meta, due_at), 0)
    local job = with_pushed_group(record.job, id)
    if reported_state(record, current_time()) == JOBQ_DELAYED then
        store_delayed(target, id, record.priority, meta, job, due_at)
    else
        store_ready_or_blocked(target, id, record.priority, meta, job)
    end
    -- :retrying is the index of the jobs that wait after a failed attempt.
    if call('ZREM', source .. ':retrying', id) == 1 then
        update_retrying(target, {[id] = decode_meta(meta)})
    end

    -- Tell the source's workers that the job's share of the limits is free, and delete the job.
    journal_change(source, record.job, admission, 0)
    if record.location then -- it came from a stream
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
local function move(id, fence, latest_due_at)
    local record = read_job(id)
    -- A job that has started child jobs must stay, because they report to its queue. The caller has
    -- ruled that out by reading the job's attachments. If the job has run since then (its fence has
    -- grown) and has attachments, that check is out of date.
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
            move_waiting(id, record, latest_due_at)
        end
    end
    return result
end

local results = {}
for arg = 3, #ARGV, 3 do
    results[#results + 1] = move(ARGV[arg], tonumber(ARGV[arg + 1]), tonumber(ARGV[arg + 2]))
end
return results
