-- SPDX-License-Identifier: MIT
--
-- Maintains the store-wide keys that list the queues and map a job id to its queue. A generated id
-- contains a tag (a short hash of its queue's name), which :tags maps to the queue. Any other id
-- has a route, an entry in :routes that names its queue.

--- @include "includes/base"

-- Maintenance removes unused queues and routes. It does not check a new one for this long, so that
-- the push that registered it can finish.
local FIRST_CHECK_DELAY_MS = 600000

-- These two functions convert between a queue's name and its base key, "{prefix:name}", in which
-- the characters %{}: are percent-encoded. The name "\1mail" stands for the internal queue that
-- runs the failure callbacks of "mail", and has the key "{prefix:mail}:hooks". Both must match
-- keys.c.
local function queue_key(name)
    local internal, plain = name:match('^(\1?)(.*)$')
    plain = plain:gsub('[%%{}:]', function(char) return string.format('%%%02X', char:byte()) end)
    return PREFIX:sub(1, -2) .. ':' .. plain .. (internal == '' and '}' or '}:hooks')
end

local function queue_name(queue)
    local name = queue:match(':(.-)}'):gsub('%%(%x%x)', function(hex)
        return string.char(tonumber(hex, 16))
    end)
    return queue:sub(-1) == '}' and name or '\1' .. name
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
    return #id == 36 and id:sub(25, 28) -- positions as in driver/queue_tag.h
end

-- Adds a queue name to, or removes it from, a field of :tags or :routes. A field holds one name
-- per line.
local function set_membership(key, field, name, is_member)
    local names = {is_member and name or nil}
    for other in (call('HGET', key, field) or ''):gmatch('[^\n]+') do
        if other ~= name then
            names[#names + 1] = other
        end
    end
    if names[1] then
        call('HSET', key, field, table.concat(names, '\n'))
    else
        call('HDEL', key, field)
    end
end

-- Iterates over the names of the queues that may contain a job id.
local function candidate_queues(id)
    local tagged = id_tag(id) and call('HGET', PREFIX .. ':tags', id_tag(id)) or ''
    return ((call('HGET', PREFIX .. ':routes', id) or '') .. '\n' .. tagged):gmatch('[^\n]+')
end

local function register_queue(name)
    call('ZADD', PREFIX .. ':queues', current_time() + FIRST_CHECK_DELAY_MS, name)
    set_membership(PREFIX .. ':tags', queue_tag(name), name, true)
end

-- The remaining functions update store-wide keys from a queue's script. On a Cluster those keys
-- are in another hash slot, and the client updates them instead.

local name_of_queue, tag_of_queue = {}, {} -- computed once per script, not per job

-- Stores a route for a job, unless the tag in its id already leads to the queue.
local function add_route(queue, id)
    if IS_CLUSTER then
        return
    elseif not name_of_queue[queue] then
        name_of_queue[queue] = queue_name(queue)
        tag_of_queue[queue] = queue_tag(name_of_queue[queue])
    end
    if id_tag(id) ~= tag_of_queue[queue] then
        call('HSET', PREFIX .. ':routes', id, name_of_queue[queue])
    end
end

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
