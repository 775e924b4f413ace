-- SPDX-License-Identifier: MIT
--
-- Stores a batch of jobs, checking for each its id, guard, unique key and the capacity, in this
-- order. All guards are evaluated before anything is stored.
--
-- A guard is the application's Lua condition for storing a job. A successor is a job that waits for
-- a running job to release its unique key. A record is a delayed, blocked, done or dead job in the
-- hash :jobs; ready and reserved jobs are stream entries.
--
--   KEYS[1]    "{prefix:queue}" of the first item; on a Cluster all items are in that queue
--   ARGV[1]    1 if the client has registered the queue (routes.c); ignored on a single server
--   ARGV[2]    number of items
--   ARGV[3..]  the push items (includes/push_item.lua)
--   then       for each guard: index of its item (from 0), Lua source, number of arguments, and
--              the arguments
--
-- Returns nil if the queue must be registered first. Otherwise returns a flat list with three
-- values for each item whose result is not RDS_PUSH_STORED:
--   - the index of the item (from 0)
--   - the result (RDS_PUSH_* in ../constants.h)
--   - for RDS_PUSH_CONFLICT and RDS_PUSH_REPLACED, the id of the job that will run; otherwise ''

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/push_item"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/store_job"
--- @include "includes/streams"
--- @include "includes/user_script"

local is_registered, item_count, first_item_arg = ARGV[1] == '1', tonumber(ARGV[2]), 3

if IS_CLUSTER and not is_registered and call('EXISTS', KEYS[1] .. ':priorities') == 0 then
    return nil
end

