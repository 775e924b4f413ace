-- SPDX-License-Identifier: MIT
--
-- Stores a batch of jobs. A job is rejected by the first of these checks that it fails:
--
--   1. Its id must be unused.
--   2. Its guard must be true. All guards run before anything is stored.
--   3. No other job may own its unique key, unless that job is ending, or the push asks to
--      replace it (debouncing).
--   4. Its queue must have room.
--
--   KEYS[1]    "{prefix:queue}" of the first item; on a Cluster all items are in that queue
--   ARGV[1]    1 if the client has registered the queue (Cluster only)
--   ARGV[2]    number of items
--   ARGV[3..]  the items: one job each, with its options (includes/push_item.lua)
--   then       for each guard: index of its item (from 0), Lua source, number of arguments, and
--              the arguments
--
-- Returns nil if the queue must be registered first. Otherwise returns a flat list with three
-- values for each item whose result is not RDS_PUSH_STORED:
--   - the index of the item (from 0)
--   - the result (RDS_PUSH_*)
--   - for RDS_PUSH_CONFLICT and RDS_PUSH_REPLACED, the id of the job that will run; otherwise ''

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/duplicates"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/push_item"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/streams"
--- @include "includes/user_script"

local is_registered = ARGV[1] == '1'
local item_count = tonumber(ARGV[2])
local first_item_arg = 3

-- The key :priorities exists as long as the queue is registered.
if IS_CLUSTER and not is_registered and call('EXISTS', KEYS[1] .. ':priorities') == 0 then
    return nil
end

-- ---- replacing a job ----------------------------------------------------------------------------

-- An application pushes "reindex product 7" after every edit, and asks to replace. If the earlier
-- job still waits, it gets the new payload and due time. If it is already running, the new job
-- becomes its "successor", which waits for the key. Further pushes replace the successor.

-- Returns the due time for a replacing item. Repeated replacement may postpone a job by at most
-- max_wait after its first push.
local function capped_due_time(item, now, enqueued_at)
    local due_at = requested_due_time(item, now)
    if item.max_wait > 0 then
        due_at = math.min(due_at, enqueued_at + item.max_wait)
    end
    return math.max(now, due_at)
end

-- The next two functions return the job to replace, with its metadata decoded.

local function old_job_from_record(record)
    return {
        job = record.job,
        meta = decode_meta(record.meta),
        admission = admission_of(record.meta),
    }
end

-- Returns nil if the job is reserved or gone.
local function old_job_from_stream(queue, location)
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local consumer, delivery_count = read_pending(stream, entry_id)
    if worker_of(consumer) then
        return nil
    end
    local job, encoded_meta = read_entry(stream, entry_id)
    if not job then
        return nil
    end
    return {
        job = job,
        meta = decode_meta(encoded_meta, entry_id, delivery_count),
        admission = admission_of(current_meta(queue, location, encoded_meta)),
    }
end

-- Discards what the old job's attempts have left behind. Returns the job to store in its place,
-- with its encoded metadata and due time.
local function prepare_replacement(item, id, old, now)
    local queue = item.queue
    journal_change(queue, old.job, old.admission, JOBQ_ADMISSION_NONE)
    call('ZREM', queue .. ':retrying', id)
    call('HDEL', queue .. ':detail', RESULT_PREFIX .. id)
    delete_attachments(queue, id)

    local job = with_id(inherit_retention(old.job, item.job), id)
    local due_at = capped_due_time(item, now, old.meta.enqueued_at)
    reset_attempts(old.meta, now, due_at)
    return job, encode_meta(old.meta), due_at
end

-- Replaces the job `id`, which owns the key and has no successor. Returns the result for
-- replace_by_unique_key().
local function replace_key_owner(item, id, now)
    local queue = item.queue
    local location = locate(queue, id) -- nil if someone has deleted the job from Redis by hand
    local record, old
    if location == IN_RECORDS then
        record = read_record(queue, id)
        if not is_waiting(record) then
            return nil
        end
        old = old_job_from_record(record)
    elseif location then
        old = old_job_from_stream(queue, location)
    end

    -- An owner that may have done part of its work is not replaced; the item runs after it. Such an
    -- owner is reserved (`old` is nil), or has attachments, such as the results of its steps.
    if not old or call('EXISTS', attachments_key(queue, id)) == 1 then
        if not ensure_stream_and_check_room(item) then
            return RDS_PUSH_QUEUE_FULL
        end
        add_successor(item, capped_due_time(item, now, now))
        return RDS_PUSH_REPLACED, item.id
    end

    local job, encoded_meta, due_at = prepare_replacement(item, id, old, now)
    if record then
        delete_waiting_record(queue, id, record)
    else
        delete_entry(queue, location)
    end
    if due_at > now then
        store_delayed(queue, id, item.priority, encoded_meta, job, due_at)
    else
        store_ready_or_blocked(queue, id, item.priority, encoded_meta, job)
    end
    return RDS_PUSH_REPLACED, id
end

-- Replaces the payload and due time of the job that waits under the item's unique key: the
-- successor if there is one, and otherwise `owner`. That job keeps its id. Returns RDS_PUSH_* and
-- the id of the job that will run, or nil if the job to replace has already finished.
local function replace_by_unique_key(item, owner)
    local queue = item.queue
    local now = current_time()
    local successor = call('HGET', queue .. ':successor', item.unique_key)
    local record = successor and read_record(queue, successor)
    if not record then
        return replace_key_owner(item, owner, now)
    elseif not is_waiting(record) then
        return nil
    end

    local job, encoded_meta = prepare_replacement(item, successor, old_job_from_record(record), now)
    store_successor(queue, successor, item.priority, encoded_meta, job)
    return RDS_PUSH_REPLACED, successor
end

-- ---- storing the items --------------------------------------------------------------------------

-- Stores an item if possible. `rejection` is its result from step 1 below, if any. Returns the
-- result and, for RDS_PUSH_CONFLICT and RDS_PUSH_REPLACED, a job id.
local function push_item(item, rejection)
    if has_duplicate_id(item) then
        return RDS_PUSH_ID_EXISTS
    elseif rejection then
        return rejection
    end
    local owner = item.unique_key and call('HGET', item.queue .. ':unique', item.unique_key)
    if owner then
        local wants_to_replace = item.max_wait -- only a replacing push has this option
        if not wants_to_replace then
            return keep_or_add_successor(item, owner)
        end
        local result, id = replace_by_unique_key(item, owner)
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
local rejections = {}
local guard_start = first_item_arg + RDS_ITEM_ARGS * item_count
while ARGV[guard_start] do
    local index = tonumber(ARGV[guard_start])
    local source = ARGV[guard_start + 1]
    local arg_count = tonumber(ARGV[guard_start + 2])
    local first_arg = guard_start + 3
    local last_arg = first_arg + arg_count - 1

    local item = read_item(first_item_arg + RDS_ITEM_ARGS * index)
    if has_duplicate_id(item) then
        -- The guard is skipped, so the item must stay rejected even if its id is free by step 2.
        rejections[index] = RDS_PUSH_ID_EXISTS
    else
        local args = {unpack(ARGV, first_arg, last_arg)}
        local ok, value = run_user_script('guard', source, item.queue, args)
        if not ok then
            return value -- an error reply
        elseif not value or value == 0 then
            rejections[index] = RDS_PUSH_GUARD_FALSE
        end
    end
    guard_start = last_arg + 1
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
