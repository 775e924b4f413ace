-- SPDX-License-Identifier: MIT
--
-- Handles a push item whose unique key belongs to another job, the owner.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/push_item"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/streams"

-- Stores the item as the job that waits for its unique key. The stream of its priority must exist.
local function add_successor(item, due_at)
    local encoded_meta = encode_new_meta(item, current_time(), due_at)
    store_successor(item.queue, item.id, item.priority, encoded_meta, item.job)
    add_route(item.queue, item.id)
    call('HSET', item.queue .. ':successor', item.unique_key, item.id)
end

local function has_cancel_request(queue, id)
    local location = locate(queue, id)
    if location == IN_RECORDS then
        return cancel_of(read_record(queue, id).meta) > JOBQ_CANCEL_NONE
    elseif not location then -- someone has deleted the job from Redis by hand
        return false
    end
    local priority, entry_id = split_location(location)
    local _, encoded_meta = read_entry(queue .. ':p' .. priority, entry_id)
    return cancel_request(queue, location, encoded_meta or '') > JOBQ_CANCEL_NONE
end

-- Whether no push may be merged into the job (JOBQ_DUPLICATE_KEEP).
local function is_ending(queue, id)
    return has_cancel_request(queue, id)
        or call('HEXISTS', attachments_key(queue, id), JOBQ_ENDING_KEY) == 1
end

-- Applies an item that does not replace. Returns RDS_PUSH_* and, for a conflict, the id of the job
-- that the item is a duplicate of.
local function keep_or_add_successor(item, owner)
    if not is_ending(item.queue, owner) then
        return RDS_PUSH_CONFLICT, owner
    end
    local successor = call('HGET', item.queue .. ':successor', item.unique_key)
    if successor then
        return RDS_PUSH_CONFLICT, successor
    end
    if not ensure_stream_and_check_room(item) and not item.ignores_capacity then
        return RDS_PUSH_QUEUE_FULL
    end
    add_successor(item, math.max(current_time(), requested_due_time(item, current_time())))
    return RDS_PUSH_STORED
end
