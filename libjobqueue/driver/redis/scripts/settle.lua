-- SPDX-License-Identifier: MIT
--
-- Records the outcome of reserved jobs in one queue. A settlement is one change to a reserved job,
-- such as done, retry or dead. A failure-hook job is the callback for a job that becomes dead. A
-- successor is a job that waits for a running job to release its unique key. A route is an entry
-- that maps a job id to its queue. A rescued job was recovered from an expired lease. A coordinated
-- job has a group or is journaled, so the coordinator must learn of its end through the journal.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    the worker's name in the consumer group
--   ARGV[2]    1 to return when maintenance is next due
--   ARGV[3]    number of streams
--   ARGV[4..]  for each stream: priority, lowest and highest entry id, number of settlements,
--              number of those that complete a coordinated job; then for each settlement: entry
--              id, delivery count, operation
--   then       for each failure-hook job: index of its settlement (from 0), and its push item
--              (includes/push_item.lua)
--
-- Returns a flat list:
--   - the current time
--   - when maintenance is next due (0: never, or not requested)
--   - the index (from 0) of each settlement that was rejected because the worker lost the job
--
-- An operation is one of the letters below, followed by its data. "Changes" are an 8-byte
-- `operand`, the job's seven counters (includes/metadata.lua), and up to three strings: error,
-- history entry and result. Each string is preceded by its 4-byte length, which is -1 if it is
-- absent. settle.c writes this format.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/leases"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/push_item"
--- @include "includes/records"
--- @include "includes/routes"
--- @include "includes/store_job"
--- @include "includes/streams"

-- The operations are RDS_OP_* in ../constants.h.
local OPERAND_START, COUNTERS_START, STRINGS_START = 2, 10, 66 -- positions in an operation

local queue, consumer, wants_next_due = KEYS[1], ARGV[1], ARGV[2] == '1'
local stream_count, arg = tonumber(ARGV[3]), 4

-- Few queues have cancel requests, progress or waiting clients, so one command checks for all.
local has_delivery_data = call('EXISTS', queue .. ':delivery', queue .. ':has_waiters') > 0
local must_notify = has_delivery_data and has_waiters(queue)

