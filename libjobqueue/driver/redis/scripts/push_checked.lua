-- SPDX-License-Identifier: MIT
--
-- Stores a batch of jobs. A job is rejected by the first of these checks that it fails:
--
--   1. Its id must be unused.
--   2. Its guard, an optional Lua condition from the application, must be true. All guards run
--      before anything is stored.
--   3. No other job may own its unique key, unless the push asks to replace that job (debouncing).
--   4. Its queue must have room.
--
-- For example, an application pushes "reindex product 7" after every edit, and asks to replace. If
-- the earlier job still waits, it gets the new payload and due time. If it is already running, the
-- new job becomes its "successor", which waits for the key. Further pushes replace the successor.
--
--   KEYS[1]    "{prefix:queue}" of the first item; on a Cluster all items are in that queue
--   ARGV[1]    1 if the client has registered the queue in the store-wide list, which this script
--              cannot do on a Cluster; ignored on a single server
--   ARGV[2]    number of items
--   ARGV[3..]  the items: one job each, with its options (includes/push_item.lua)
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

-- The key :priorities exists as long as the queue is registered.
if IS_CLUSTER and not is_registered and call('EXISTS', KEYS[1] .. ':priorities') == 0 then
    return nil
end

-- The next two functions edit an encoded job, which has this layout (includes/job.lua):
--
--   prefix | id | name | unique key | group | deduplication window (optional) | header | body
--
-- The prefix has a fixed size. Its first three bytes are the format, the flags and the id's length.

-- Returns the job with another id, marked as custom so that it is checked for duplicates.
local function with_id(job, id)
    local format, flags, id_size = job:byte(1, 3)
    flags = has_custom_id(job) and flags or flags + RDS_CUSTOM_ID
    return string.char(format, flags, #id) .. job:sub(4, RDS_JOB_PREFIX_SIZE) .. id ..
        job:sub(RDS_JOB_PREFIX_SIZE + id_size + 1)
end

-- Returns the encoded `job` with two settings of the job that it replaces: the deduplication window
-- (how long the id stays in use after the job ends), and RDS_TRACKED (keep the result) if that was
-- set. The window is the bytes between group_end and dedup_end, and may be absent.
local function inherit_retention(old_job, job)
    local _, _, _, old_group_end, old_dedup_end = field_ends(old_job)
    if not old_dedup_end then -- the old job is malformed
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

-- Returns the due time for a replacing item. Repeated replacement may postpone a job by at most
-- max_wait after its first push.
local function capped_due_time(item, now, enqueued_at)
    local latest = item.max_wait > 0 and enqueued_at + item.max_wait or math.huge
    return math.max(now, math.min(requested_due_time(item, now), latest))
end

-- Stores the item as the successor for its unique key. Returns RDS_PUSH_* and the job's id.
local function add_successor(item, now)
    if not ensure_stream_and_check_room(item) then
        return RDS_PUSH_QUEUE_FULL
    end
    local encoded_meta = encode_new_meta(item, now, capped_due_time(item, now, now))
    store_successor(item.queue, item.id, item.priority, encoded_meta, item.job)
    add_route(item.queue, item.id)
    call('HSET', item.queue .. ':successor', item.unique_key, item.id)
    return RDS_PUSH_REPLACED, item.id
end

-- Reads a job from its stream. Returns the job, its metadata and its admission flags (how it counts
-- against concurrency and rate limits), or nil if a worker has reserved it or it is gone.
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

-- Replaces the payload and due time of the job that waits under the item's unique key: the
-- successor if there is one, and otherwise `owner`. That job keeps its id. Returns RDS_PUSH_* and
-- the id of the job that will run, or nil if the owner has already finished.
local function replace(item, owner)
    local queue, now = item.queue, current_time()

    -- Find the job to replace. A ready or reserved job is in a stream. A job in any other state is
    -- a "record" in the hash :jobs.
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

    -- An owner that may have done part of its work is not replaced; the item runs after it. Such an
    -- owner is reserved (old_job is nil), or has attachments, such as the results of its steps.
    -- old_job is also nil if someone has deleted the owner from Redis by hand.
    if not old_job or (id == owner and call('EXISTS', attachments_key(queue, id)) == 1) then
        return add_successor(item, now)
    end

    -- Build the new job, and discard what the old job's attempts have left behind.
    local due_at = capped_due_time(item, now, meta.enqueued_at)
    local job = with_id(inherit_retention(old_job, item.job), id)
    journal_change(queue, old_job, admission, 0) -- frees the old job's place under its limits
    reset_attempts(meta, now, due_at)
    call('ZREM', queue .. ':retrying', id)
    call('HDEL', queue .. ':detail', RESULT_PREFIX .. id) -- its progress or result
    delete_attachments(queue, id)

    -- Store the new job in place of the old one.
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

-- Stores an item if possible. `rejection` is its result from step 1 below, if any. Returns the
-- result and, for RDS_PUSH_CONFLICT and RDS_PUSH_REPLACED, a job id.
local function push_item(item, rejection)
    if has_duplicate_id(item) then
        return RDS_PUSH_ID_EXISTS
    elseif rejection then
        return rejection
    end
    local owner = item.unique_key and call('HGET', item.queue .. ':unique', item.unique_key)
    if owner and not item.max_wait then -- only a replacing push has max_wait
        return RDS_PUSH_CONFLICT, owner
    elseif owner then
        local result, id = replace(item, owner)
        if result then
            return result, id
        end
        -- The owner has finished, so the item is stored as a new job.
    end
    if not ensure_stream_and_check_room(item) then
        return RDS_PUSH_QUEUE_FULL
    end
    store_item(item)
    return RDS_PUSH_STORED
end

-- Step 1: run the guards. `rejections` maps the index of each item that fails here to its result.
local rejections, guard_start = {}, first_item_arg + RDS_ITEM_ARGS * item_count
while ARGV[guard_start] do
    local index, source, arg_count =
        tonumber(ARGV[guard_start]), ARGV[guard_start + 1], tonumber(ARGV[guard_start + 2])
    local item = read_item(first_item_arg + RDS_ITEM_ARGS * index)
    if has_duplicate_id(item) then
        -- The guard is skipped, so the item must stay rejected even if its id is free by step 2.
        rejections[index] = RDS_PUSH_ID_EXISTS
    else
        local args = {unpack(ARGV, guard_start + 3, guard_start + 2 + arg_count)}
        local ok, value = run_user_script('guard', source, item.queue, args)
        if not ok then
            return value -- an error reply
        elseif not value or value == 0 then
            rejections[index] = RDS_PUSH_GUARD_FALSE
        end
    end
    guard_start = guard_start + 3 + arg_count
end

-- Step 2: store the jobs.
fail_at_maxmemory(KEYS[1])
local reply = {}
for index = 0, item_count - 1 do
    local item = read_item(first_item_arg + RDS_ITEM_ARGS * index)
    local result, id = push_item(item, rejections[index])
    if result ~= RDS_PUSH_STORED then
        append_all(reply, {index, result, id or ''})
    end
end
return reply
