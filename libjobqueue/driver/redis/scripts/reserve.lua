-- SPDX-License-Identifier: MIT
--
-- Reserves jobs in order of queue and priority. The client may follow this script with a plain
-- XREADGROUP on one stream (the "direct read", see exchange.c). The script then reserves only the
-- jobs that must go first: those in earlier streams, and requeued and rescued jobs. A requeued job
-- was returned by a worker; a rescued job was recovered from an expired lease. Both wait as pending
-- entries of a pseudo-consumer, REQUEUED or RESCUED.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, in order of precedence
--   ARGV[1]     worker id
--   ARGV[2]     length of a new lease in milliseconds
--   ARGV[3]     length of the worker's current lease in its other queues
--   ARGV[4]     expiry of that lease (0: none)
--   ARGV[5]     maximum number of jobs
--   ARGV[6]     maximum number of rescued jobs among them
--   ARGV[7]     maximum body bytes (0: unlimited)
--   ARGV[8]     when Redis started (no job is rescued for one lease period after that)
--   ARGV[9]     index in KEYS of the queue of the direct read (0: no direct read)
--   ARGV[10]    priority of the direct read
--   ARGV[11]    n, the number of queues
--   ARGV[12]    1 to report the status of each queue
--
-- Returns a flat list:
--   - the current time
--   - when maintenance is next due (0: never)
--   - the sum of the flags below that apply
--   - for each queue, the priorities in use as a string of digits, and if requested the three
--     values of its status (includes/queue_status.lua)
-- and then for each reserved job:
--   - the index of its queue (from 0)
--   - priority
--   - stream entry id
--   - delivery count of that entry
--   - the encoded job (includes/job.lua)
--   - the encoded metadata (includes/metadata.lua), or ''
--   - the crash and stall counts of a rescued job, or ''
--   - its cancel request (0 withdrawn, 1 soft, 2 hard), or '' if the metadata has it
--   - only if the delivery count is above 1: 1 if the job has attachments, otherwise 0

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local worker, new_lease_ms, current_lease_ms = ARGV[1], ARGV[2], ARGV[3]
local current_expiry, jobs_left = tonumber(ARGV[4]), tonumber(ARGV[5])
local rescued_left, max_bytes = tonumber(ARGV[6]), tonumber(ARGV[7])
local server_started_at, direct_index = tonumber(ARGV[8]), tonumber(ARGV[9])
local direct_priority, queue_count = tonumber(ARGV[10]), tonumber(ARGV[11])
local wants_status = ARGV[12] == '1'

local consumer, now = consumer_of(worker), current_time()
local bytes_left = max_bytes > 0 and max_bytes or math.huge
local reply, lease_is_valid, has_large_jobs, empty_streams = {now, 0, 0}, {}, {}, {}
local digits = {} -- the value of :priorities for each queue
local skipped_rescued, lease_started, joined_queue, avoid_direct_read = false, false, false, false

local function is_full()
    return jobs_left <= 0 or bytes_left <= 0
end

local function has_lease(queue)
    if lease_is_valid[queue] == nil then
        lease_is_valid[queue] = lease_expiry(queue, worker) > now
    end
    return lease_is_valid[queue]
end

-- A worker's lease expires at the same time in all its queues.
local function ensure_lease(queue)
    if has_lease(queue) then
        return
    end
    allow_writes_at_maxmemory(queue)
    if current_expiry > now then
        store_lease(queue, worker, now, current_expiry, current_lease_ms)
        joined_queue = true
    else
        store_lease(queue, worker, now, now + new_lease_ms, new_lease_ms)
        lease_started = true
    end
    lease_is_valid[queue] = true
end

local function deliver(index, priority, entry_id, count, job, encoded_meta, rescue_counters, cancel)
    append_all(reply, {index - 1, priority, entry_id, count, job, encoded_meta,
        rescue_counters or '', cancel or ''})
    jobs_left, bytes_left = jobs_left - 1, bytes_left - body_size(job)
    ensure_lease(KEYS[index])
end