-- Returns the job with another id, marked as custom so that it is checked for duplicates.
local function with_id(job, id)
    local format, flags, id_size = job:byte(1, 3)
    flags = has_custom_id(job) and flags or flags + RDS_CUSTOM_ID
    return string.char(format, flags, #id) .. job:sub(4, RDS_JOB_PREFIX_SIZE) .. id ..
        job:sub(RDS_JOB_PREFIX_SIZE + id_size + 1)
end

-- A replaced job keeps its deduplication window, and is tracked if either push requested that.
local function inherit_retention(old_job, job)
    local _, _, _, old_group_end, old_dedup_end = field_ends(old_job)
    if not old_dedup_end then
        return job
    end
    local _, _, _, group_end, dedup_end = field_ends(job)
    local flags = with_flag(flags_of(job), RDS_DEDUP, old_dedup_end > old_group_end)
    if has_flag(flags_of(old_job), RDS_TRACKED) then
        flags = with_flag(flags, RDS_TRACKED, true)
    end
    return job:sub(1, 1) .. string.char(flags) .. job:sub(3, group_end) ..
        old_job:sub(old_group_end + 1, old_dedup_end) .. job:sub(dedup_end + 1)
end

-- Repeated replacement may postpone a job by at most max_wait after its first push.
local function capped_due_time(item, now, enqueued_at)
    local latest = item.max_wait > 0 and enqueued_at + item.max_wait or math.huge
    return math.max(now, math.min(requested_due_time(item, now), latest))
end

local function add_successor(item, now)
    if not has_capacity(item) then
        return RDS_PUSH_QUEUE_FULL
    end
    local encoded_meta = encode_new_meta(item, now, capped_due_time(item, now, now))
    store_successor(item.queue, item.id, item.priority, encoded_meta, item.job)
    add_route(item.queue, item.id)
    call('HSET', item.queue .. ':successor', item.unique_key, item.id)
    return RDS_PUSH_REPLACED, item.id
end

-- Returns the job, metadata and admission flags of a stream entry, unless it is reserved or gone.
local function read_ready(queue, location)
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local consumer, delivery_count = read_pending(stream, entry_id)
    if worker_of(consumer) then
        return nil
    end
    local job, encoded_meta = read_entry(stream, entry_id)
    if job then
        local admission = admission_of(current_meta(queue, location, encoded_meta))
        return job, decode_meta(encoded_meta, entry_id, delivery_count), admission
    end
end

-- Gives the waiting job with the item's unique key the item's payload and due time. If the key's
-- owner is reserved, the item becomes its successor instead. Returns the result and the id of the
-- job that will run, or nil if the owner has already finished.
local function replace(item, owner)
    local queue, now = item.queue, current_time()
    local successor = call('HGET', queue .. ':successor', item.unique_key)
    local successor_record = successor and read_record(queue, successor)
    local id = successor_record and successor or owner
    local location = successor_record and IN_RECORDS or locate(queue, owner)
    local record, old_job, meta, admission

    if location == IN_RECORDS then
        record = successor_record or read_record(queue, id)
        if not is_waiting(record) then
            return nil
        end
        old_job, meta, admission = record.job, decode_meta(record.meta), admission_of(record.meta)
    elseif location then
        old_job, meta, admission = read_ready(queue, location)
    end
    -- The owner is reserved, was deleted manually, or has attachments.
    if not old_job or (id == owner and call('EXISTS', attachments_key(queue, id)) == 1) then
        return add_successor(item, now)
    end

    local due_at = capped_due_time(item, now, meta.enqueued_at)
    local job = with_id(inherit_retention(old_job, item.job), id)
    journal_change(queue, old_job, admission, 0)
    reset_attempts(meta, now, due_at)
    call('ZREM', queue .. ':retrying', id)
    call('HDEL', queue .. ':detail', RESULT_PREFIX .. id)
    delete_attachments(queue, id)

    if successor_record then
        store_successor(queue, id, item.priority, encode_meta(meta), job)
        return RDS_PUSH_REPLACED, id
    end
    if record then
        delete_waiting_record(queue, id, record)
    else
        delete_entry(queue, location)
    end
    if due_at > now then
        store_delayed(queue, id, item.priority, encode_meta(meta), job, due_at)
    else
        store_ready_or_blocked(queue, id, item.priority, encode_meta(meta), job)
    end
    return RDS_PUSH_REPLACED, id
end

-- Returns the result and, for RDS_PUSH_CONFLICT and RDS_PUSH_REPLACED, a job id.
local function push_item(item, guard_result)
    if has_duplicate_id(item) then
        return RDS_PUSH_ID_EXISTS
    elseif guard_result then
        return guard_result
    end
    local owner = item.unique_key and call('HGET', item.queue .. ':unique', item.unique_key)
    if owner and not item.max_wait then -- only a replacing push has max_wait
        return RDS_PUSH_CONFLICT, owner
    elseif owner then
        local result, id = replace(item, owner)
        if result then
            return result, id
        end
    end
    if not has_capacity(item) then
        return RDS_PUSH_QUEUE_FULL
    end
    store_item(item)
    return RDS_PUSH_STORED
end

-- Step 1: run the guards.
local guard_results, arg = {}, first_item_arg + RDS_ITEM_ARGS * item_count
while ARGV[arg] do
    local index, source, arg_count = tonumber(ARGV[arg]), ARGV[arg + 1], tonumber(ARGV[arg + 2])
    local item = read_item(first_item_arg + RDS_ITEM_ARGS * index)
    if has_duplicate_id(item) then
        -- This result is final even if the id expires meanwhile, because the guard has not run.
        guard_results[index] = RDS_PUSH_ID_EXISTS
    else
        local args = {unpack(ARGV, arg + 3, arg + 2 + arg_count)}
        local ok, value = run_user_script('guard', source, item.queue, args)
        if not ok then
            return value
        elseif not value or value == 0 then
            guard_results[index] = RDS_PUSH_GUARD_FALSE
        end
    end
    arg = arg + 3 + arg_count
end

-- Step 2: store the jobs.
fail_at_maxmemory(KEYS[1])
local reply = {}
for index = 0, item_count - 1 do
    local item = read_item(first_item_arg + RDS_ITEM_ARGS * index)
    local result, id = push_item(item, guard_results[index])
    if result ~= RDS_PUSH_STORED then
        append_all(reply, {index, result, id or ''})
    end
end
return reply
