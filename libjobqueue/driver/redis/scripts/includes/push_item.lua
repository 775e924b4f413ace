-- SPDX-License-Identifier: MIT
--
-- Reads and stores new jobs. Each is passed to a script as a push item of seven arguments:
--
--   1  "{prefix:queue}", the start of the queue's key names
--   2  priority; for an item that may replace the owner of its unique key, followed by "r" and
--      the maximum wait in milliseconds (0: unlimited)
--   3  job id
--   4  due time (0: use the delay)
--   5  delay in milliseconds
--   6  unique key, or ''
--   7  the encoded job

--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/routes"
--- @include "includes/store_job"

local ITEM_ARGS = 7

local function read_item(first_arg)
    local queue, priority, id, due_at, delay, unique_key, job =
        unpack(ARGV, first_arg, first_arg + ITEM_ARGS - 1)
    return {
        queue = queue, priority = priority:sub(1, 1), id = id, job = job,
        due_at = tonumber(due_at), delay = tonumber(delay),
        unique_key = unique_key ~= '' and unique_key,
        max_wait = #priority > 1 and tonumber(priority:sub(3)), -- as in "5r60000"
    }
end

local function requested_due_time(item, now)
    return item.due_at > 0 and item.due_at or now + item.delay
end

-- The stream of the item's priority must exist.
local function store_item(item)
    local queue, id = item.queue, item.id
    local now = (item.due_at > 0 or item.delay > 0) and current_time()
    local due_at = now and requested_due_time(item, now)
    if now and due_at > now then
        local encoded_meta = encode_meta(new_meta(now, due_at))
        store_delayed(queue, id, item.priority, encoded_meta, item.job, due_at)
    else
        call('HSET', queue .. ':ids', id, append_entry(queue, item.priority, item.job))
    end
    add_route(queue, id)
    if item.unique_key then
        call('HSET', queue .. ':unique', item.unique_key, id)
    end
end

-- Stores a failure-hook job (the callback for a job that has become dead), unless its id or unique
-- key is in use. On a Cluster its queue must be in the script's hash slot.
local function store_failure_hook(first_arg)
    local item = read_item(first_arg)
    if (has_custom_id(item.job) and locate(item.queue, item.id)) or
        (item.unique_key and call('HEXISTS', item.queue .. ':unique', item.unique_key) == 1) then
        return
    end
    ensure_stream(item.queue, item.priority)
    store_item(item)
end
