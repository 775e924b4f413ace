-- SPDX-License-Identifier: MIT
--
-- Retries or deletes dead jobs.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    0 retry, 1 delete
--   ARGV[2]    1 for a dry run
--   ARGV[3]    1 if a retry deletes the attachments
--   ARGV[4..]  job ids
--
-- Returns one result per id: RDS_UPDATE_OK, RDS_UPDATE_NOT_FOUND, RDS_UPDATE_KEY_IN_USE (another
-- job has its unique key) or RDS_UPDATE_EXPIRED
-- (its retention has ended).

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/store_job"

local queue, is_retry, dry_run, now = KEYS[1], ARGV[1] == '0', ARGV[2] == '1', current_time()
local is_fresh = ARGV[3] == '1'
local acquired_keys = {} -- lets a dry run detect conflicts between the given jobs

local function retry(id, record)
    local unique_key = unique_key_of(record.job)
    if tonumber(call('ZSCORE', queue .. ':expiry', id) or NEVER) <= now then
        return RDS_UPDATE_EXPIRED
    end
    if unique_key then
        if acquired_keys[unique_key] or call('HEXISTS', queue .. ':unique', unique_key) == 1 then
            return RDS_UPDATE_KEY_IN_USE
        end
        acquired_keys[unique_key] = true
    end
    if not dry_run then
        local meta = decode_meta(record.meta)
        reset_attempts(meta, now, now)
        delete_finished_record(queue, id)
        if is_fresh then
            delete_attachments(queue, id)
        end
        journal_change(queue, record.job, 0, 0, JOBQ_JOB_EVENT_RETRIED)
        store_ready_or_blocked(queue, id, record.priority, encode_meta(meta), record.job)
        if unique_key then
            call('HSET', queue .. ':unique', unique_key, id)
        end
    end
    return RDS_UPDATE_OK
end

local function update(id)
    local record = read_dead_record(queue, id)
    if not record then
        return RDS_UPDATE_NOT_FOUND
    elseif is_retry then
        return retry(id, record)
    elseif not dry_run then
        delete_finished_job(queue, id)
    end
    return RDS_UPDATE_OK
end

local reply = {}
for i = 4, #ARGV do
    reply[#reply + 1] = update(ARGV[i])
end
return reply
