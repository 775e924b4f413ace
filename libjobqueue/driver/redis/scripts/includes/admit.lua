-- SPDX-License-Identifier: MIT
--
-- Admits blocked jobs, for kv_commit.lua. A job is blocked while it waits for a concurrency or rate
-- limit of its group, such as a customer. To admit it is to make it ready.
--
-- `admission` is a set of flags (JOBQ_ADMISSION_*) that says how an admitted job counts against the
-- limits. It is stored in the job's metadata.

--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_ready"

-- An admitted job moves from the hash :jobs to a stream of ready jobs, and the hash :ids records
-- its new location. admit_job() collects the changes to both hashes in these lists, so that they
-- can be written in bulk after all admissions.
local admitted_ids, admitted_locations = {}, {}

local function admit_job(queue, now, id, record, admission)
    -- Each priority has a second stream for admitted jobs, numbered from RDS_PRIORITIES.
    local priority = RDS_PRIORITIES + record.priority
    ensure_stream(queue, priority)
    admitted_ids[#admitted_ids + 1] = id
    local meta = with_admission(with_available_time(record.meta, now), admission)
    append_pair(admitted_locations, id, append_entry(queue, priority, record.job, 'm', meta))
end

-- Makes the first `count` blocked jobs of a group ready. The sorted set :blocked indexes them. The
-- loop skips stale members of that index, whose jobs were deleted manually.
--
-- The client may ask for 5 jobs when only 3 are left. It has then charged the limit for 2 jobs
-- too many, so a "shortfall" entry in the queue's event log tells it to correct that. `mark` is
-- only copied into that entry.
local function admit_from_group(queue, now, group, count, admission, mark)
    local from, to = group_bounds(group)
    while count > 0 do
        local members = call('ZRANGE', queue .. ':blocked', from, to, 'BYLEX', 'LIMIT', 0, count)
        local ids = {}
        if #members == 0 then
            return journal_shortfall(queue, group, admission, count, mark)
        end
        for i, member in ipairs(members) do
            ids[i] = id_of_member(member)
        end
        call('ZREM', queue .. ':blocked', unpack(members))
        for i, encoded in ipairs(call('HMGET', queue .. ':jobs', unpack(ids))) do
            local record = encoded and decode_record(encoded)
            if record and is_member_current(members[i], ids[i], record) then
                admit_job(queue, now, ids[i], record, admission)
                count = count - 1
            end
        end
    end
end

-- Runs the requests in ARGV[first..last], each of which has four arguments. Call this only once.
local function admit_jobs(queue, now, first, last)
    for arg = first, last, 4 do
        local group, count, admission, mark = unpack(ARGV, arg, arg + 3)
        admit_from_group(queue, now, group, tonumber(count), tonumber(admission), mark)
    end
    call_in_chunks('HDEL', queue .. ':jobs', admitted_ids)
    call_in_chunks('HSET', queue .. ':ids', admitted_locations)
end
