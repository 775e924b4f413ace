-- SPDX-License-Identifier: MIT
--
-- Records what a worker reports about the jobs that it has reserved in one queue. Each report, such
-- as "done" or "retry in 5 seconds", is called a settlement.
--
-- A queue has one Redis stream for each priority. A reserved job is a stream entry that is pending
-- for the worker in the consumer group GROUP. The script has three steps:
--
--   1. Reject the settlements of jobs that the worker no longer holds, and classify the others.
--   2. Delete the stream entries. An ordinary completed job needs nothing more.
--   3. Apply the complex settlements, such as a retry, which stores the job again.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
--   ARGV[1]    the worker's name in the consumer group
--   ARGV[2]    1 to ask for the next due time (see below)
--   ARGV[3]    number of streams
--   ARGV[4..]  for each stream:
--                priority
--                lowest and highest entry id of its settlements
--                number of settlements
--                how many of them need the contents of their stream entry
--                for each settlement:
--                  entry id
--                  delivery count * RDS_OP_RANGE + operation (two numbers in one argument)
--                  the operation's data
--   then       for each failure hook (a new job that runs the `failed` callback of a dead job):
--                index of the dead job's settlement (from 0), the new job (includes/push_item.lua)
--
-- Returns a flat list:
--   - the current time
--   - when a delayed job next becomes due or a finished one expires (0: never, or not requested)
--   - the index (from 0) of each settlement that was rejected because the worker lost the job
--
-- The operations (RDS_OP_* in ../constants.h) are:
--   DELETE_PLAIN        done
--   DELETE_WITH_DETAIL  done, and the job may have fields in :detail
--   DELETE_WITH_KEY     done, and the job may hold a unique key
--   DELETE_COORDINATED  done, and a limit, batch or chain must be told
--   RETAIN*             done, but kept for a while; a TOMBSTONE is kept without its body
--   RETRY               run again after a delay
--   AWAIT               run again when a signal arrives, or after a timeout
--   MARK_DEAD           failed for good
--   BLOCK               wait until a concurrency or rate limit lets the job run
--   REQUEUE*            give the job back, at its old position
--   PROGRESS, STARTED   still reserved; store its progress, or that it has started
--   RELEASE_KEY         still reserved; release its unique key
--
-- A stream entry cannot be changed, so other keys of the queue hold the rest of a job's state:
--   :ids       the job's location, which is "priority:entry id"
--   :detail    its error, history and result
--   :delivery  its cancel request, progress and start flag, while it is reserved
--   :rescued   its counters, if it was recovered from a worker whose lease expired
--   :attached  an index of the jobs that have attachments: saved step results and signals

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/journal"
--- @include "includes/leases"
--- @include "includes/metadata"
--- @include "includes/notify"
--- @include "includes/push_item"
--- @include "includes/retrying"
--- @include "includes/routes"
--- @include "includes/store_ready"
--- @include "includes/store_record"
--- @include "includes/streams"
--- @include "includes/unique_key"

-- ---- arguments, and reading the streams ---------------------------------------------------------

-- The data of RETAIN*, RETRY, AWAIT, MARK_DEAD, BLOCK and REQUEUE*, as settle.c writes it:
--   i8         the operand, a number whose meaning depends on the operation (see apply_changes)
--   c64        the job's counters of failures, crashes and so on (includes/metadata.lua)
--   4 x BI4c0  error, history entry, result and group, each as: 1 if present, length, bytes
local CHANGES_FORMAT = '<i8c64BI4c0BI4c0BI4c0BI4c0'
-- A revision follows the changes if a framework gives the retry a new payload. It has the priority,
-- the optional strings group and header, and then the body.
local REVISION_FORMAT = '<BBI4c0BI4c0'

local queue, consumer, wants_next_due = KEYS[1], ARGV[1], ARGV[2] == '1'
local stream_count, next_arg = tonumber(ARGV[3]), RDS_SETTLE_FIXED_ARGS + 1

