-- SPDX-License-Identifier: MIT
--
-- Reserves jobs for a worker, in order of queue and priority.
--
-- From this stream, the script takes 2, 3 and 4:
--
--   entry   pending for      meaning                             reserved with
--   1       another worker   reserved
--   2       RESCUED          returned: its worker has died       XCLAIM
--   3       REQUEUED         returned: its worker gave it back   XCLAIM
--   4       nobody           new                                 XREADGROUP
--
-- If a direct read follows, the script stops where that stream's new jobs begin. For the stream
-- above, it takes the jobs of earlier queues and more urgent streams, and then only 2 and 3.
--
--   KEYS[1..n]    "{prefix:queue}" for each queue, in serving order; only one on a Cluster
--   ARGV[1]       worker id
--   ARGV[2]       length of a new lease in milliseconds, used if the worker has no valid one
--   ARGV[3]       length of its current lease in other queues
--   ARGV[4]       end of that lease (0: none)
--   ARGV[5]       maximum number of jobs
--   ARGV[6]       how many of them may be rescued jobs
--   ARGV[7]       size of all bodies together at which to stop (0: unlimited)
--   ARGV[8]       the queue of the direct read, as an index in KEYS (0: no direct read)
--   ARGV[9]       the priority of the direct read
--   ARGV[10]      when Redis started (workers then get one lease period to reconnect)
--   ARGV[11]      1 to report the status of each queue
--
-- Returns a flat list:
--   - the current time
--   - when maintenance is next due (0: never)
--   - flags (RDS_EXHAUSTED and its neighbours in constants.h)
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
--   - its cancel request (JOBQ_CANCEL_*), or '' if the value in the metadata applies
--   - only if the delivery count is above 1: 1 if the job has attachments, otherwise 0

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/queue_status"
--- @include "includes/streams"

local worker = {
    id = ARGV[1],
    new_lease_ms = ARGV[2],
    lease_ms = ARGV[3],
    expires_at = ARGV[4],
}
local max_bytes = tonumber(ARGV[7])
local budget = { -- decreases with each reserved job
    jobs = tonumber(ARGV[5]),
    rescued_jobs = tonumber(ARGV[6]),
    bytes = max_bytes > 0 and max_bytes or math.huge,
}
local direct_queue_index = tonumber(ARGV[8])
local direct_priority = ARGV[9]
local server_started_at = ARGV[10]
local wants_status = ARGV[11] == '1'
local consumer = consumer_of(worker.id)
local now = current_time()

local reply = {now, 0, 0} -- the due time and the flags are filled in at the end
local reply_flags = RDS_EXHAUSTED -- cleared if the budget runs out, because jobs may then remain

-- ---- queues -------------------------------------------------------------------------------------

-- A `source` describes one queue:
--
--   queue            its element of KEYS
--   index            the position of that element
--   priority_digits  the priorities in use, such as '05' for 0 and 5, or '' if it has no stream yet
--   has_large_jobs   whether it may have jobs so large that they must be read a few at a time

