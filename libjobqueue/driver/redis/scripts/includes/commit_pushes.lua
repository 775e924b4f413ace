-- SPDX-License-Identifier: MIT
--
-- Stores the pushes of a commit.

--- @include "includes/base"
--- @include "includes/push_item"
--- @include "includes/streams"

-- Returns the jobs in ARGV[first..last]. Each is an `item` (push_item.lua) with one further
-- argument, which says whether it may exceed the capacity.
local function read_commit_pushes(first, last)
    local items = {}
    for arg = first, last, RDS_ITEM_ARGS + 1 do
        local item = read_item(arg)
        item.ignores_capacity = ARGV[arg + RDS_ITEM_ARGS] == '1'
        items[#items + 1] = item
    end
    return items
end

-- Whether the queue's capacity allows all pushes. A push whose unique key is taken, also by an
-- earlier push of this commit, will be rejected and needs no room.
local function pushes_fit(queue, items)
    local capacity = tonumber(call('GET', queue .. ':capacity')) or 0
    local room = math.huge
    if capacity > 0 then
        room = capacity - queue_size(queue)
    end

    local pushed_keys = {}
    for _, item in ipairs(items) do
        local key = item.unique_key
        local is_duplicate = false
        if key then
            is_duplicate = pushed_keys[key] or call('HEXISTS', queue .. ':unique', key) == 1
        end
        if not is_duplicate then
            if room <= 0 and not item.ignores_capacity then
                return false
            end
            room = room - 1
            if key then
                pushed_keys[key] = true
            end
        end
    end
    return true
end

-- Stores a job if possible. Returns RDS_PUSH_* and, for a conflict, the id of the unique key's
-- owner.
local function store_unless_rejected(queue, item)
    local owner = item.unique_key and call('HGET', queue .. ':unique', item.unique_key)
    if has_duplicate_id(item) then
        return RDS_PUSH_ID_EXISTS
    elseif owner then
        return RDS_PUSH_CONFLICT, owner
    end

    local has_room = ensure_stream_and_check_room(item)
    if not has_room and not item.ignores_capacity then
        return RDS_PUSH_QUEUE_FULL
    end
    store_item(item)
    return RDS_PUSH_STORED
end

-- Stores the items. Returns a flat list of those that were rejected: index (from 0), RDS_PUSH_*,
-- and the owner of the unique key or ''.
local function store_commit_pushes(queue, items)
    local rejected_pushes = {}
    for i, item in ipairs(items) do
        local result, owner = store_unless_rejected(queue, item)
        if result ~= RDS_PUSH_STORED then
            append_all(rejected_pushes, {i - 1, result, owner or ''})
        end
    end
    return rejected_pushes
end