-- Few queues have cancel requests, progress, waiting clients, attachments or rescued jobs, so one
-- command checks for all.
local uses_rare_features = call('EXISTS', queue .. ':delivery', queue .. ':has_waiters',
    queue .. ':attached', queue .. ':rescued') > 0
local must_notify = uses_rare_features and has_waiters(queue)
local may_have_delivery_data = uses_rare_features and call('EXISTS', queue .. ':delivery') == 1
local any_has_attachments = uses_rare_features and call('EXISTS', queue .. ':attached') == 1

-- Maps the worker's pending entries in an id range to their delivery counts.
local function read_delivery_counts(stream, from, to, page_size)
    local counts = {}
    while true do
        local page = try_call('XPENDING', stream, GROUP, from, to, page_size, consumer)
        for i = 1, #page do
            local row = page[i] -- entry id, consumer, idle time, delivery count
            counts[row[1]] = row[4]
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
    local entries_by_id, entries = {}, call('XRANGE', stream, from, to, 'COUNT', count)
    for i = 1, #entries do
        entries_by_id[entries[i][1]] = entries[i][2]
    end
    return entries_by_id
end

-- Sets settlement.job, .meta (both still encoded) and .id from the stream entry. `fields` is the
-- entry if read_ahead() has fetched it. Returns false if someone has deleted the entry manually.
local function load_job_if_needed(settlement, stream, fields)
    local op = settlement.op
    local is_requeue = op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED
    if fields then
        settlement.job, settlement.meta = decode_entry(fields)
    elseif op == RDS_OP_PROGRESS or (is_requeue and settlement.data == '') then
        return true -- these operations need only the entry id
    else
        settlement.job, settlement.meta = read_entry(stream, settlement.entry_id)
    end
    if not settlement.job then
        return false
    end
    settlement.id = id_and_key(settlement.job, settlement.priority, settlement.entry_id)
    return true
end

-- ---- step 1: validate and classify the settlements ----------------------------------------------

-- This step only collects the writes, so that they can be batched. Every job passes through its
-- loop, which therefore creates no table and calls no function for an ordinary one.

local reply = {current_time(), 0} -- final_reply() fills in the due time
local settlement_index, is_rejected = 0, {} -- the index runs across all streams

-- For all jobs that leave their stream:
local deletions = {} -- {stream, entry_ids} for each stream
local attachment_keys = {} -- the keys in which the jobs could have attachments
local stale_delivery_data = {} -- fields to delete from :delivery
local jobs_to_notify = {} -- {location, id} of each done or dead job, if a client awaits a result

-- For step 2:
local deleted_ids = {} -- the jobs with DELETE_PLAIN or DELETE_WITH_DETAIL
local ids_with_details, stale_details = {}, {} -- DELETE_WITH_DETAIL only: ids; fields of :detail

-- For step 3:
local complex_settlements = {}

