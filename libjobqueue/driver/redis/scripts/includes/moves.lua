-- SPDX-License-Identifier: MIT
--
-- Moves waiting jobs between lanes, for kv_commit.lua. A lane is an ordered list of "blocked" jobs,
-- which wait for the same pauses and concurrency or rate limits. Normally each group, such as a
-- customer, has one lane. If an operator pauses only the jobs named "export", those move to a lane
-- of their own, so that they do not hold up the rest of their group.
--
-- A job has the name of its lane in its group field. A move takes the job from one of two places:
--
-- - A blocked job is a record in the hash :jobs, with a member in the sorted set :blocked that
--   gives its position (includes/blocked.lua).
-- - A job that the limits have already "admitted" is ready, and is an entry of a stream
--   (includes/streams.lua). It becomes blocked again.
--
-- The caller has read the jobs with peek.lua, and a job that has changed since is skipped. Each
-- move is reported in the journal, the queue's event log, as an arrival in the new lane.
--
-- A move (jobq_move in driver/interface/) has these arguments:
--
--   id                             the job's id
--   old_lane, old_time, old_flags  what peek.lua returned: its lane, due time and admission flags
--                                  (JOBQ_ADMISSION_*, how it counts against the limits)
--   lane, time, flags              their new values
--   goes_first                     1 if it goes ahead of the rest of its new lane

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/streams"

-- Applies the moves in ARGV[first..last]. The helpers are nested, so that a commit without moves
-- does not create them.
local function move_jobs(queue, first, last)
    -- The writes are collected: members to remove from and add to the index :blocked, ids and
    -- records for the hash :jobs, and the number of jobs that arrive in each lane.
    local old_members, new_members, ids_and_records, arrivals = {}, {}, {}, {}

    local function is_as_peeked(job, encoded_meta, lane, time)
        return group_of(job) == lane and encoded_meta ~= '' and
            available_time_of(encoded_meta) == time
    end

    -- Returns a blocked job's record and notes its index member for removal, or nil if it has
    -- changed.
    local function take_blocked(id, lane, time)
        local record = read_record(queue, id)
        if record and record.state == JOBQ_BLOCKED and
            is_as_peeked(record.job, record.meta, lane, time) then
            old_members[#old_members + 1] = blocked_member(id, record)
            return record
        end
    end

    -- Deletes a ready job's stream entry and returns the job as a record, or nil if it has changed.
    local function take_ready(id, lane, time)
        local location = call('HGET', queue .. ':ids', id) -- "priority:entry id"
        if not location then
            return nil
        end
        local priority, entry_id = split_location(location)
        local job, encoded_meta = read_entry(queue .. ':p' .. priority, entry_id)
        if not (job and is_as_peeked(job, encoded_meta, lane, time)) then
            return nil
        end
        local consumer, delivery_count = read_pending(queue .. ':p' .. priority, entry_id)
        -- A job that was delivered can be moved only if its worker has given it back (REQUEUED).
        -- Otherwise it is reserved, or was recovered from a worker whose lease expired.
        if consumer and consumer ~= REQUEUED then
            return nil
        end

        -- A stream entry cannot be changed, so its delivery count, cancel request and progress are
        -- stored beside it. Carry them over before they are deleted with the entry.
        local meta = decode_meta(encoded_meta, entry_id, delivery_count)
        -- Attachments, such as saved step results, matter only after a delivery (fence > 0).
        meta.has_attachments = meta.fence > 0 and job_has_attachments(queue, id)
        local cancel = cancel_request(queue, location, encoded_meta)
        local progress = call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
        if progress then
            call('HSET', queue .. ':detail', RESULT_PREFIX .. id, progress)
            meta.has_detail = true
        end

        -- Report that its admission flags become 0, which frees its place in the old limits.
        journal_change(queue, job, admission_of(current_meta(queue, location, encoded_meta)), 0)
        delete_entry(queue, location)
        call('HDEL', queue .. ':ids', id)
        -- Admitted jobs are in the streams 10 to 19, which stand for the priorities 0 to 9.
        return {job = job, meta = encode_meta(meta, cancel), priority = priority % RDS_PRIORITIES}
    end

    for arg = first, last, RDS_MOVE_ARGS do
        local id, old_lane, old_time, old_flags, lane, time, flags, goes_first =
            unpack(ARGV, arg, arg + RDS_MOVE_ARGS - 1)
        local was_ready = has_flag(tonumber(old_flags), JOBQ_ADMISSION_ADMITTED)
        local take = was_ready and take_ready or take_blocked
        local record = take(id, old_lane, tonumber(old_time))
        if record then
            record.job = with_group(record.job, id, lane)
            record.meta =
                with_admission(with_available_time(record.meta, tonumber(time)), tonumber(flags))
            -- A blocked job needs no time of death or expiry, so that field holds this flag.
            record.time = goes_first == '1' and GOES_FIRST or 0
            append_pair(ids_and_records, id, encode_record(record.meta, record.priority,
                JOBQ_BLOCKED, 0, record.time, record.job)) -- 0: no reason of death
            append_pair(new_members, '0', blocked_member(id, record)) -- every score is 0
            arrivals[lane] = (arrivals[lane] or 0) + 1
        end
    end

    call_in_chunks('ZREM', queue .. ':blocked', old_members)
    call_in_chunks('ZADD', queue .. ':blocked', new_members)
    call_in_chunks('HSET', queue .. ':jobs', ids_and_records)
    for lane, count in pairs(arrivals) do
        journal_arrival(queue, lane, count)
    end
end
