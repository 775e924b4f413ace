-- SPDX-License-Identifier: MIT
--
-- Restores a job from another store (jobq_restore in driver/interface.h).
--
--   KEYS[1]     "{prefix:queue}", the start of the queue's key names
--   ARGV[1..9]  state, priority, reason of death, time of death, end of the retention (0: never),
--               JOBQ_UNIQUE_*, 1 if the job goes ahead of its group, 1 if it was rescued, and the
--               number of history entries
--   ARGV[10]    the encoded job
--   ARGV[11]    its metadata, without a sequence number
--   ARGV[12]    its error field (details.c), or ''
--   ARGV[13]    '=' and its result, or ''
--   ARGV[14]    its awaited key, or ''
--   ARGV[15..]  the history entries, and then the key and the value of each attachment

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_job"
--- @include "includes/streams"

local NUMBERS, FIRST_ENTRY = 9, 15
for i = 1, NUMBERS do
    ARGV[i] = tonumber(ARGV[i])
end
local state, priority, reason, died_at, keep_until, unique_role, goes_first, is_rescued,
    entry_count, job, encoded_meta, last_error, result, awaited = unpack(ARGV, 1, FIRST_ENTRY - 1)
local queue, id, unique_key = KEYS[1], id_and_key(job)
local meta, admission = decode_meta(encoded_meta), admission_of(encoded_meta)

-- Only a delivered entry can be pending, and entries are delivered in order. Any that precede the
-- rescued one therefore become requeued. These are few, because it was once the first in its queue.
local function mark_rescued(location)
    local number, entry_id = split_location(location)
    local stream = queue .. ':p' .. number
    local entries = call('XREADGROUP', 'GROUP', GROUP, REQUEUED, 'STREAMS', stream, '>')[1][2]
    for _, entry in ipairs(entries) do
        local holder = entry[1] == entry_id and RESCUED or REQUEUED
        call('XCLAIM', stream, GROUP, holder, 0, entry[1], 'RETRYCOUNT', 0, 'JUSTID')
    end
    local crashes_and_stalls = meta.counters:sub(9, 16) .. meta.counters:sub(25, 32)
    call('HSET', queue .. ':rescued', location, crashes_and_stalls)
end

fail_at_maxmemory(queue)
ensure_stream(queue, priority)
meta.sequence = next_sequence(queue)
encoded_meta = with_admission(encode_meta(meta, cancel_of(encoded_meta)), admission)
if state == JOBQ_READY then
    priority = admission > 0 and priority + RDS_PRIORITIES or priority
    ensure_stream(queue, priority)
    local location = append_entry(queue, priority, job, 'm', encoded_meta)
    call('HSET', queue .. ':ids', id, location)
    if is_rescued == 1 then
        mark_rescued(location)
    end
elseif unique_role == JOBQ_UNIQUE_SUCCESSOR then
    store_successor(queue, id, priority, encoded_meta, job)
    call('HSET', queue .. ':successor', unique_key, id)
elseif state == JOBQ_DELAYED then
    store_delayed(queue, id, priority, encoded_meta, job, meta.available_at)
elseif state == JOBQ_BLOCKED then
    store_record(queue, id, encoded_meta, priority, state, 0, goes_first * GOES_FIRST, job)
    call('ZADD', queue .. ':blocked', 0, blocked_member(id, read_record(queue, id)))
elseif state == JOBQ_DEAD then
    store_dead(queue, id, priority, encoded_meta, job, reason, died_at, keep_until - died_at)
else
    local batch = new_record_batch()
    add_done(batch, id, priority, encoded_meta, job, keep_until)
    store_records(queue, batch)
end

add_route(queue, id)
if unique_role == JOBQ_UNIQUE_OWNER then
    call('HSET', queue .. ':unique', unique_key, id)
end
if last_error ~= '' then
    call('HSET', queue .. ':detail', ERROR_PREFIX .. id, last_error)
end
if result ~= '' then
    call('HSET', queue .. ':detail', RESULT_PREFIX .. id, result:sub(2))
end
for i = FIRST_ENTRY, FIRST_ENTRY + entry_count - 1 do
    append_history(queue, id, ARGV[i])
end
if awaited ~= '' or ARGV[FIRST_ENTRY + entry_count] then
    append_pair(ARGV, AWAITED_FIELD, awaited)
    call_in_chunks('HSET', attachments_key(queue, id), ARGV, FIRST_ENTRY + entry_count)
    call('HSET', queue .. ':attached', id, '')
end
if state ~= JOBQ_DONE and state ~= JOBQ_DEAD then
    update_retrying(queue, {[id] = meta})
end
return 0
