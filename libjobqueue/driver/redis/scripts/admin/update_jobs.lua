-- SPDX-License-Identifier: MIT
--
-- Applies an operator's action to jobs that are not reserved: retries dead jobs, deletes jobs, or
-- makes delayed jobs run now. A retry or "run now" can also edit the job's payload.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    JOBQ_UPDATE_*
--   ARGV[2]    the states to act on, one bit each
--   ARGV[3]    1 to skip the jobs for which the caller has more to clean up: those that have
--              attachments or are journaled
--   ARGV[4]    1 for a dry run
--   ARGV[5]    1 if a retry deletes the attachments, so that the job starts from the beginning
--   ARGV[6]    the number of jobs
--   ARGV[7..9] the header, body and history entry of an edit; empty if there is none
--   ARGV[10..] the ids, and then optionally how often each job had been delivered to a worker when
--              the caller read it; a job that has run since then counts as not found
--
-- Returns one result per id:
--   JOBQ_OK         success
--   JOBQ_ENOTFOUND  there is no such job in the given states
--   JOBQ_EPENDING   it was skipped because of ARGV[3]
--   JOBQ_ELIMIT     it cannot be retried, because its retention has ended
--   JOBQ_EEXISTS    another job owns its unique key
--   JOBQ_EINVAL     it cannot run now, because it waits for an attachment, such as a signal

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/bulk_delete"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/locate"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_ready"
--- @include "includes/streams"

local FIRST_ID_ARG = 10

local queue = KEYS[1]
local action = tonumber(ARGV[1])
local states = tonumber(ARGV[2])
local skips_jobs_needing_cleanup = ARGV[3] == '1'
local dry_run = ARGV[4] == '1'
local drops_attachments = ARGV[5] == '1'
local first_deliveries_arg = FIRST_ID_ARG + tonumber(ARGV[6])
local new_header = ARGV[7]
local new_body = ARGV[8]
local history_entry = ARGV[9]
local ids = {unpack(ARGV, FIRST_ID_ARG, first_deliveries_arg - 1)}
local known_deliveries = {unpack(ARGV, first_deliveries_arg)}
local now = current_time()

-- The unique keys of the jobs retried so far. A dry run does not store them, but must still report
-- a conflict if two of the given jobs have the same key.
local acquired_keys = {}

