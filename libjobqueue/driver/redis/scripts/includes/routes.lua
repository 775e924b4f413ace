-- SPDX-License-Identifier: MIT
--
-- Maintains the store-wide keys through which clients find queues, and the queue of a job id.
--
-- For two jobs of the queue "mail", whose tag is eff3:
--
--   job id                                lookup that returns "mail"
--   0190a1b2-c3d4-7e5f-8a6b-eff312345678  HGET :tags eff3
--   order-7                               HGET :routes order-7

--- @include "includes/base"

-- Maintenance removes unused queues and routes. It does not check a new one for this long, so that
-- the push that registered it can finish.
local FIRST_CHECK_DELAY_MS = 600000

-- These two functions convert between a queue's `name` and its base key, as keys.c does. PREFIX is
-- "{prefix}".
--
--   mail     {prefix:mail}
--   eu:mail  {prefix:eu%3Amail}   the characters %{}: are percent-encoded
--   \1mail   {prefix:mail}:hooks  the internal queue that runs the failure callbacks of "mail"
local function queue_key(name)
    local hooks_marker, plain_name = name:match('^(\1?)(.*)$')
    local escaped_name = plain_name:gsub('[%%{}:]', function(char)
        return string.format('%%%02X', char:byte())
    end)
    local key = PREFIX:sub(1, -2) .. ':' .. escaped_name .. '}'
    return hooks_marker == '' and key or key .. ':hooks'
end

local function queue_name(queue)
    local escaped_name = queue:match(':(.-)}')
    local name = escaped_name:gsub('%%(%x%x)', function(hex)
        return string.char(tonumber(hex, 16))
    end)
    local is_hooks_queue = queue:sub(-1) ~= '}'
    return is_hooks_queue and '\1' .. name or name
end

-- Returns the four hexadecimal digits that generated ids contain. Must match jobq__queue_tag().
local function queue_tag(name)
    local hash = 0
    for i = 1, #name do
        hash = (hash * 257 + name:byte(i)) % 65521
    end
    return string.format('%04x', hash)
end

-- Returns the tag in an id, or false if the id does not have the length of a generated one (a
-- UUID).
local function id_tag(id)
    return #id == 36 and id:sub(25, 28) -- positions as in driver/common/queue_tag.h
end

-- Adds a queue name to, or removes it from, a field of :tags or :routes. A field holds one name
-- per line, because two queues can have the same tag, for example.
local function set_membership(key, field, name, is_member)
    local names = is_member and {name} or {}
    for other in (call('HGET', key, field) or ''):gmatch('[^\n]+') do
        if other ~= name then
            names[#names + 1] = other
        end
    end
    if #names > 0 then
        call('HSET', key, field, table.concat(names, '\n'))
    else
        call('HDEL', key, field)
    end
end

-- Iterates over the names of the queues that may contain a job id.
local function candidate_queues(id)
    local tag = id_tag(id)
    local names_by_tag = tag and call('HGET', PREFIX .. ':tags', tag) or ''
    local names_by_route = call('HGET', PREFIX .. ':routes', id) or ''
    return (names_by_route .. '\n' .. names_by_tag):gmatch('[^\n]+')
end

local function register_queue(name)
    call('ZADD', PREFIX .. ':queues', current_time() + FIRST_CHECK_DELAY_MS, name)
    set_membership(PREFIX .. ':tags', queue_tag(name), name, true)
end

-- The remaining functions update store-wide keys from a queue's script. On a Cluster those keys
-- are in another hash slot, and the client updates them instead.

-- Computed once per script, not per job.
local name_of_queue = {}
local tag_of_queue = {}

-- Stores a route for a job, unless the tag in its id already leads to the queue.
local function add_route(queue, id)
    if IS_CLUSTER then
        return
    end
    if not name_of_queue[queue] then
        name_of_queue[queue] = queue_name(queue)
        tag_of_queue[queue] = queue_tag(name_of_queue[queue])
    end
    if id_tag(id) ~= tag_of_queue[queue] then
        call('HSET', PREFIX .. ':routes', id, name_of_queue[queue])
    end
end

-- The arguments are job ids.
local function remove_routes(...)
    if not IS_CLUSTER then
        call('HDEL', PREFIX .. ':routes', ...)
    end
end

-- Makes the queue due for maintenance at `time`, unless it is due earlier.
local function schedule_maintenance(queue, time)
    if not IS_CLUSTER then
        call('ZADD', PREFIX .. ':due', 'LT', time, queue_name(queue))
    end
end

-- ---- batches of custom ids ----------------------------------------------------------------------

local function has_any_field(key, fields)
    for _, value in ipairs(call('HMGET', key, unpack(fields))) do
        if value then
            return true
        end
    end
    return false
end

-- Returns false if all custom ids are certainly unused, in all queues. Otherwise each needs a
-- closer look. One that contains a known tag could equal a generated id.
local function may_have_duplicate(queue, ids)
    local is_seen = {}
    local tags = {}
    for _, id in ipairs(ids) do
        if is_seen[id] or id:find('^malformed%-') then -- undecodable jobs are given such ids
            return true
        end
        is_seen[id] = true
        local tag = id_tag(id)
        if tag then
            tags[#tags + 1] = tag
        end
    end
    return has_any_field(PREFIX .. ':routes', ids) or
        has_any_field(queue .. ':ids', ids) or
        has_any_field(queue .. ':jobs', ids) or
        (#tags > 0 and has_any_field(PREFIX .. ':tags', tags))
end

-- Records that the first `count` of the ids are in `queue`.
local function register_custom_ids(queue, ids, count)
    local name = queue_name(queue)
    local ids_and_names = {}
    for i = 1, count do
        ids_and_names[2 * i - 1] = ids[i]
        ids_and_names[2 * i] = name
    end
    call('HSET', PREFIX .. ':routes', unpack(ids_and_names))
end
