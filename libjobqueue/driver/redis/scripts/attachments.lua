-- SPDX-License-Identifier: MIT
--
-- Changes and then reads a job's attachments: keys and values that are stored with it, such as the
-- saved results of a multi-step handler and the signals sent to it. A job can await one key, for
-- example that of an approval signal. Writing that key ends the job's delay.
--
-- The worker that runs the job identifies its reservation in ARGV[5..8], and is rejected if it has
-- lost the job. Other callers, such as the sender of a signal, need no lease.
--
--   KEYS[1]     "{prefix:queue}", the start of the queue's key names
--   ARGV[1]     job id
--   ARGV[2]     1 to write nothing if one of the keys exists
--   ARGV[3]     1 to return all attachments
--   ARGV[4]     the key that the job awaits from now on, or ''
--   ARGV[5]     the worker's name in the stream's consumer group, or '' if no lease is required
--   ARGV[6]     priority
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

local FIRST_WRITE = 9
local queue, id, now = KEYS[1], ARGV[1], current_time()
local only_new, wants_all, next_awaited = ARGV[2] == '1', ARGV[3] == '1', ARGV[4]
local consumer, priority, entry_id, delivery_count = ARGV[5], ARGV[6], ARGV[7], tonumber(ARGV[8])
local requires_lease, has_writes = consumer ~= '', #ARGV >= FIRST_WRITE
local hash = attachments_key(queue, id)

-- Step 1: check, because Redis cannot roll back.
local record -- the job, if this call writes and the job is delayed, blocked, done or dead
if requires_lease then
    local job = read_reserved(queue .. ':p' .. priority, entry_id, consumer, delivery_count)
    if not job or id_and_key(job, priority, entry_id) ~= id then
        return {RDS_ATTACHMENTS_LEASE_LOST, now}
    end
else
    local location = locate(queue, id)
    if has_writes and location == IN_RECORDS then
        record = read_record(queue, id)
    end
    if not location or (record and record.state == JOBQ_DONE) then
        return {RDS_ATTACHMENTS_NOT_FOUND, now}
    end
end

-- `awaited` is the key that the job awaits, if any. Step 3 updates and stores it.
local awaited, writes_awaited_key = awaited_key(queue, id), false
for i = FIRST_WRITE, #ARGV, 2 do
    if only_new and call('HEXISTS', hash, ARGV[i]) == 1 then
        return {RDS_ATTACHMENTS_KEY_EXISTS, now}
    end
    writes_awaited_key = writes_awaited_key or ARGV[i] == awaited
end

-- Step 2: write.
local has_changes = has_writes or next_awaited ~= ''
if requires_lease or writes_awaited_key then
    -- These writes let a job continue, which helps to drain a full server.
    allow_writes_at_maxmemory(queue)
elseif has_changes then
    fail_at_maxmemory(queue)
end
for i = FIRST_WRITE, #ARGV, 2 do
    local key, value = ARGV[i], ARGV[i + 1]
    if value == '' then
        call('HDEL', hash, key)
    else
        call('HSET', hash, key, value:sub(2)) -- without the '='
    end
end

-- Step 3: update the awaited key. The job's worker replaces it with ARGV[4], unless that key
-- already has a value and there is nothing to wait for. Other callers can only end a wait.
local awaited_value = next_awaited ~= '' and call('HGET', hash, next_awaited)
if requires_lease then
    awaited = not awaited_value and next_awaited
elseif writes_awaited_key then
    awaited = nil
end
if has_changes then
    call('HSET', hash, AWAITED_FIELD, awaited or '')
    call('HSET', queue .. ':attached', id, '') -- lists the jobs that have attachments
end

if writes_awaited_key and record and record.state == JOBQ_DELAYED then
    end_delay(queue, id, record)
end
return {RDS_ATTACHMENTS_OK, now, awaited_value, wants_all and call('HGETALL', hash) or {}}