-- Returns a source for each queue. Most queues of a worker are usually idle, so one command reads
-- the settings of all.
local function read_queue_sources(queue_count)
    local keys = {}
    local values = {}
    local sources = {}
    for index = 1, queue_count do
        append_pair(keys, KEYS[index] .. ':priorities', KEYS[index] .. ':has_large_jobs')
    end
    for first = 1, #keys, MAX_UNPACK do
        local last = math.min(first + MAX_UNPACK - 1, #keys)
        append_all(values, call('MGET', unpack(keys, first, last)))
    end
    for index = 1, queue_count do
        sources[index] = {
            queue = KEYS[index],
            index = index,
            priority_digits = values[2 * index - 1] or '', -- `values` has a pair for each queue
            has_large_jobs = values[2 * index],
        }
    end
    return sources
end

-- Appends each queue's priorities to `reply`, and with `wants_status` its status. Returns when
-- maintenance is next due (0: never), and whether any queue may have large jobs.
local function report_queue_sources(reply, sources, worker_id, now, server_started_at, wants_status)
    local next_due = NEVER
    local has_large_jobs = false
    for index = 1, #sources do
        local source = sources[index]
        local queue = KEYS[index]
        -- One EXISTS saves several reads for most queues.
        local may_have_due_work =
            call('EXISTS', queue .. ':delayed', queue .. ':expiry', coordinator_keys(queue)) > 0

        reply[#reply + 1] = source.priority_digits
        if wants_status and may_have_due_work then
            append_all(reply, {queue_status(queue, now)})
        elseif wants_status then -- the status of a queue with nothing to process
            local length = #reply
            reply[length + 1] = 0 -- no flags
            reply[length + 2] = 0 -- never due
            reply[length + 3] = 0 -- not locked
        end
        if source.has_large_jobs then
            has_large_jobs = true
        end

        if may_have_due_work then
            next_due = math.min(next_due, next_job_time(queue))
        end
        if source.priority_digits ~= '' then -- without a stream, no worker has jobs here
            next_due = math.min(next_due, next_rescue_time(queue, server_started_at, worker_id))
        end
    end
    return next_due < NEVER and next_due or 0, has_large_jobs
end

-- ---- leases -------------------------------------------------------------------------------------

local lease_is_valid = {} -- by queue, so that each lease is read only once
local function worker_has_lease(worker, queue, now)
    if lease_is_valid[queue] == nil then
        lease_is_valid[queue] = lease_expiry(queue, worker.id) > now
    end
    return lease_is_valid[queue]
end

-- Gives the worker a lease in a queue. Its leases must all expire at the same time, so a valid
-- lease in other queues is copied. Returns the flag that tells the worker which case applied.
local function grant_worker_lease(worker, queue, now)
    allow_writes_at_maxmemory(queue) -- workers must be able to drain a full server
    lease_is_valid[queue] = true
    if tonumber(worker.expires_at) > now then
        store_lease(queue, worker.id, now, worker.expires_at, worker.lease_ms)
        return RDS_JOINED_QUEUE
    else
        store_lease(queue, worker.id, now, now + worker.new_lease_ms, worker.new_lease_ms)
        return RDS_LEASE_STARTED
    end
end

-- ---- jobs ---------------------------------------------------------------------------------------

local function is_budget_spent()
    return budget.jobs <= 0 or budget.bytes <= 0
end

-- Below, a `priority` is a stream number, so it must be compared with precedence().

-- Adds a job to the reply, deducts it from the budget, and ensures that the worker has a lease.
-- Only a returned job has the last two arguments.
local function deliver(source, priority, entry_id, deliveries, job, meta, rescue_counters, cancel)
    append_all(reply, {
        source.index - 1,
        priority,
        entry_id,
        deliveries,
        job,
        meta,
        rescue_counters or '',
        cancel or '',
    })
    budget.jobs = budget.jobs - 1
    budget.bytes = budget.bytes - body_size(job)
    if not worker_has_lease(worker, source.queue, now) then
        local lease_flag = grant_worker_lease(worker, source.queue, now)
        reply_flags = with_flag(reply_flags, lease_flag, true)
    end
end

-- Transfers a returned job to the worker. `pending` is its row of XPENDING.
local function redeliver(source, priority, pending)
    local entry_id, previous_consumer, _, delivery_count = unpack(pending)
    local queue = source.queue
    local location = priority .. ':' .. entry_id
    local stream = queue .. ':p' .. priority
    local entry = call('XCLAIM', stream, GROUP, consumer, 0, entry_id)[1]
    if not entry then -- the entry was deleted manually
        call('XACK', stream, GROUP, entry_id)
        return
    end

    local rescue_counters
    if previous_consumer == RESCUED then
        rescue_counters = call('HGET', queue .. ':rescued', location) or struct.pack('<i8i8', 0, 0)
        budget.rescued_jobs = budget.rescued_jobs - 1
    end
    local job, entry_meta = decode_entry(entry[2])
    local meta = redelivery_meta(queue, priority, entry_id, job, entry_meta)
    local cancel = call('HGET', queue .. ':delivery', location)

    deliver(source, priority, entry_id, delivery_count + 1, job, meta, rescue_counters, cancel)
    -- An earlier delivery may have saved attachments. The count is 0 for a job that no worker has
    -- received, such as the surplus in reserve_new().
    if delivery_count > 0 then
        local id = id_and_key(job, priority, entry_id)
        reply[#reply + 1] = job_has_attachments(queue, id) and 1 or 0
    end
    reply_flags = with_flag(reply_flags, RDS_AVOID_DIRECT_READ, true)
end

-- Reserves requeued and rescued jobs, merging both lists into their original order.
local function reserve_returned(source, priority)
    local stream = source.queue .. ':p' .. priority
    local requeued = pending_of(stream, REQUEUED, budget.jobs)
    if requeued.err then -- the consumer group was deleted manually
        allow_writes_at_maxmemory(source.queue)
        try_call('XGROUP', 'CREATE', stream, GROUP, '0', 'MKSTREAM')
        return
    end
    local max_rescued = math.min(budget.jobs, budget.rescued_jobs)
    local rescued = max_rescued > 0 and pending_of(stream, RESCUED, max_rescued) or {}

    local next_requeued = 1
    local next_rescued = 1
    while (requeued[next_requeued] or rescued[next_rescued]) and not is_budget_spent() do
        local requeued_row = requeued[next_requeued]
        local rescued_row = rescued[next_rescued]
        local rescued_is_first =
            not requeued_row or (rescued_row and entry_precedes(rescued_row[1], requeued_row[1]))
        if rescued_is_first then
            redeliver(source, priority, rescued_row)
            next_rescued = next_rescued + 1
        else
            redeliver(source, priority, requeued_row)
            next_requeued = next_requeued + 1
        end
    end

    -- The worker may accept 10 jobs but only 1 rescued job. A second rescued job then stays ready
    -- although the overall budget is not spent, and the reply must not claim that no jobs remain.
    if budget.rescued_jobs == 0 and
        has_flag(reply_flags, RDS_EXHAUSTED) and
        not is_budget_spent() and
        #pending_of(stream, RESCUED, 1) > 0 then
        reply_flags = with_flag(reply_flags, RDS_EXHAUSTED, false)
    end
end

-- Returns the COUNT for the next XREADGROUP. That command cannot limit bytes, so a byte limit is
-- approached in small steps.
local function entries_per_read(source)
    local STEP = 16
    local STEP_FOR_LARGE_JOBS = 2
    if max_bytes == 0 then
        return budget.jobs
    elseif max_bytes == 1 then -- the first job will reach the limit
        return 1
    end
    return math.min(budget.jobs, source.has_large_jobs and STEP_FOR_LARGE_JOBS or STEP)
end

local empty_streams = {} -- those for which XREADGROUP has returned nothing

local function reserve_new(source, priority)
    local stream = source.queue .. ':p' .. priority
    while not is_budget_spent() do
        local count = entries_per_read(source)
        local result =
            call('XREADGROUP', 'GROUP', GROUP, consumer, 'COUNT', count, 'STREAMS', stream, '>')
        if not result then
            empty_streams[#empty_streams + 1] = {queue = source.queue, stream = stream}
            return
        end

        local entries = result[1][2] -- the result is {{stream, entries}}
        local surplus = {} -- the ids of the entries that were read beyond the byte limit
        for i = 1, #entries do
            local entry_id = entries[i][1]
            local fields = entries[i][2]
            if is_budget_spent() then
                surplus[#surplus + 1] = entry_id
            else
                deliver(source, priority, entry_id, 1, decode_entry(fields))
            end
        end
        if #surplus > 0 then -- requeue them without counting a delivery
            append_all(surplus, {'RETRYCOUNT', 0, 'JUSTID'})
            call('XCLAIM', stream, GROUP, REQUEUED, 0, unpack(surplus))
        end
        if #entries < count then
            return
        end
    end
end

-- Reserves from a queue's streams, most urgent first. `last_priority` is given only for the queue
-- of the direct read. The new jobs of that stream are left for the client, and less urgent streams
-- (those of lower precedence) are not read.
local function reserve_from_queue(source, last_priority)
    for _, priority in ipairs(decode_priorities(source.priority_digits)) do
        if is_budget_spent() then
            return
        elseif priority == last_priority then
            reserve_returned(source, priority)
            return
        elseif last_priority and precedence(priority) < precedence(last_priority) then
            return
        elseif call('XLEN', source.queue .. ':p' .. priority) > 0 then
            reserve_returned(source, priority)
            reserve_new(source, priority)
        end
    end

    -- With budget left and no direct read, every entry was read, so no large job is waiting.
    if source.has_large_jobs and not last_priority and not is_budget_spent() then
        call('DEL', source.queue .. ':has_large_jobs')
    end
end

-- ---- the main steps -----------------------------------------------------------------------------

-- Step 1: read the queues.
local sources = read_queue_sources(IS_CLUSTER and 1 or #KEYS)
local direct_source = sources[direct_queue_index] -- nil without a direct read
local next_due, has_large_jobs =
    report_queue_sources(reply, sources, worker.id, now, server_started_at, wants_status)
if has_large_jobs then
    reply_flags = with_flag(reply_flags, RDS_AVOID_DIRECT_READ, true)
end

-- Step 2: a plain XREADGROUP cannot create a lease. Create it now if the direct read will find
-- jobs, that is, if the stream has entries that are not pending.
if direct_source and not worker_has_lease(worker, direct_source.queue, now) then
    local stream = direct_source.queue .. ':p' .. direct_priority
    local pending_count = group_field(stream, 'pending') -- XPENDING would list every consumer
    if pending_count and call('XLEN', stream) > pending_count then
        local lease_flag = grant_worker_lease(worker, direct_source.queue, now)
        reply_flags = with_flag(reply_flags, lease_flag, true)
    end
end

-- Step 3: reserve jobs.
for index = 1, #sources do
    if is_budget_spent() then
        break
    elseif sources[index] == direct_source then
        reserve_from_queue(direct_source, tonumber(direct_priority))
        break
    end
    reserve_from_queue(sources[index])
end

-- Step 4: clean up. XREADGROUP may add the worker to the consumer group even if it returns nothing.
-- A consumer is normally deleted when its lease ends, so without a lease it would stay forever.
for _, empty in ipairs(empty_streams) do
    if not worker_has_lease(worker, empty.queue, now) and
        #pending_of(empty.stream, consumer, 1) == 0 then
        call('XGROUP', 'DELCONSUMER', empty.stream, GROUP, consumer)
    end
end

-- Step 5: complete the reply.
if is_budget_spent() then
    reply_flags = with_flag(reply_flags, RDS_EXHAUSTED, false)
end
if direct_source and worker_has_lease(worker, direct_source.queue, now) then
    reply_flags = with_flag(reply_flags, RDS_HAS_DIRECT_LEASE, true)
end
reply[2] = next_due
reply[3] = reply_flags
return reply