local function redeliver(index, priority, pending)
    local entry_id, previous_consumer, _, count = unpack(pending)
    local queue, location = KEYS[index], priority .. ':' .. entry_id
    local stream = queue .. ':p' .. priority
    local entry = call('XCLAIM', stream, GROUP, consumer, 0, entry_id)[1]
    if not entry then -- the entry was deleted manually
        call('XACK', stream, GROUP, entry_id)
        return
    end
    local job, encoded_meta = decode_entry(entry[2])
    local rescue_counters
    if previous_consumer == RESCUED then
        rescue_counters = call('HGET', queue .. ':rescued', location) or struct.pack('<i8i8', 0, 0)
        rescued_left = rescued_left - 1
    end
    avoid_direct_read = true
    deliver(index, priority, entry_id, count + 1, job,
        redelivery_meta(queue, priority, entry_id, job, encoded_meta), rescue_counters,
        call('HGET', queue .. ':delivery', location))
    if count > 0 then
        local id = id_and_key(job, priority, entry_id)
        reply[#reply + 1] = job_has_attachments(queue, id) and 1 or 0
    end
end

-- Reserves requeued and rescued jobs, merging both lists into their original order.
local function reserve_returned(index, priority)
    local stream = KEYS[index] .. ':p' .. priority
    local requeued = pending_of(stream, REQUEUED, jobs_left)
    if requeued.err then -- the consumer group was deleted manually
        allow_writes_at_maxmemory(KEYS[index])
        try_call('XGROUP', 'CREATE', stream, GROUP, '0', 'MKSTREAM')
        return
    end
    local rescued = rescued_left > 0 and
        pending_of(stream, RESCUED, math.min(jobs_left, rescued_left)) or {}
    local next_requeued, next_rescued = 1, 1
    while not is_full() and (requeued[next_requeued] or rescued[next_rescued]) do
        local a, b = requeued[next_requeued], rescued[next_rescued]
        if b and (not a or entry_precedes(b[1], a[1])) then
            redeliver(index, priority, b)
            next_rescued = next_rescued + 1
        else
            redeliver(index, priority, a)
            next_requeued = next_requeued + 1
        end
    end
    skipped_rescued = skipped_rescued or
        (rescued_left == 0 and not is_full() and #pending_of(stream, RESCUED, 1) > 0)
end

-- XREADGROUP cannot limit bytes, so a byte limit is approached in small steps.
local function read_size(index) -- the number of entries to read next
    if max_bytes == 0 then
        return jobs_left
    end
    return math.min(jobs_left, max_bytes == 1 and 1 or has_large_jobs[index] and 2 or 16)
end

local function reserve_new(index, priority)
    local stream = KEYS[index] .. ':p' .. priority
    while not is_full() do
        local count = read_size(index)
        local result =
            call('XREADGROUP', 'GROUP', GROUP, consumer, 'COUNT', count, 'STREAMS', stream, '>')
        if not result then
            empty_streams[#empty_streams + 1] = {queue = KEYS[index], stream = stream}
            return
        end
        local entries, surplus = result[1][2], {}
        for i = 1, #entries do
            local entry_id, fields = entries[i][1], entries[i][2]
            if is_full() then
                surplus[#surplus + 1] = entry_id
            else
                deliver(index, priority, entry_id, 1, decode_entry(fields))
            end
        end
        if #surplus > 0 then -- requeue these without counting a delivery
            append_all(surplus, {'RETRYCOUNT', 0, 'JUSTID'})
            call('XCLAIM', stream, GROUP, REQUEUED, 0, unpack(surplus))
        end
        if #entries < count then
            return
        end
    end
end

local function reserve_until_direct_stream()
    for index = 1, queue_count do
        local is_direct = index == direct_index
        for _, priority in ipairs(decode_priorities(digits[index])) do
            if is_full() or (is_direct and precedence(priority) < precedence(direct_priority)) then
                return
            end
            if is_direct and priority == direct_priority then
                return reserve_returned(index, priority)
            elseif call('XLEN', KEYS[index] .. ':p' .. priority) > 0 then
                reserve_returned(index, priority)
                reserve_new(index, priority)
            end
        end
        if is_direct then
            return
        end
        if has_large_jobs[index] and not is_full() then -- every entry of the queue has been read
            call('DEL', KEYS[index] .. ':has_large_jobs')
        end
    end
end

-- XPENDING has the same count, but also lists every consumer.
local function has_new_entries(stream)
    local pending = group_field(stream, 'pending')
    return pending and call('XLEN', stream) > pending
end

-- Most queues of a worker are usually idle, so the commands per queue are kept few.
local setting_keys, settings = {}, {}
for index = 1, queue_count do
    append_pair(setting_keys, KEYS[index] .. ':priorities', KEYS[index] .. ':has_large_jobs')
end
for first = 1, #setting_keys, MAX_UNPACK do
    local last = math.min(first + MAX_UNPACK - 1, #setting_keys)
    append_all(settings, call('MGET', unpack(setting_keys, first, last)))
end
local next_due = NEVER
for index = 1, queue_count do
    local queue, length = KEYS[index], #reply
    local may_have_due_work =
        call('EXISTS', queue .. ':delayed', queue .. ':expiry', coordinator_keys(queue)) > 0
    digits[index], has_large_jobs[index] = settings[2 * index - 1] or '', settings[2 * index]
    avoid_direct_read = avoid_direct_read or has_large_jobs[index]
    reply[length + 1] = digits[index]
    if wants_status and may_have_due_work then
        append_all(reply, {queue_status(queue, now)})
    elseif wants_status then
        reply[length + 2], reply[length + 3], reply[length + 4] = 0, 0, 0
    end
    if may_have_due_work then
        next_due = math.min(next_due, next_job_time(queue))
    end
    if digits[index] ~= '' then -- without a stream there is nothing to rescue
        next_due = math.min(next_due, next_rescue_time(queue, server_started_at, worker))
    end
end

-- The direct read is a plain command and cannot create a lease. Create one here, but only if that
-- read will return jobs.
local direct_queue = KEYS[direct_index]
if direct_queue and not has_lease(direct_queue) and
    has_new_entries(direct_queue .. ':p' .. direct_priority) then
    ensure_lease(direct_queue)
end

reserve_until_direct_stream()

-- XREADGROUP may add the worker to the consumer group even if it returns nothing. A consumer is
-- normally deleted when its lease ends. Without a lease it would stay forever, so delete it here.
for _, empty in ipairs(empty_streams) do
    if not has_lease(empty.queue) and #pending_of(empty.stream, consumer, 1) == 0 then
        call('XGROUP', 'DELCONSUMER', empty.stream, GROUP, consumer)
    end
end

reply[2] = next_due < NEVER and next_due or 0
reply[3] = (direct_queue and has_lease(direct_queue) and RDS_HAS_DIRECT_LEASE or 0) +
    ((is_full() or skipped_rescued) and 0 or RDS_EXHAUSTED) +
    (lease_started and RDS_LEASE_STARTED or 0) +
    (avoid_direct_read and RDS_AVOID_DIRECT_READ or 0) + (joined_queue and RDS_JOINED_QUEUE or 0)
return reply
