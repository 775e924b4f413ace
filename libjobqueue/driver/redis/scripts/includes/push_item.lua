-- SPDX-License-Identifier: MIT
--
-- Reads and stores new jobs. Each is passed to a script as a push item of seven arguments:
--
--   1  "{prefix:queue}"
--   2  priority, such as "5"
--   3  job id
--   4  due time (0: use the delay)
--   5  delay in milliseconds
--   6  unique key, or ''
--   7  the encoded job
--
-- A debounced push has a priority such as "5r60000". It replaces the job with the same unique key,
-- but postpones it to at most 60000 ms after the first push. That is `max_wait` (0: no limit).

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/job"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/streams"

-- Decodes the item that starts at ARGV[first_arg]. `unique_key` is false if it has none, and
-- `max_wait` is false unless it may replace another job.
local function read_item(first_arg)
    local queue, priority, id, due_at, delay, unique_key, job =
        unpack(ARGV, first_arg, first_arg + RDS_ITEM_ARGS - 1)
    return {
        queue = queue,
        priority = priority:sub(1, 1),
        id = id,
        job = job,
        due_at = tonumber(due_at),
        delay = tonumber(delay),
        unique_key = unique_key ~= '' and unique_key,
        max_wait = #priority > 1 and tonumber(priority:sub(3)), -- as in "5r60000"
    }
end

local function requested_due_time(item, now)
    if item.due_at > 0 then
        return item.due_at
    end
    return now + item.delay
end

-- Whether a job in any queue has the item's id. Only an id that the application chose can collide.
-- A job with that id whose retention has ended is deleted, and does not count.
local function has_duplicate_id(item)
    if not has_custom_id(item.job) then
        return false
    end
    if not IS_CLUSTER then -- on a Cluster the client has checked the other queues
        for name in candidate_queues(item.id) do
            if exists_after_expiring(queue_key(name), item.id) then
                return true
            end
        end
    end
    return exists_after_expiring(item.queue, item.id)
end

local capacities = {} -- by queue; 0 means unlimited

-- Creates the item's stream if necessary, and returns whether its queue has room for another job.
local function ensure_stream_and_check_room(item)
    local queue = item.queue
    ensure_stream(queue, item.priority)
    if not capacities[queue] then
        capacities[queue] = tonumber(call('GET', queue .. ':capacity')) or 0
    end
    return capacities[queue] == 0 or queue_size(queue) < capacities[queue]
end

-- Returns the metadata of a new delayed or blocked job. A new ready job is stored without any. The
-- sequence number keeps the jobs of a group in push order.
local function encode_new_meta(item, now, due_at)
    local sequence = 0
    if group_of(item.job) then
        sequence = next_sequence(item.queue)
    end
    return encode_meta(new_meta(now, due_at, sequence))
end

-- Stores an item without any checks. The stream of its priority must exist.
local function store_item(item)
    local queue = item.queue
    local id = item.id
    local has_due_time = item.due_at > 0 or item.delay > 0 -- otherwise the clock is not needed
    local due_at = has_due_time and requested_due_time(item, current_time())
    if has_due_time and due_at > current_time() then
        local encoded_meta = encode_new_meta(item, current_time(), due_at)
        store_delayed(queue, id, item.priority, encoded_meta, item.job, due_at)
    elseif group_of(item.job) then
        item.meta = encode_new_meta(item, current_time(), current_time())
        block_jobs(queue, {item})
    else
        promote_earlier_jobs(queue)
        local location = append_entry(queue, item.priority, item.job)
        call('HSET', queue .. ':ids', id, location)
    end

    add_route(queue, id)
    if item.unique_key then
        call('HSET', queue .. ':unique', item.unique_key, id)
    end
end

-- Stores a failure hook, unless its id or unique key is in use. On a Cluster its queue must be in
-- the script's hash slot.
local function store_failure_hook(first_arg)
    local item = read_item(first_arg)
    if has_custom_id(item.job) and locate(item.queue, item.id) then
        return
    end
    if item.unique_key and call('HEXISTS', item.queue .. ':unique', item.unique_key) == 1 then
        return
    end
    ensure_stream(item.queue, item.priority)
    store_item(item)
end
