-- SPDX-License-Identifier: MIT
--
-- Stores jobs of one priority. This is the fast path for jobs without a unique key, delay or
-- condition. push_checked.lua handles all other pushes. Jobs that have a group become blocked: they
-- wait until the coordinator admits them.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    priority
--   ARGV[2]    1 if all jobs have a group, 0 if none has
--   ARGV[3]    1 if all ids are custom (never on a Cluster), 0 if all are generated
--   ARGV[4..]  the job ids, and then the encoded jobs in the same order
--
-- Returns the number of jobs stored (the others exceed the capacity). Returns nil and stores
-- nothing if the stream does not exist yet, or if a custom id may be in use.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/routes"
--- @include "includes/streams"

local FIRST_ID_ARG = 4
local queue, priority = KEYS[1], ARGV[1]
local have_groups, have_custom_ids = ARGV[2] == '1', ARGV[3] == '1'
local count = (#ARGV - FIRST_ID_ARG + 1) / 2
local first_job_arg = FIRST_ID_ARG + count

local used_priorities, capacity = unpack(call('MGET', queue .. ':priorities', queue .. ':capacity'))
if not used_priorities or not used_priorities:find(priority, 1, true) then
    return nil
end

if have_custom_ids then
    local function has_any(key, ...)
        for _, value in ipairs(call('HMGET', key, ...)) do
            if value then
                return true
            end
        end
    end
    local ids, is_seen, tags = {unpack(ARGV, FIRST_ID_ARG, first_job_arg - 1)}, {}, {}
    for _, id in ipairs(ids) do
        if is_seen[id] or id:find('^malformed%-') then -- see includes/locate.lua
            return nil
        end
        is_seen[id], tags[#tags + 1] = true, id_tag(id) or nil
    end
    if has_any(PREFIX .. ':routes', unpack(ids)) or has_any(queue .. ':ids', unpack(ids)) or
        has_any(queue .. ':jobs', unpack(ids)) or
        (tags[1] and has_any(PREFIX .. ':tags', unpack(tags))) then
        return nil
    end
end

if (tonumber(capacity) or 0) > 0 then
    count = math.min(count, capacity - queue_size(queue))
    if count <= 0 then
        return 0
    end
end

-- The first write below allocates memory, so at maxmemory the script fails before it stores a job.
if have_groups then
    local meta, records = new_meta(current_time(), current_time()), {}
    for i = 1, count do
        meta.sequence = next_sequence(queue)
        records[i] = {
            id = ARGV[FIRST_ID_ARG + i - 1], priority = priority, meta = encode_meta(meta),
            job = ARGV[first_job_arg + i - 1],
        }
    end
    block_jobs(queue, records)
else
    local stream, prefix, ids_and_locations = queue .. ':p' .. priority, priority .. ':', {}
    for i = 0, count - 1 do
        ids_and_locations[2 * i + 1] = ARGV[FIRST_ID_ARG + i]
        ids_and_locations[2 * i + 2] =
            prefix .. call('XADD', stream, '*', 'j', ARGV[first_job_arg + i])
    end
    call('HSET', queue .. ':ids', unpack(ids_and_locations))
    for _ = 1, count do
        wake_worker(queue, 'ready')
    end
end

if have_custom_ids then
    local name, routes = queue_name(queue), {}
    for i = 0, count - 1 do
        routes[2 * i + 1], routes[2 * i + 2] = ARGV[FIRST_ID_ARG + i], name
    end
    call('HSET', PREFIX .. ':routes', unpack(routes))
end
return count
