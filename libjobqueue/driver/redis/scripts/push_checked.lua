-- SPDX-License-Identifier: MIT
--
-- Stores a batch of jobs. A job is rejected by the first of these checks that it fails:
--
--   1. Its id must be unused.
--   2. Its guard must be true. All guards run before anything is stored.
--   3. No other job may own its unique key, unless the push asks to replace that job (debouncing).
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

--- @include "includes/base"
--- @include "includes/push_item"
--- @include "includes/replace_job"
--- @include "includes/user_script"

local is_registered = ARGV[1] == '1'
local item_count = tonumber(ARGV[2])
local first_item_arg = 3

-- The key :priorities exists as long as the queue is registered.
if IS_CLUSTER and not is_registered and call('EXISTS', KEYS[1] .. ':priorities') == 0 then
    return nil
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
    if owner then
        local wants_to_replace = item.max_wait -- only a replacing push has this option
        if not wants_to_replace then
            return RDS_PUSH_CONFLICT, owner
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
