-- SPDX-License-Identifier: MIT
--
-- Stores jobs of one priority. This is the fast path for jobs without a unique key, delay or
-- condition. push_checked.lua handles all other pushes. Jobs that have a group become blocked: they
-- wait until the coordinator admits them.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    priority
--   ARGV[2]    flags: 1 if all jobs have a group (otherwise none has), plus 2 if all ids are custom
--              (never on a Cluster; otherwise all are generated)
--   ARGV[3..]  the job ids, and then the encoded jobs in the same order
--
-- Returns the number of jobs stored (the others exceed the capacity). Returns nil and stores
-- nothing if the stream does not exist yet, or if a custom id may be in use.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/routes"
--- @include "includes/store_job"
--- @include "includes/streams"

local FIRST_ID_ARG = 3
local queue, priority, flags = KEYS[1], ARGV[1], ARGV[2]
local count = (#ARGV - FIRST_ID_ARG + 1) / 2
local first_job_arg = FIRST_ID_ARG + count

-- MGET accepts keys of any type, so it does not need call().
local settings =
    redis.call('MGET', queue .. ':priorities', queue .. ':capacity', queue .. ':next_due')
local used_priorities, capacity, next_due = settings[1], settings[2], settings[3]
if used_priorities ~= priority and not (used_priorities or ''):find(priority, 1, true) then
    return nil
end

local is_bounded = capacity and (tonumber(capacity) or 0) > 0
local is_plain = flags == '0' and not is_bounded

-- Most calls end here or at the next return. Redis creates each function and table again for every
-- call, which takes a large part of the time for one job.
if count == 1 and is_plain and not next_due then
    local entry_id = call('XADD', queue .. ':p' .. priority, '*', 'j', ARGV[first_job_arg])
    call('HSET', queue .. ':ids', ARGV[FIRST_ID_ARG], priority .. ':' .. entry_id)
    wake_workers(queue, 'ready', 1)
    return 1
end

-- Parameters are cheaper than captured variables, each of which Lua allocates.
local function store_ready_jobs(queue, priority, count, first_id_arg, first_job_arg)
    local stream = queue .. ':p' .. priority
    local ids_and_locations = {'', ''} -- sized for one job, because growing a table is slow
    for i = 0, count - 1 do
        ids_and_locations[2 * i + 1] = ARGV[first_id_arg + i]
        ids_and_locations[2 * i + 2] =
            priority .. ':' .. call('XADD', stream, '*', 'j', ARGV[first_job_arg + i])
    end
    call('HSET', queue .. ':ids', unpack(ids_and_locations))
    wake_workers(queue, 'ready', count)
end

local has_due_jobs = next_due and (tonumber(next_due) or 0) <= current_time()
if is_plain and not has_due_jobs then
    store_ready_jobs(queue, priority, count, FIRST_ID_ARG, first_job_arg)
    return count
end

local have_groups, have_custom_ids = has_flag(tonumber(flags), 1), has_flag(tonumber(flags), 2)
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

if is_bounded then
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
    if has_due_jobs then
        fail_at_maxmemory(queue)
        promote_earlier_jobs(queue)
    end
    store_ready_jobs(queue, priority, count, FIRST_ID_ARG, first_job_arg)
end

if have_custom_ids then
    local name, routes = queue_name(queue), {}
    for i = 0, count - 1 do
        routes[2 * i + 1], routes[2 * i + 2] = ARGV[FIRST_ID_ARG + i], name
    end
    call('HSET', PREFIX .. ':routes', unpack(routes))
end
return count