-- Saves one XPENDING per job in a stream that has no pending entries.
local has_pending_entries = memoize(function(stream) return #pending_counts(stream) > 0 end)

local function read_unreserved_entry(queue, location)
    local priority, entry_id = split_location(location)
    local stream = queue .. ':p' .. priority
    local job, encoded_meta = read_entry(stream, entry_id)
    if not job then
        return nil
    end
    local is_reserved = has_pending_entries(stream) and worker_of(read_pending(stream, entry_id))
    if is_reserved then
        return nil
    end
    return {state = JOBQ_READY, location = location, job = job, meta = encoded_meta}
end

-- The last two arguments are the job's values in :jobs and :ids, or false. Returns nil if the job
-- is reserved or missing, and otherwise a table with at least `state`, `job`, the encoded `meta`,
-- and for an entry its `location`.
local function read_unreserved_job(queue, id, encoded_record, location)
    if encoded_record then
        local record = decode_record(encoded_record)
        -- A corrupt record has no readable state, so check whether it is listed as dead.
        if record.is_corrupt and read_dead_record(queue, id) then
            record.state = JOBQ_DEAD
        end
        return record
    end

    location = location or locate(queue, id) -- :ids lacks the entries that other programs wrote
    return location and read_unreserved_entry(queue, location)
end

-- Returns the fence of a job from read_unreserved_job().
local function total_deliveries(queue, found)
    if not found.location then
        return decode_meta(found.meta).fence
    end
    local priority, entry_id = split_location(found.location)
    local _, delivery_count = read_pending(queue .. ':p' .. priority, entry_id)
    return decode_meta(found.meta, entry_id, delivery_count).fence
end

-- A retry drops the lane's suffix, because the pauses and limits may have changed since.
local function with_pushed_group(job, id)
    local group = group_of(job)
    local separator = group and group:find(string.char(JOBQ_LANE_SEPARATOR), 1, true)
    if not separator then
        return job
    end
    return with_group(job, id, group:sub(1, separator - 1))
end

-- Puts the edited payload, if any, into `record`, which the caller then stores. Also notes the edit
-- in the job's history.
local function apply_edit(id, record)
    if new_body ~= '' then
        record.job = with_payload(record.job, new_header ~= '' and new_header, new_body)
        record.meta = with_detail(record.meta)
        append_history(queue, id, history_entry)
    end
end

-- A job that was cancelled before it started keeps a due time that is still ahead.
local function due_time_after_retry(record, meta)
    local failures, crashes, releases, _stalls, _snoozes, _snoozed_since, _snoozed_for,
        suspensions = struct.unpack('<i8i8i8i8i8i8i8i8', meta.counters)
    local has_started = failures + crashes + releases + suspensions > 0
    if record.reason == JOBQ_REASON_CANCELLED and not has_started then
        return math.max(meta.available_at, now)
    end
    return now
end

-- Gives a dead job a fresh set of attempts and enqueues it. Returns its result.
local function retry(id, record)
    local unique_key = unique_key_of(record.job)
    local kept_until = tonumber(call('ZSCORE', queue .. ':expiry', id) or NEVER)
    if kept_until <= now then
        return JOBQ_ELIMIT
    end
    if unique_key then
        if acquired_keys[unique_key] or call('HEXISTS', queue .. ':unique', unique_key) == 1 then
            return JOBQ_EEXISTS
        end
        acquired_keys[unique_key] = true
    end

    if not dry_run then
        apply_edit(id, record)
        local meta = decode_meta(record.meta)
        local due_at = due_time_after_retry(record, meta)
        reset_attempts(meta, now, due_at)
        delete_finished_record(queue, id)
        if drops_attachments then
            delete_attachments(queue, id)
        end
        meta.has_attachments = job_has_attachments(queue, id)

        -- The zeros are the old and the new admission flags.
        journal_change(queue, record.job, 0, 0, JOBQ_JOB_EVENT_RETRIED)
        local job = with_pushed_group(record.job, id)
        if due_at > now then
            store_delayed(queue, id, record.priority, encode_meta(meta), job, due_at)
        else
            store_ready_or_blocked(queue, id, record.priority, encode_meta(meta), job)
        end
        if unique_key then
            call('HSET', queue .. ':unique', unique_key, id)
        end
    end
    return JOBQ_OK
end

local function run_now(id, record)
    if record.time == IS_SUCCESSOR then
        return JOBQ_EEXISTS
    elseif awaited_key(queue, id) then
        return JOBQ_EINVAL
    elseif not dry_run then
        apply_edit(id, record)
        end_delay(queue, id, record)
    end
    return JOBQ_OK
end

-- Whether the job is in one of the requested states, and has not run since the caller read it.
local function is_selected(found, max_deliveries)
    local state_bit = 2 ^ reported_state(found, now)
    if not has_flag(states, state_bit) then
        return false
    end
    return not max_deliveries or total_deliveries(queue, found) <= tonumber(max_deliveries)
end

-- Retries and "run now" are applied one by one. Deletions are collected, and applied together.
local records = call('HMGET', queue .. ':jobs', unpack(ids))
local locations = call('HMGET', queue .. ':ids', unpack(ids))
local has_attachments = call('HMGET', queue .. ':attached', unpack(ids))
local results = {}
local to_delete = {}
for i, id in ipairs(ids) do
    local found = read_unreserved_job(queue, id, records[i], locations[i])
    if not found or not is_selected(found, known_deliveries[i]) then
        results[i] = JOBQ_ENOTFOUND
    elseif skips_jobs_needing_cleanup and (has_attachments[i] or is_journaled(found.job)) then
        results[i] = JOBQ_EPENDING
    elseif action == JOBQ_UPDATE_DELETE then
        found.id = id
        to_delete[#to_delete + 1] = found
        results[i] = JOBQ_OK
    elseif action == JOBQ_UPDATE_RETRY then
        results[i] = retry(id, found)
    else
        results[i] = run_now(id, found)
    end
end
if #to_delete > 0 and not dry_run then
    delete_jobs(queue, to_delete)
end
return results
