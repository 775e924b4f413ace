-- SPDX-License-Identifier: MIT
--
-- Stores jobs of one priority. This is the fast path for jobs without a unique key, delay or
-- condition. push_checked.lua handles all other pushes. Jobs that have a group become blocked: they
-- wait until the coordinator admits them.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    priority
--   ARGV[2]    flags: RDS_ALL_HAVE_GROUPS, and RDS_ALL_HAVE_CUSTOM_IDS (never on a Cluster)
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

local function has_any_field(key, fields)
    for _, value in ipairs(call('HMGET', key, unpack(fields))) do
        if value then
            return true
        end
    end
    return false
end

-- Checks all ids with a few commands. includes/routes.lua explains :routes and :tags.
local function may_have_duplicate(ids)
    local is_seen, tags = {}, {}
    for _, id in ipairs(ids) do
        if is_seen[id] or id:find('^malformed%-') then -- see includes/locate.lua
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

local have_groups = has_flag(tonumber(flags), RDS_ALL_HAVE_GROUPS)
local have_custom_ids = has_flag(tonumber(flags), RDS_ALL_HAVE_CUSTOM_IDS)
if have_custom_ids and may_have_duplicate({unpack(ARGV, FIRST_ID_ARG, first_job_arg - 1)}) then
    return nil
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
