-- SPDX-License-Identifier: MIT
--
-- Changes and then reads a job's attachments.
--
-- For example, a handler waits up to a day for an approval:
--
--   1. Its worker calls this script to await the approval's key. That key has no value yet, so the
--      script saves its name in the hash's AWAITED_FIELD.
--   2. The worker delays the job by a day, with another script.
--   3. A web request calls this script to write the key. That clears AWAITED_FIELD and ends the
--      delay, so the job runs again and finds the value.
--
-- If the write comes before 2, the cleared AWAITED_FIELD keeps the job from being delayed.
--
-- The worker identifies its reservation in ARGV[5..8], and is rejected if it has lost the job.
-- Other callers need no reservation.
--
--   KEYS[1]     "{prefix:queue}"
--   ARGV[1]     job id
--   ARGV[2]     1 to write nothing if one of the keys exists
--   ARGV[3]     1 to return all attachments
--   ARGV[4]     the key that the job awaits from now on, or ''
--   ARGV[5]     the worker's name in the stream's consumer group, or '' for other callers
--   ARGV[6]     stream number
--   ARGV[7]     stream entry id
--   ARGV[8]     delivery count
--   ARGV[9..]   for each write: the key, and '=' followed by the value, or '' to delete the key
--
-- Returns the result (RDS_ATTACHMENTS_*) and the current time. For RDS_ATTACHMENTS_OK, two values
-- follow:
--   - the value of the key ARGV[4], or nil
--   - the fields and values of the job's hash (includes/attachments.lua), if requested

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/job"
--- @include "includes/locate"
--- @include "includes/records"
--- @include "includes/store_ready"
--- @include "includes/streams"

local FIRST_WRITE_ARG = 9

local queue = KEYS[1]
local id = ARGV[1]
local only_new_keys = ARGV[2] == '1'
local returns_all = ARGV[3] == '1'
local key_to_await = ARGV[4]
local consumer = ARGV[5]
local priority = ARGV[6]
local entry_id = ARGV[7]
local delivery_count = tonumber(ARGV[8])

local now = current_time()
local hash = attachments_key(queue, id)
local caller_is_worker = consumer ~= ''
local has_writes = #ARGV >= FIRST_WRITE_ARG
local has_changes = has_writes or key_to_await ~= ''

local function would_overwrite()
    for arg = FIRST_WRITE_ARG, #ARGV, 2 do
        if call('HEXISTS', hash, ARGV[arg]) == 1 then
            return true
        end
    end
    return false
end

local function is_among_writes(key)
    for arg = FIRST_WRITE_ARG, #ARGV, 2 do
        if ARGV[arg] == key then
            return true
        end
    end
    return false
end

local function apply_writes()
    for arg = FIRST_WRITE_ARG, #ARGV, 2 do
        local key = ARGV[arg]
        local value = ARGV[arg + 1]
        if value == '' then
            call('HDEL', hash, key)
        else
            call('HSET', hash, key, value:sub(2)) -- without the '='
        end
    end
end

-- Step 1: check everything first, because Redis cannot roll back.
local record -- the job, if this call writes and the job is delayed, blocked, done or dead
if caller_is_worker then
    local job = read_reserved(queue .. ':p' .. priority, entry_id, consumer, delivery_count)
    if not job or id_and_key(job, priority, entry_id) ~= id then
        return {RDS_ATTACHMENTS_LEASE_LOST, now}
    end
else
    local location = locate(queue, id)
    if not location then
        return {RDS_ATTACHMENTS_NOT_FOUND, now}
    end
    if has_writes and location == IN_RECORDS then
        record = read_record(queue, id)
    end
    if record and record.state == JOBQ_DONE then
        return {RDS_ATTACHMENTS_NOT_FOUND, now}
    end
end
local awaited_before = awaited_key(queue, id)
if only_new_keys and would_overwrite() then
    return {RDS_ATTACHMENTS_KEY_EXISTS, now}
end

-- Step 2: write.
local ends_wait = is_among_writes(awaited_before)
if caller_is_worker or ends_wait then
    -- These writes let a job continue, which helps to drain a full server.
    allow_writes_at_maxmemory(queue)
elseif has_changes then
    fail_at_maxmemory(queue)
end
apply_writes()

-- Step 3: store which key the job awaits now. Only its worker can start a wait, and there is
-- nothing to wait for if the key already has a value. Other callers can only end a wait.
local awaited_value = key_to_await ~= '' and call('HGET', hash, key_to_await)
local awaited_now
if caller_is_worker and not awaited_value then
    awaited_now = key_to_await
elseif not caller_is_worker and not ends_wait then
    awaited_now = awaited_before
end
if has_changes then
    call('HSET', hash, AWAITED_FIELD, awaited_now or '')
    call('HSET', queue .. ':attached', id, '')
end

-- Step 4: resume the job if it has got what it was waiting for.
if ends_wait and record and record.state == JOBQ_DELAYED then
    end_delay(queue, id, record)
end

local all_attachments = returns_all and call('HGETALL', hash) or {}
return {RDS_ATTACHMENTS_OK, now, awaited_value, all_attachments}
