-- SPDX-License-Identifier: MIT
--
-- Stores jobs of one priority. This is the fast path for jobs without a custom id, unique key,
-- delay or condition. push_checked.lua handles all other pushes. Jobs that have a group become
-- blocked: they wait until the coordinator admits them.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    priority
--   ARGV[2]    1 if all jobs have a group, 0 if none has
--   ARGV[3..]  pairs: job id (generated, so it contains a hash of the queue name), encoded job
--
-- Returns the number of jobs stored (the others exceed the capacity), or nil if the stream does
-- not exist yet.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/streams"

local FIRST_JOB_ARG = 3
local queue, priority, have_groups, count = KEYS[1], ARGV[1], ARGV[2] == '1', (#ARGV - 2) / 2

local used_priorities, capacity = unpack(call('MGET', queue .. ':priorities', queue .. ':capacity'))
if not used_priorities or not used_priorities:find(priority, 1, true) then
    return nil
end
if (tonumber(capacity) or 0) > 0 then
    count = math.min(count, capacity - queue_size(queue))
    if count <= 0 then
        return 0
    end
end

local last_arg = FIRST_JOB_ARG + 2 * count - 1
if not have_groups then
    local stream, ids_and_locations = queue .. ':p' .. priority, {}
    for arg = FIRST_JOB_ARG, last_arg, 2 do
        local id, job, i = ARGV[arg], ARGV[arg + 1], arg - FIRST_JOB_ARG
        ids_and_locations[i + 1] = id
        ids_and_locations[i + 2] = priority .. ':' .. call('XADD', stream, '*', 'j', job)
    end
    call('HSET', queue .. ':ids', unpack(ids_and_locations))
    for _ = 1, count do
        wake_worker(queue, 'ready')
    end
    return count
end

-- The first write below allocates memory, so at maxmemory the script fails before it stores a job.
local meta, records = new_meta(current_time(), current_time()), {}
for arg = FIRST_JOB_ARG, last_arg, 2 do
    meta.sequence = next_sequence(queue)
    records[#records + 1] =
        {id = ARGV[arg], priority = priority, meta = encode_meta(meta), job = ARGV[arg + 1]}
end
block_jobs(queue, records)
return count