-- Maps the worker's pending entries in an id range to their delivery counts.
local function read_delivery_counts(stream, from, to, page_size)
    local counts = {}
    while true do
        local page = try_call('XPENDING', stream, GROUP, from, to, page_size, consumer)
        for i = 1, #page do
            counts[page[i][1]] = page[i][4]
        end
        if #page < page_size then
            return counts
        end
        from = '(' .. page[#page][1]
    end
end

-- Reads consecutive entries with one command, and maps their ids to their fields. The jobs that a
-- worker completes together are usually adjacent in their stream.
local function read_ahead(stream, from, to, count)
    local fields_of = {}
    for _, entry in ipairs(call('XRANGE', stream, from, to, 'COUNT', count)) do
        fields_of[entry[1]] = entry[2]
    end
    return fields_of
end

-- Step 1: validate the settlements and collect the writes, so that they can be batched.

local reply, is_rejected, index = {current_time(), 0}, {}, 0
local deletions, deleted_ids, routed_ids, stale_details, stale_delivery_data = {}, {}, {}, {}, {}
local settlements, finished, attachment_keys = {}, {}, {}

for _ = 1, stream_count do
    local priority, count = ARGV[arg], tonumber(ARGV[arg + 3])
    local stream, entry_ids = queue .. ':p' .. priority, {}
    local from, to, coordinated_count = ARGV[arg + 1], ARGV[arg + 2], tonumber(ARGV[arg + 4])
    local delivery_counts = read_delivery_counts(stream, from, to, count + 100)
    local fields_of = coordinated_count > 1 and read_ahead(stream, from, to, coordinated_count)
    arg = arg + 5
    for _ = 1, count do
        local entry_id, delivery_count, data = ARGV[arg], tonumber(ARGV[arg + 1]), ARGV[arg + 2]
        local op, id = data:sub(1, 1), nil
        local is_valid = delivery_counts[entry_id] == delivery_count
        if is_valid and (op == RDS_OP_DELETE_PLAIN or op == RDS_OP_DELETE_WITH_DETAIL) then
            id = data:sub(2)
            deleted_ids[#deleted_ids + 1] = id
            if op == RDS_OP_DELETE_WITH_DETAIL then
                routed_ids[#routed_ids + 1] = id
                append_all(stale_details, {detail_fields(id)})
            end
        elseif is_valid then
            local job, encoded_meta, unique_key
            if fields_of and fields_of[entry_id] then
                job, encoded_meta = decode_entry(fields_of[entry_id])
            elseif data ~= RDS_OP_REQUEUE and data ~= RDS_OP_REQUEUE_RESCUED and
                data ~= RDS_OP_PROGRESS then
                job, encoded_meta = read_entry(stream, entry_id)
                is_valid = job ~= nil
            end
            if job then
                id, unique_key = id_and_key(job, priority, entry_id)
            end
            settlements[#settlements + 1] = is_valid and {
                op = op, data = data, priority = priority, entry_id = entry_id,
                location = priority .. ':' .. entry_id, delivery_count = delivery_count,
                job = job, meta = encoded_meta, id = id, unique_key = unique_key,
            } or nil
        end

        if not is_valid then
            reply[#reply + 1], is_rejected[index] = index, true
        elseif op == RDS_OP_PROGRESS or op == RDS_OP_STARTED then
            has_delivery_data = true
        elseif op ~= RDS_OP_RELEASE_KEY then
            delivery_counts[entry_id] = nil -- rejects a second settlement of the same delivery
            if op ~= RDS_OP_REQUEUE and op ~= RDS_OP_REQUEUE_RESCUED then
                entry_ids[#entry_ids + 1] = entry_id
                attachment_keys[#attachment_keys + 1] = attachments_key(queue, id)
                if has_delivery_data then
                    local location = priority .. ':' .. entry_id
                    append_all(stale_delivery_data, {delivery_fields(location)})
                    local has_finished = op ~= RDS_OP_RETRY and op ~= RDS_OP_AWAIT and
                        op ~= RDS_OP_BLOCK
                    finished[#finished + 1] = must_notify and has_finished and {location, id} or nil
                end
            end
        end
        arg, index = arg + 3, index + 1
    end
    deletions[#deletions + 1] = entry_ids[1] and {stream = stream, entry_ids = entry_ids}
end

-- Step 2: delete the stream entries, and the completed jobs that have no successor.

for _, deletion in ipairs(deletions) do
    call('XACK', deletion.stream, GROUP, unpack(deletion.entry_ids))
    call('XDEL', deletion.stream, unpack(deletion.entry_ids))
end
if #deleted_ids > 0 then
    call('HDEL', queue .. ':ids', unpack(deleted_ids))
end
if #routed_ids > 0 then
    remove_routes(unpack(routed_ids))
    call('HDEL', queue .. ':detail', unpack(stale_details))
end

-- Most jobs have no attachments, so one command checks for all.
if #attachment_keys > 0 and call('EXISTS', unpack(attachment_keys)) > 0 then
    for _, id in ipairs(deleted_ids) do
        delete_attachments(queue, id)
    end
    for _, settlement in ipairs(settlements) do
        local op = settlement.op
        if op == RDS_OP_DELETE_WITH_KEY or op == RDS_OP_DELETE_COORDINATED or
            op == RDS_OP_RETAIN_TOMBSTONE then
            delete_attachments(queue, settlement.id)
        elseif op == RDS_OP_RETRY or op == RDS_OP_MARK_DEAD then
            stop_awaiting(queue, settlement.id)
        end
    end
end

local remaining = {}
for _, settlement in ipairs(settlements) do
    local unique_key = settlement.unique_key
    if settlement.op == RDS_OP_DELETE_WITH_KEY and
        not (unique_key and call('HGET', queue .. ':successor', unique_key)) then
        if unique_key and call('HGET', queue .. ':unique', unique_key) == settlement.id then
            call('HDEL', queue .. ':unique', unique_key)
        end
        delete_route_and_details(queue, settlement.id)
        call('HDEL', queue .. ':rescued', settlement.location)
    else
        remaining[#remaining + 1] = settlement
    end
end

-- Most calls end here. Redis creates a script's functions again on every call, so returning before
-- those of step 3 saves time.
if #remaining == 0 and not has_delivery_data and not ARGV[arg] and not wants_next_due then
    return reply
end

-- Step 3: apply all other settlements.

local now, has_requeued = reply[1], false
local has_rescued_jobs = #remaining > 0 and call('EXISTS', queue .. ':rescued') == 1
local retained = {ids = {}, records = {}, expiries = {}, first_expiry = NEVER}
local completed, unreserved = {ids = {}, details = {}}, {}

skip_journal_wakeup(queue) -- the caller runs the coordinator's next round itself

local function current_admission(settlement)
    local encoded_meta = has_delivery_data and
        current_meta(queue, settlement.location, settlement.meta) or settlement.meta
    return admission_of(encoded_meta)
end

-- Stores the error, history entry and result of an operation. Returns true if there were any, and
-- the result.
local function store_details(id, data)
    local position, has_stored, result = STRINGS_START, false, nil
    for _, field in ipairs({ERROR_PREFIX, HISTORY_PREFIX, RESULT_PREFIX}) do
        local length = position <= #data and struct.unpack('<i4', data, position) or -1
        if length >= 0 then
            local value = data:sub(position + 4, position + 3 + length)
            if field == HISTORY_PREFIX then
                append_history(queue, id, value)
            else
                call('HSET', queue .. ':detail', field .. id, value)
            end
            has_stored, result = true, field == RESULT_PREFIX and value or nil
        end
        position = position + 4 + math.max(length, 0)
    end
    return has_stored, result
end

-- Stores the details of a job that leaves its stream, and returns its updated metadata and the
-- operation's result.
local function finish_delivery(settlement)
    local location = settlement.location
    local meta = decode_meta(settlement.meta, settlement.entry_id, settlement.delivery_count)
    local rescue_counters = has_rescued_jobs and call('HGET', queue .. ':rescued', location)
    if rescue_counters then
        call('HDEL', queue .. ':rescued', location)
        merge_rescue_counters(meta, rescue_counters)
    end
    local progress = has_delivery_data and
        call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location)
    if progress then
        call('HSET', queue .. ':detail', RESULT_PREFIX .. settlement.id, progress)
    end
    local has_details, result = store_details(settlement.id, settlement.data)
    if has_details or progress then
        meta.has_detail = true
    end
    return meta, result
end

local function delete_coordinated(settlement)
    local id, result = settlement.id, #settlement.data > 1 and settlement.data:sub(3) or nil
    journal_change(queue, settlement.job, current_admission(settlement), 0, JOBQ_JOB_EVENT_DONE, 0,
        result)
    release_unique_key(queue, settlement.unique_key, id)
    if has_rescued_jobs then
        call('HDEL', queue .. ':rescued', settlement.location)
    end
    completed.ids[#completed.ids + 1] = id
    append_all(completed.details, {detail_fields(id)})
end

local function mark_started(settlement)
    local admission = current_admission(settlement)
    if admission > 0 and not has_flag(admission, JOBQ_ADMISSION_STARTED) then
        allow_writes_at_maxmemory(queue)
        call('HSET', queue .. ':delivery', STARTED_PREFIX .. settlement.location, 1)
        journal_change(queue, settlement.job, admission, admission + JOBQ_ADMISSION_STARTED)
    end
end

local function retain(settlement, meta, retention_ms, result)
    local id, expires_at, count = settlement.id, now + retention_ms, #retained.ids + 1
    local job = settlement.op == RDS_OP_RETAIN and settlement.job or without_body(settlement.job)
    local record =
        encode_record(encode_meta(meta), settlement.priority, JOBQ_DONE, 0, expires_at, job)
    journal_change(queue, job, current_admission(settlement), 0, JOBQ_JOB_EVENT_DONE, 0, result)
    release_unique_key(queue, settlement.unique_key, id)
    retained.ids[count] = id
    retained.records[2 * count - 1], retained.records[2 * count] = id, record
    retained.expiries[2 * count - 1] = string.format('%d', expires_at)
    retained.expiries[2 * count] = id
    retained.first_expiry = math.min(retained.first_expiry, expires_at)
end

-- The job will become ready or blocked. If `admission` is not 0, it goes to the front of its group.
local function unreserve(settlement, encoded_meta, admission)
    settlement.meta = with_admission(encoded_meta, admission)
    unreserved[#unreserved + 1] = settlement
end

local function retry(settlement, meta, delay_ms)
    -- A job with a cancel request skips the delay, so that a worker cancels it promptly.
    local cancel = cancel_request(queue, settlement.location, settlement.meta)
    meta.available_at = cancel > 0 and now or now + math.max(delay_ms, 0)
    local encoded_meta, admission = encode_meta(meta, cancel), current_admission(settlement)
    local kept = has_flag(admission, JOBQ_ADMISSION_ORDERED) and JOBQ_ADMISSION_ORDERED or 0
    if meta.available_at > now then
        journal_change(queue, settlement.job, admission, kept)
        store_delayed(queue, settlement.id, settlement.priority, with_admission(encoded_meta, kept),
            settlement.job, meta.available_at)
    elseif kept > 0 then
        unreserve(settlement, encoded_meta, admission) -- blocking the job reports the change
    else
        journal_change(queue, settlement.job, admission, 0)
        unreserve(settlement, encoded_meta, 0)
    end
end

local function block(settlement, meta, group_size)
    local cancel = cancel_request(queue, settlement.location, settlement.meta)
    if group_size > 0 and not group_of(settlement.job) then
        settlement.job = with_group(settlement.job, settlement.id, settlement.data:sub(-group_size))
    end
    unreserve(settlement, encode_meta(meta, cancel), current_admission(settlement))
end

local function mark_dead(settlement, meta, reason, retention_ms)
    journal_change(queue, settlement.job, current_admission(settlement), 0, JOBQ_JOB_EVENT_DEAD,
        reason)
    release_unique_key(queue, settlement.unique_key, settlement.id)
    store_dead(queue, settlement.id, settlement.priority, encode_meta(meta), settlement.job, reason,
        now, retention_ms)
end

for _, settlement in ipairs(remaining) do
    local op, data, id = settlement.op, settlement.data, settlement.id
    if op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED then
        -- A pseudo-consumer holds the entry until a worker reserves it again.
        call('XCLAIM', queue .. ':p' .. settlement.priority, GROUP,
            op == RDS_OP_REQUEUE and REQUEUED or RESCUED, 0, settlement.entry_id, 'JUSTID')
        store_details(id, data)
        has_requeued = true
    elseif op == RDS_OP_RELEASE_KEY then
        release_unique_key(queue, settlement.unique_key, id)
    elseif op == RDS_OP_PROGRESS then
        allow_writes_at_maxmemory(queue)
        call('HSET', queue .. ':delivery', PROGRESS_PREFIX .. settlement.location, data:sub(2))
    elseif op == RDS_OP_STARTED then
        mark_started(settlement)
    elseif op == RDS_OP_DELETE_COORDINATED then
        delete_coordinated(settlement)
    elseif op == RDS_OP_DELETE_WITH_KEY then
        call('HDEL', queue .. ':rescued', settlement.location)
        release_unique_key(queue, settlement.unique_key, id)
        delete_route_and_details(queue, id)
    else
        local meta, result = finish_delivery(settlement)
        local operand = struct.unpack('<i8', data, OPERAND_START)
        if op == RDS_OP_RETRY or op == RDS_OP_AWAIT or op == RDS_OP_MARK_DEAD then
            meta.counters = data:sub(COUNTERS_START, STRINGS_START - 1)
        end
        if op == RDS_OP_RETRY then
            retry(settlement, meta, operand)
        elseif op == RDS_OP_AWAIT then
            retry(settlement, meta, awaited_key(queue, id) and operand or 0)
        elseif op == RDS_OP_MARK_DEAD then
            mark_dead(settlement, meta, operand % 256, math.floor(operand / 256))
        elseif op == RDS_OP_BLOCK then
            block(settlement, meta, operand)
        else
            retain(settlement, meta, operand, result)
        end
    end
end

make_ready_or_block(queue, unreserved)
if #completed.ids > 0 then
    remove_routes(unpack(completed.ids))
    call('HDEL', queue .. ':ids', unpack(completed.ids))
    call('HDEL', queue .. ':detail', unpack(completed.details))
end
if #retained.ids > 0 then
    call('HDEL', queue .. ':ids', unpack(retained.ids))
    call('HSET', queue .. ':jobs', unpack(retained.records))
    call('ZADD', queue .. ':expiry', unpack(retained.expiries))
    schedule_maintenance(queue, retained.first_expiry)
end
if #stale_delivery_data > 0 then
    call('HDEL', queue .. ':delivery', unpack(stale_delivery_data))
end
if has_requeued then
    wake_worker(queue, 'ready')
end
for _, location_and_id in ipairs(finished) do
    notify_finished(queue, unpack(location_and_id))
end
for hook_job_arg = arg, #ARGV, 1 + RDS_ITEM_ARGS do
    if not is_rejected[tonumber(ARGV[hook_job_arg])] then
        store_failure_hook(hook_job_arg + 1)
    end
end
if wants_next_due then
    reply[2] = next_due_time(1, 1) -- for KEYS[1] only
end
return reply