for _ = 1, stream_count do
    local PAGE_MARGIN = 100 -- for other jobs that the worker holds in the same range
    local args = ARGV -- a local variable is faster
    local priority, from, to = args[next_arg], args[next_arg + 1], args[next_arg + 2]
    local count, read_count = tonumber(args[next_arg + 3]), tonumber(args[next_arg + 4])
    next_arg = next_arg + RDS_STREAM_ARGS

    local stream, entry_ids = queue .. ':p' .. priority, {}
    local delivery_counts = read_delivery_counts(stream, from, to, count + PAGE_MARGIN)
    local entries_by_id = read_count > 1 and read_ahead(stream, from, to, read_count)
    local last_count_and_op, op, delivery_count

    for _ = 1, count do
        local entry_id, count_and_op, data = args[next_arg], args[next_arg + 1], args[next_arg + 2]
        if count_and_op ~= last_count_and_op then -- consecutive settlements are usually alike
            last_count_and_op, op = count_and_op, count_and_op % RDS_OP_RANGE
            delivery_count = (count_and_op - op) / RDS_OP_RANGE
        end

        -- If the worker's lease expired, the job may have been delivered again, even to the same
        -- worker. The entry must therefore still be pending with the same delivery count.
        local is_valid, id = delivery_counts[entry_id] == delivery_count, nil
        if is_valid and (op == RDS_OP_DELETE_PLAIN or op == RDS_OP_DELETE_WITH_DETAIL) then
            id = data -- the caller sends the job id, so step 2 need not read the entry
            deleted_ids[#deleted_ids + 1] = id
            if op == RDS_OP_DELETE_WITH_DETAIL then
                ids_with_details[#ids_with_details + 1] = id
                append_detail_fields(stale_details, id)
            end
        elseif is_valid then -- every other operation is left to step 3
            local settlement = {
                op = op, data = data, priority = priority, entry_id = entry_id,
                delivery_count = delivery_count,
            }
            is_valid =
                load_job_if_needed(settlement, stream, entries_by_id and entries_by_id[entry_id])
            if is_valid then
                id = settlement.id
                complex_settlements[#complex_settlements + 1] = settlement
            end
        end

        -- Decide what becomes of the stream entry.
        if not is_valid then
            reply[#reply + 1] = settlement_index
            is_rejected[settlement_index] = true
        elseif op == RDS_OP_PROGRESS or op == RDS_OP_STARTED then -- the job stays reserved
            may_have_delivery_data = true -- step 3 will write to :delivery
        elseif op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED then -- the entry stays
            delivery_counts[entry_id] = nil -- rejects a second settlement of the same delivery
        elseif op ~= RDS_OP_RELEASE_KEY then -- done, dead, retried or blocked: the entry is deleted
            delivery_counts[entry_id] = nil
            entry_ids[#entry_ids + 1] = entry_id

            -- Have step 2 look for attachments, unless they are kept (RETAIN). An empty :attached
            -- is trusted only for DELETE_PLAIN. Other jobs may have a custom id such as "order-7",
            -- and if that index was lost, the next "order-7" would inherit the saved steps.
            if op ~= RDS_OP_RETAIN and (any_has_attachments or op ~= RDS_OP_DELETE_PLAIN) then
                attachment_keys[#attachment_keys + 1] = attachments_key(queue, id)
            end
            if may_have_delivery_data then
                append_all(stale_delivery_data, {delivery_fields(priority .. ':' .. entry_id)})
            end

            -- Clients that wait for a result are told only if the job will not run again.
            if must_notify and op ~= RDS_OP_RETRY and op ~= RDS_OP_AWAIT and op ~= RDS_OP_BLOCK then
                jobs_to_notify[#jobs_to_notify + 1] = {priority .. ':' .. entry_id, id}
            end
        end
        next_arg, settlement_index = next_arg + RDS_SETTLEMENT_ARGS, settlement_index + 1
    end

    if #entry_ids > 0 then
        deletions[#deletions + 1] = {stream = stream, entry_ids = entry_ids}
    end
end

-- From here on, next_arg stays at the first failure hook.
local has_failure_hooks = ARGV[next_arg] ~= nil

-- ---- step 2: delete the stream entries, and the ordinary completed jobs -------------------------

for _, deletion in ipairs(deletions) do
    call('XACK', deletion.stream, GROUP, unpack(deletion.entry_ids))
    call('XDEL', deletion.stream, unpack(deletion.entry_ids))
end
if #deleted_ids > 0 then
    call('HDEL', queue .. ':ids', unpack(deleted_ids))
end
if #ids_with_details > 0 then
    remove_routes(unpack(ids_with_details)) -- from the store-wide map of job ids to queues
    call('ZREM', queue .. ':retrying', unpack(ids_with_details))
    call('HDEL', queue .. ':detail', unpack(stale_details))
end

-- Delete the attachments of completed jobs, and stop failed jobs from waiting for a signal. Most
-- jobs have no attachments, so one command checks for all.
if #attachment_keys > 0 and call('EXISTS', unpack(attachment_keys)) > 0 then
    for _, id in ipairs(deleted_ids) do
        delete_attachments(queue, id)
    end
    for _, settlement in ipairs(complex_settlements) do
        local op = settlement.op
        if op == RDS_OP_DELETE_WITH_KEY or op == RDS_OP_DELETE_COORDINATED or
            op == RDS_OP_RETAIN_TOMBSTONE then
            delete_attachments(queue, settlement.id)
        elseif op == RDS_OP_RETRY or op == RDS_OP_MARK_DEAD then
            stop_awaiting(queue, settlement.id)
        end
    end
end

local function final_reply()
    local next_due = wants_next_due and next_job_time(queue) or NEVER
    reply[2] = next_due < NEVER and next_due or 0
    return reply
end

-- Most calls end here. Redis creates a script's functions again on every call, and creating those
-- of step 3 takes longer than completing one job.
if #complex_settlements == 0 and
    not (may_have_delivery_data or must_notify or has_failure_hooks) then
    return final_reply()
end

-- ---- step 3: apply the complex settlements ------------------------------------------------------

-- Helpers come first, then a function for each outcome, and then the loop that calls them. Most
-- writes are collected, and made at the end.
--
-- This step must also keep limits up to date. Suppose that the jobs of the group "customer:7" may
-- run only two at a time. A job that has one of the two slots has nonzero `admission` flags, so
--
--   journal_change(queue, job, admission, 0)
--
-- means "the job gives up its slot, if it has one". The call appends the old and new flags to the
-- journal, the queue's event log. A worker reads that later, and gives the slot to a blocked job.
-- Batches and chains learn from the same journal that one of their jobs has ended.

local now, has_requeued = reply[1], false
local has_rescued_jobs = uses_rare_features and call('EXISTS', queue .. ':rescued') == 1

local records = new_record_batch() -- jobs that become delayed, done or dead
local undelayed_jobs = {} -- jobs that become ready or blocked
local retried_meta_by_id = {} -- for :retrying, the index of jobs that wait for another try
local completed_ids, completed_details = {}, {} -- jobs to delete; their fields of :detail
local detail_writes = {} -- fields and values to write to :detail
local history_fields, history_entries = {}, {} -- histories to extend; the entry for each
local obsolete_histories = {} -- histories to delete, because a new error includes them

skip_journal_wakeup(queue) -- the calling worker processes the new journal entries itself

local function location_of(settlement)
    return settlement.priority .. ':' .. settlement.entry_id
end

-- Returns the job's admission flags, or 0. :delivery may have newer flags than the stream entry.
local function current_admission(settlement)
    local encoded_meta = may_have_delivery_data and
        current_meta(queue, location_of(settlement), settlement.meta) or settlement.meta
    return encoded_meta == '' and 0 or admission_of(encoded_meta)
end

-- Returns a positive number if someone has asked to cancel the job, and otherwise 0.
local function current_cancel_request(settlement)
    return may_have_delivery_data and
        cancel_request(queue, location_of(settlement), settlement.meta) or
        cancel_of(settlement.meta)
end

-- Writes to the journal that a job is done or dead, if it counts against a limit or belongs to a
-- batch or chain (RDS_JOURNALED). Also releases the job's unique key. `reason` says why a job is
-- dead, and is 0 for a done job.
local function report_end_and_release_key(settlement, event, reason, result)
    local job, admission = settlement.job, current_admission(settlement)
    local flags = flags_of(job) or 0
    if admission > 0 or has_flag(flags, RDS_JOURNALED) then
        journal_change(queue, job, admission, 0, event, reason, result)
    end
    if has_flag(flags, RDS_UNIQUE) then
        release_unique_key(queue, unique_key_of(job), settlement.id)
    end
end

-- Decodes CHANGES_FORMAT, and collects the error, history entry and result for :detail. Returns:
--   whether anything was collected, operand, counters, result or false, group or '', revision or ''
local function decode_and_collect_changes(id, data)
    local operand, counters, has_error, err, has_history, history_entry, has_result, result, _,
        group, revision_start = struct.unpack(CHANGES_FORMAT, data)
    if has_error == 1 then
        append_pair(detail_writes, ERROR_PREFIX .. id, err)
        obsolete_histories[#obsolete_histories + 1] = HISTORY_PREFIX .. id
    end
    if has_history == 1 then
        local count = #history_fields + 1
        history_fields[count], history_entries[count] = HISTORY_PREFIX .. id, history_entry
    end
    if has_result == 1 then
        append_pair(detail_writes, RESULT_PREFIX .. id, result)
    end
    return has_error + has_history + has_result > 0, operand, counters, has_result == 1 and result,
        group, data:sub(revision_start)
end

-- Returns the decoded metadata of a job that leaves its stream. :rescued and :delivery are keyed by
-- the job's location, which is about to become invalid. The counters in :rescued therefore move
-- into the metadata, and the progress in :delivery moves to :detail.
local function take_delivery_state(settlement)
    local meta = decode_meta(settlement.meta, settlement.entry_id, settlement.delivery_count)
    meta.has_attachments = meta.has_attachments or
        any_has_attachments and job_has_attachments(queue, settlement.id)
    local rescue_counters =
        has_rescued_jobs and call('HGET', queue .. ':rescued', location_of(settlement))
    if rescue_counters then
        call('HDEL', queue .. ':rescued', location_of(settlement))
        merge_rescue_counters(meta, rescue_counters)
    end
    local progress = may_have_delivery_data and
        call('HGET', queue .. ':delivery', PROGRESS_PREFIX .. location_of(settlement))
    if progress then
        append_pair(detail_writes, RESULT_PREFIX .. settlement.id, progress)
        meta.has_detail = true
    end
    return meta
end

-- ---- step 3: a function for each outcome --------------------------------------------------------

-- Deletes a completed job that needs more cleanup than step 2 does. The settlement's data is '='
-- followed by the result, or '' if there is no result.
local function delete_completed(settlement)
    report_end_and_release_key(settlement, JOBQ_JOB_EVENT_DONE, 0,
        settlement.data ~= '' and settlement.data:sub(2))
    if has_rescued_jobs then
        call('HDEL', queue .. ':rescued', location_of(settlement))
    end
    completed_ids[#completed_ids + 1] = settlement.id
    append_detail_fields(completed_details, settlement.id)
end

-- Reports, only once, that a job that counts against a limit has started.
local function mark_started(settlement)
    local admission = current_admission(settlement)
    if admission > 0 and not has_flag(admission, JOBQ_ADMISSION_STARTED) then
        allow_writes_at_maxmemory(queue)
        call('HSET', queue .. ':delivery', STARTED_PREFIX .. location_of(settlement), 1)
        journal_change(queue, settlement.job, admission, admission + JOBQ_ADMISSION_STARTED)
    end
end

-- Keeps a completed job for `retention_ms`.
local function retain(settlement, meta, retention_ms, result)
    local job = settlement.op == RDS_OP_RETAIN and settlement.job or without_body(settlement.job)
    report_end_and_release_key(settlement, JOBQ_JOB_EVENT_DONE, 0, result)
    add_done(records, settlement.id, settlement.priority, encode_meta(meta), job,
        now + retention_ms)
end

-- Collects a job for make_ready_or_block(), which reads the settlement's id, priority, meta and
-- job. A job with a group becomes blocked, and any other job ready. A nonzero `admission` puts the
-- job at the front of its group, because it has already waited for its turn.
local function add_undelayed(settlement, encoded_meta, admission)
    settlement.meta = admission > 0 and with_admission(encoded_meta, admission) or encoded_meta
    undelayed_jobs[#undelayed_jobs + 1] = settlement
end

-- Gives a retried job a new priority, payload and perhaps group. Returns the admission flags that
-- it keeps. This overwrites settlement.priority, so location_of() must not be called afterwards.
local function revise(settlement, revision, admission)
    local priority, _, group, has_header, header, body_start =
        struct.unpack(REVISION_FORMAT, revision)
    if group ~= '' then -- the job gives up its slot in the old group
        journal_change(queue, settlement.job, admission, 0)
        settlement.job, admission = with_group(settlement.job, settlement.id, group), 0
    end
    settlement.priority = priority
    settlement.job =
        with_payload(settlement.job, has_header == 1 and header, revision:sub(body_start))
    return admission
end

-- Schedules a job's next run, after `delay_ms` or at once.
local function retry(settlement, meta, delay_ms, revision)
    -- A job with a cancel request skips the delay, so that a worker cancels it promptly.
    local cancel = current_cancel_request(settlement)
    meta.available_at = cancel > 0 and now or now + math.max(delay_ms, 0)
    retried_meta_by_id[settlement.id] = meta
    local encoded_meta, admission = encode_meta(meta, cancel), current_admission(settlement)
    if revision ~= '' then
        admission = revise(settlement, revision, admission)
    end

    -- The job stops counting against its limits. Only JOBQ_ADMISSION_ORDERED stays: in a group that
    -- runs in strict order, it keeps later jobs from overtaking the retry.
    local kept_admission =
        has_flag(admission, JOBQ_ADMISSION_ORDERED) and JOBQ_ADMISSION_ORDERED or 0
    if meta.available_at > now then
        journal_change(queue, settlement.job, admission, kept_admission)
        add_delayed(records, settlement.id, settlement.priority,
            with_admission(encoded_meta, kept_admission), settlement.job, meta.available_at)
    elseif kept_admission > 0 then
        add_undelayed(settlement, encoded_meta, admission) -- journaled when the job is blocked
    else
        journal_change(queue, settlement.job, admission, 0)
        add_undelayed(settlement, encoded_meta, 0)
    end
end

-- Makes a job wait for the limits of `group`, or of its current group if that is ''.
local function block(settlement, meta, group)
    local cancel, admission = current_cancel_request(settlement), current_admission(settlement)
    if group ~= '' then -- the job gives up its slot in the old group
        journal_change(queue, settlement.job, admission, 0)
        settlement.job, admission = with_group(settlement.job, settlement.id, group), 0
    end
    add_undelayed(settlement, encode_meta(meta, cancel), admission)
end

-- Stores a job that has failed for good. If it was asked to cancel, it counts as cancelled.
local function mark_dead(settlement, meta, reason, retention_ms)
    reason = current_cancel_request(settlement) > 0 and JOBQ_REASON_CANCELLED or reason
    report_end_and_release_key(settlement, JOBQ_JOB_EVENT_DEAD, reason)
    add_dead(records, settlement.id, settlement.priority, encode_meta(meta), settlement.job, reason,
        now, retention_ms)
end

-- Stores a job in its new state. The operand, with all times in milliseconds, is:
--   RETRY      the delay
--   AWAIT      the timeout
--   MARK_DEAD  the retention * RDS_REASON_RANGE + the reason
--   RETAIN*    the retention
local function apply_changes(settlement)
    local op, id = settlement.op, settlement.id
    local meta = take_delivery_state(settlement) -- first, because a result replaces the progress
    local has_details, operand, counters, result, group, revision =
        decode_and_collect_changes(id, settlement.data)
    meta.has_detail = meta.has_detail or has_details
    if op == RDS_OP_RETRY or op == RDS_OP_AWAIT or op == RDS_OP_MARK_DEAD then
        meta.counters = counters
    end

    if op == RDS_OP_RETRY then
        retry(settlement, meta, operand, revision)
    elseif op == RDS_OP_AWAIT then
        -- awaited_key() is nil if the signal has already arrived, and the job then runs at once.
        retry(settlement, meta, awaited_key(queue, id) and operand or 0, revision)
    elseif op == RDS_OP_MARK_DEAD then
        local retention_ms = math.floor(operand / RDS_REASON_RANGE)
        mark_dead(settlement, meta, operand % RDS_REASON_RANGE, retention_ms)
    elseif op == RDS_OP_BLOCK then
        block(settlement, meta, group)
    else -- RETAIN or RETAIN_TOMBSTONE
        retain(settlement, meta, operand, result)
    end
end

-- ---- step 3: the loop over the settlements ------------------------------------------------------

for i = 1, #complex_settlements do
    local settlement = complex_settlements[i]
    local op, data, id = settlement.op, settlement.data, settlement.id
    if op == RDS_OP_REQUEUE or op == RDS_OP_REQUEUE_RESCUED then
        -- Redis cannot mark an entry as unread. The entry therefore passes to the placeholder
        -- consumer REQUEUED or RESCUED, from which the next worker claims it.
        call('XCLAIM', queue .. ':p' .. settlement.priority, GROUP,
            op == RDS_OP_REQUEUE and REQUEUED or RESCUED, 0, settlement.entry_id, 'JUSTID')
        if data ~= '' then
            decode_and_collect_changes(id, data)
        end
        has_requeued = true
    elseif op == RDS_OP_RELEASE_KEY then
        release_unique_key(queue, unique_key_of(settlement.job), id)
    elseif op == RDS_OP_PROGRESS then
        allow_writes_at_maxmemory(queue)
        call('HSET', queue .. ':delivery', PROGRESS_PREFIX .. location_of(settlement), data)
    elseif op == RDS_OP_STARTED then
        mark_started(settlement)
    elseif op == RDS_OP_DELETE_COORDINATED or op == RDS_OP_DELETE_WITH_KEY then
        delete_completed(settlement)
    else
        apply_changes(settlement)
    end
end

-- ---- step 3: write what was collected, and notify others ----------------------------------------

if #history_fields > 0 then
    local histories = call('HMGET', queue .. ':detail', unpack(history_fields))
    for i = 1, #history_fields do
        local history = with_history_entry(histories[i], history_entries[i])
        append_pair(detail_writes, history_fields[i], history)
    end
end
call_in_chunks('HSET', queue .. ':detail', detail_writes)
call_in_chunks('HDEL', queue .. ':detail', obsolete_histories)

store_records(queue, records)
update_retrying(queue, retried_meta_by_id)
if #undelayed_jobs > 0 then
    promote_earlier_jobs(queue) -- delayed jobs that are already due must enter the streams first
    make_ready_or_block(queue, undelayed_jobs)
end
if #completed_ids > 0 then
    remove_routes(unpack(completed_ids))
    call('ZREM', queue .. ':retrying', unpack(completed_ids))
    call('HDEL', queue .. ':ids', unpack(completed_ids))
    call('HDEL', queue .. ':detail', unpack(completed_details))
end
if #stale_delivery_data > 0 then
    call('HDEL', queue .. ':delivery', unpack(stale_delivery_data))
end

if has_requeued then
    wake_worker(queue, 'ready')
end
for _, location_and_id in ipairs(jobs_to_notify) do
    notify_finished(queue, unpack(location_and_id))
end

-- Push each failure hook, unless the settlement of its dead job was rejected.
for hook_job_arg = next_arg, #ARGV, 1 + RDS_ITEM_ARGS do
    if not is_rejected[tonumber(ARGV[hook_job_arg])] then
        store_failure_hook(hook_job_arg + 1)
    end
end
return final_reply()
