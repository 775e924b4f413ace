-- SPDX-License-Identifier: MIT
--
-- Checks and registers custom ids.

--- @include "includes/base"
--- @include "includes/routes"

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
