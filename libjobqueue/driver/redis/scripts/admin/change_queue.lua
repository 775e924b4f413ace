-- SPDX-License-Identifier: MIT
--
-- Moves waiting or dead jobs to another queue, with their errors, results, attachments and unique
-- keys. This cannot run on a Cluster, where the two queues are in different hash slots.
--
--   KEYS[1..2]  "{prefix:queue}" of the source and of the target
--   ARGV[1]     1 to act on dead jobs instead of waiting ones
--   ARGV[2]     1 for a dry run
--   ARGV[3..]   for each job:
--                 - its id
--                 - its fence as the caller read it
--                 - the due time with which it keeps its place in line (see due_time_in_target)
--
-- Returns one result per job:
--   JOBQ_OK         it was moved
--   JOBQ_ENOTFOUND  the source has no such job in that state, or it may have changed (see move)
--   JOBQ_EPENDING   it shares its unique key with another job, so the two must stay in one queue
--   JOBQ_EEXISTS    its unique key is taken in the target
--
-- The script reads each job into a record, stores that in the target, and deletes the original.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/waiting_job"

local FIRST_JOB_ARG = 3
local ARGS_PER_JOB = 3

local source = KEYS[1]
local target = KEYS[2]
local moves_dead = ARGV[1] == '1'
local dry_run = ARGV[2] == '1'

-- Returns JOBQ_OK unless the job's unique key prevents the move, and whether the job owns that key.
local function check_unique_key(id, key)
    if not key then
        return JOBQ_OK, false
    end
    local is_owner = call('HGET', source .. ':unique', key) == id
    local successor = call('HGET', source .. ':successor', key)
    if successor and (is_owner or successor == id) then
        return JOBQ_EPENDING, is_owner
    elseif is_owner and call('HEXISTS', target .. ':unique', key) == 1 then
        return JOBQ_EEXISTS, is_owner
    end
    return JOBQ_OK, is_owner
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

-- Moves what is stored apart from the job itself.
local function move_data(id, record, owns_unique_key)
    for _, field in ipairs({detail_fields(id)}) do
        move_field(':detail', field)
    end
    if record.progress then
        call('HSET', target .. ':detail', RESULT_PREFIX .. id, record.progress)
    end
    local has_attachments = move_field(':attached', id)
    if has_attachments and key_exists(attachments_key(source, id)) then
        call('RENAME', attachments_key(source, id), attachments_key(target, id))
    end
    if owns_unique_key then
        move_field(':unique', unique_key_of(record.job))
    end
    remove_routes(id)
    add_route(target, id)
end

-- Moves a dead job, keeping its time of death and its retention.
local function move_dead(id, record)
    local died_at = record.time
    local expires_at = tonumber(call('ZSCORE', source .. ':expiry', id))
    local retention_ms = expires_at and expires_at - died_at or 0 -- 0: unlimited
    local job = with_original_group(record.job, id)
    store_dead(target, id, record.priority, record.meta, job, record.reason, died_at, retention_ms)
    delete_finished_record(source, id)
end

-- Suppose that A was pushed at 10:00 and B at 10:01, and A's retry became due at 10:05. A can still
-- be ahead of B, because it was admitted or put first in line. The move loses that status, so the
-- caller passes 10:00 as latest_due_at to keep A ahead.
local function due_time_in_target(record, latest_due_at)
    local due_at = available_time_of(record.meta)
    local is_admitted = has_flag(admission_of(record.meta), JOBQ_ADMISSION_ADMITTED)
    if is_admitted or record.state == JOBQ_BLOCKED then
        return math.min(due_at, latest_due_at)
    end
    return due_at
end

-- Stores a ready, delayed or blocked job in the target, whose limits it has yet to pass.
local function store_waiting_in_target(id, record, due_at)
    local meta = with_admission(with_available_time(record.meta, due_at), JOBQ_ADMISSION_NONE)
    local job = with_original_group(record.job, id)
    if reported_state(record, current_time()) == JOBQ_DELAYED then
        store_delayed(target, id, record.priority, meta, job, due_at)
    else
        store_ready_or_blocked(target, id, record.priority, meta, job)
    end
    if call('ZREM', source .. ':retrying', id) == 1 then
        update_retrying(target, {[id] = decode_meta(meta)})
    end
end

local function move(id, fence_when_read, latest_due_at)
    local read_job = moves_dead and read_dead_record or read_waiting_job
    local record = read_job(source, id)
    if not record then
        return JOBQ_ENOTFOUND
    end

    -- A job that has started child jobs must stay, because they report to its queue. The caller has
    -- ruled that out by reading the job's attachments. If the job has run since then and has
    -- attachments, that check is out of date.
    local has_run_since = decode_meta(record.meta).fence > fence_when_read
    if has_run_since and job_has_attachments(source, id) then
        return JOBQ_ENOTFOUND
    end

    local result, owns_unique_key = check_unique_key(id, unique_key_of(record.job))
    if result ~= JOBQ_OK or dry_run then
        return result
    end

    allow_writes_at_maxmemory(source) -- the move may be what lets workers drain the server
    ensure_stream(target, record.priority) -- also registers the queue
    move_data(id, record, owns_unique_key)
    if moves_dead then
        move_dead(id, record)
    else
        store_waiting_in_target(id, record, due_time_in_target(record, latest_due_at))
        delete_waiting_job(source, id, record)
    end
    return JOBQ_OK
end

local results = {}
for arg = FIRST_JOB_ARG, #ARGV, ARGS_PER_JOB do
    local id, fence, latest_due_at = unpack(ARGV, arg, arg + ARGS_PER_JOB - 1)
    results[#results + 1] = move(id, tonumber(fence), tonumber(latest_due_at))
end
return results
