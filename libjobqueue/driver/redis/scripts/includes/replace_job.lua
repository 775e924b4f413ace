-- SPDX-License-Identifier: MIT
--
-- Implements debouncing: a pushed job (an `item`, see push_item.lua) replaces the job that owns its
-- unique key.
--
-- For example, an application pushes "reindex product 7" after every edit, and asks to replace. If
-- the earlier job still waits, it gets the new payload and due time. If it is already running, the
-- new job becomes its "successor", which waits for the key. Further pushes replace the successor.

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
--- @include "includes/store_ready"
--- @include "includes/store_record"
--- @include "includes/streams"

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
local function read_replaceable_entry(queue, location)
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
local function replace_by_unique_key(item, owner)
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
        old_job, meta, admission = read_replaceable_entry(queue, location)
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
