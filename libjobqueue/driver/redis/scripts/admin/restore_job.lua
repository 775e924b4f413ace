-- SPDX-License-Identifier: MIT
--
-- Stores one job exactly as another store has returned it, in any state except reserved. Ids,
-- unique keys and the capacity are not checked.
--
--   KEYS[1]     "{prefix:queue}"
--   ARGV[1]     state
--   ARGV[2]     priority
--   ARGV[3]     why it is dead
--   ARGV[4]     when it died
--   ARGV[5]     end of the retention (0: never)
--   ARGV[6]     whether the job owns its unique key or waits for it (JOBQ_UNIQUE_*)
--   ARGV[7]     1 if a blocked job goes ahead of the rest of its group
--   ARGV[8]     1 if it was rescued
--   ARGV[9]     number of history entries
--   ARGV[10]    the encoded job
--   ARGV[11]    its encoded metadata
--   ARGV[12]    its last error, compressed with its history, or ''
--   ARGV[13]    '=' and its result, or ''
--   ARGV[14]    the key of the attachment that it waits for, or ''
--   ARGV[15..]  the history entries, and then the key and the value of each attachment
--
-- Returns 0.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/blocked"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/metadata"
--- @include "includes/records"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/streams"

local FIRST_HISTORY_ARG = 15
local queue = KEYS[1]
local state = tonumber(ARGV[1])
local priority = tonumber(ARGV[2])
local reason = tonumber(ARGV[3])
local died_at = tonumber(ARGV[4])
local keep_until = tonumber(ARGV[5])
local unique_role = tonumber(ARGV[6])
local goes_first = ARGV[7] == '1'
local is_rescued = ARGV[8] == '1'
local first_attachment_arg = FIRST_HISTORY_ARG + tonumber(ARGV[9])
local job = ARGV[10]
local source_meta = ARGV[11]
local last_error = ARGV[12]
local result = ARGV[13]
local awaited = ARGV[14]

local id, unique_key = id_and_key(job)
local meta = decode_meta(source_meta)
local admission = admission_of(source_meta)

-- Makes the ready job at `location` look as if it was rescued here.
--
-- To give the job to RESCUED, it must first be read, and Redis reads only in order:
--
--                      earlier jobs A and B   this job
--   at first           unread                 unread
--   after XREADGROUP   REQUEUED               REQUEUED
--   after XCLAIM       REQUEUED               RESCUED
--
-- There are few earlier jobs, because the rescued job was once the first in its queue.
local function mark_rescued(location)
    local stream_number, entry_id = split_location(location)
    local stream = queue .. ':p' .. stream_number
    local reply = call('XREADGROUP', 'GROUP', GROUP, REQUEUED, 'STREAMS', stream, '>')
    local entries = reply[1][2] -- the reply is {{stream, entries}}
    for _, entry in ipairs(entries) do
        local read_id = entry[1]
        local holder = read_id == entry_id and RESCUED or REQUEUED
        -- RETRYCOUNT 0, because the read above must not count as a delivery.
        call('XCLAIM', stream, GROUP, holder, 0, read_id, 'RETRYCOUNT', 0, 'JUSTID')
    end
    local _failures, crashes, _releases, stalls = struct.unpack('c8c8c8c8', meta.counters)
    call('HSET', queue .. ':rescued', location, crashes .. stalls)
end

fail_at_maxmemory(queue)
ensure_stream(queue, priority)

-- Only `sequence` changes, because it must come from this queue.
meta.sequence = next_sequence(queue)
local encoded_meta = with_admission(encode_meta(meta, cancel_of(source_meta)), admission)

-- Step 1: store the job according to its state.
if state == JOBQ_READY then
    local stream_number = priority
    if admission > 0 then
        stream_number = priority + RDS_PRIORITIES
    end
    ensure_stream(queue, stream_number)
    local location = append_entry(queue, stream_number, job, 'm', encoded_meta) -- 'm': field name
    call('HSET', queue .. ':ids', id, location)
    if is_rescued then
        mark_rescued(location)
    end
elseif unique_role == JOBQ_UNIQUE_SUCCESSOR then
    -- A successor has the state JOBQ_DELAYED too, but must not become due by itself.
    store_successor(queue, id, priority, encoded_meta, job)
    call('HSET', queue .. ':successor', unique_key, id)
elseif state == JOBQ_DELAYED then
    store_delayed(queue, id, priority, encoded_meta, job, meta.available_at)
elseif state == JOBQ_BLOCKED then
    local no_reason = 0
    local position_flag = goes_first and GOES_FIRST or 0
    store_record(queue, id, encoded_meta, priority, state, no_reason, position_flag, job)
    call('ZADD', queue .. ':blocked', 0, blocked_member(id, read_record(queue, id)))
elseif state == JOBQ_DEAD then
    local retention_ms = keep_until - died_at -- not positive, and so unlimited, if keep_until is 0
    store_dead(queue, id, priority, encoded_meta, job, reason, died_at, retention_ms)
else -- JOBQ_DONE
    local batch = new_record_batch()
    add_done(batch, id, priority, encoded_meta, job, keep_until)
    store_records(queue, batch)
end

-- Step 2: store the data that belongs to it.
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
for i = FIRST_HISTORY_ARG, first_attachment_arg - 1 do
    append_history(queue, id, ARGV[i])
end
if awaited ~= '' or ARGV[first_attachment_arg] then
    local fields = {}
    for arg = first_attachment_arg, #ARGV, 2 do
        append_pair(fields, ARGV[arg], ARGV[arg + 1])
    end
    append_pair(fields, AWAITED_FIELD, awaited)
    call_in_chunks('HSET', attachments_key(queue, id), fields)
    call('HSET', queue .. ':attached', id, '')
end
if state ~= JOBQ_DONE and state ~= JOBQ_DEAD then
    update_retrying(queue, {[id] = meta})
end
return 0
