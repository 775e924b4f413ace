-- SPDX-License-Identifier: MIT
--
-- Stores jobs of one priority and delay. This is the fast path for jobs without a unique key or
-- guard. push_checked.lua handles all other pushes.
--
-- Redis creates each function and table again for every call, which takes a large part of the time
-- for one job. The script therefore handles three cases, cheapest first, and defines helpers only
-- when it needs them.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    priority
--   ARGV[2]    flags: RDS_ALL_HAVE_GROUPS, and RDS_ALL_HAVE_CUSTOM_IDS (the application chose the
--              ids, so they may be duplicates; never set on a Cluster)
--   ARGV[3]    delay in milliseconds; always 0 on a Cluster
--   ARGV[4..]  the job ids, and then the encoded jobs in the same order
--
-- Returns the number of jobs stored (the others exceed the capacity). Returns nil and stores
-- nothing if the stream does not exist yet, or if a custom id may be in use. The caller then uses
-- push_checked.lua.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/streams"

local FIRST_ID_ARG = 4
local queue = KEYS[1]
local priority = ARGV[1]
local flags = ARGV[2]
local is_delayed = ARGV[3] ~= '0'
local count = (#ARGV - FIRST_ID_ARG + 1) / 2
local first_job_arg = FIRST_ID_ARG + count

-- Other commands go through call(), which recovers from a key of the wrong type. MGET never fails.
local settings =
    redis.call('MGET', queue .. ':priorities', queue .. ':capacity', queue .. ':next_due')
local used_priorities = settings[1] -- a digit for each existing stream, such as '05'
local capacity = settings[2]
local next_due = settings[3] -- the earliest time at which a delayed job may be due, if any

-- Give up if this priority has no stream. The first test is a shortcut for a queue with one stream.
if used_priorities ~= priority and not (used_priorities or ''):find(priority, 1, true) then
    return nil
end

local is_bounded = capacity and (tonumber(capacity) or 0) > 0
local is_plain = flags == '0' and not is_delayed and not is_bounded

-- Case 1: one ordinary job, in a queue without delayed jobs.
if count == 1 and is_plain and not next_due then
    local entry_id = call('XADD', queue .. ':p' .. priority, '*', 'j', ARGV[first_job_arg])
    call('HSET', queue .. ':ids', ARGV[FIRST_ID_ARG], priority .. ':' .. entry_id)
    wake_workers(queue, 'ready', 1)
    return 1
end

-- Appends the first `count` jobs to the stream, and wakes workers. The parameters repeat the
-- script's variables, because Lua would allocate memory for each captured one.
local function store_ready_jobs(queue, priority, count, first_id_arg, first_job_arg)
    local stream = queue .. ':p' .. priority
    local ids_and_locations = {'', ''} -- sized for one job, because growing a table is slow
    for i = 0, count - 1 do
        local entry_id = call('XADD', stream, '*', 'j', ARGV[first_job_arg + i])
        ids_and_locations[2 * i + 1] = ARGV[first_id_arg + i]
        ids_and_locations[2 * i + 2] = priority .. ':' .. entry_id
    end
    call('HSET', queue .. ':ids', unpack(ids_and_locations))
    wake_workers(queue, 'ready', count)
end

-- Case 2: ordinary jobs, and no delayed job is due that would have to enter the stream before them.
local has_due_jobs = next_due and (tonumber(next_due) or 0) <= current_time()
if is_plain and not has_due_jobs then
    store_ready_jobs(queue, priority, count, FIRST_ID_ARG, first_job_arg)
    return count
end

-- Case 3: a delay, groups, custom ids, a capacity, or due jobs.
local have_groups = has_flag(tonumber(flags), RDS_ALL_HAVE_GROUPS)
local have_custom_ids = has_flag(tonumber(flags), RDS_ALL_HAVE_CUSTOM_IDS)
local custom_ids = have_custom_ids and {unpack(ARGV, FIRST_ID_ARG, first_job_arg - 1)}
if have_custom_ids and may_have_duplicate(queue, custom_ids) then
    return nil
end

if is_bounded then
    count = math.min(count, capacity - queue_size(queue))
    if count <= 0 then
        return 0
    end
end

-- Redis enforces maxmemory only at a script's first write, and only if that write allocates memory.
-- Each branch begins with such a write, so that a full server rejects the whole push.
if is_delayed then
    local meta = new_meta(current_time(), current_time() + tonumber(ARGV[3]))
    local encoded_meta = encode_meta(meta)
    local batch = new_record_batch()
    for i = 0, count - 1 do
        if have_groups then
            meta.sequence = next_sequence(queue)
            encoded_meta = encode_meta(meta)
        end
        local id, job = ARGV[FIRST_ID_ARG + i], ARGV[first_job_arg + i]
        add_delayed(batch, id, priority, encoded_meta, job, meta.available_at)
    end
    store_records(queue, batch)
elseif have_groups then
    local meta = new_meta(current_time(), current_time())
    local records = {}
    for i = 1, count do
        meta.sequence = next_sequence(queue)
        records[i] = {
            id = ARGV[FIRST_ID_ARG + i - 1],
            priority = priority,
            meta = encode_meta(meta),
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
    register_custom_ids(queue, custom_ids, count)
end
return count
