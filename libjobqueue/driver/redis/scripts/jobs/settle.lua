-- SPDX-License-Identifier: MIT
--
-- Applies a worker's settlements in one queue. Each has an operation (RDS_OP_* in constants.h).
-- DELETE_PLAIN and DELETE_WITH_DETAIL are "ordinary", and all others are "complex". Suppose that a
-- worker sends DELETE_PLAIN for the jobs A and B and RETRY for C, but B has meanwhile gone to
-- another worker:
--
--   Step 1 rejects B's settlement, and classifies the others.
--   Step 2 deletes the entries of A and C. A is ordinary, so this step also deletes the rest of it.
--   Step 3 applies the complex settlements: it stores C again, as a delayed job.
--
--   KEYS[1]    "{prefix:queue}"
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
--   then       for each failure hook:
--                index of the dead job's settlement (from 0), the new job (includes/push_item.lua)
--
-- Returns a flat list:
--   - the current time
--   - when a delayed job next becomes due or a finished one expires (0: never, or not requested)
--   - the index (from 0) of each settlement that was rejected because the worker lost the job

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/leases"
--- @include "includes/notify"
--- @include "includes/push_item"
--- @include "includes/routes"
--- @include "includes/settlements"
--- @include "includes/streams"

local queue = KEYS[1]
local consumer = ARGV[1]
local wants_next_due = ARGV[2] == '1'
local stream_count = tonumber(ARGV[3])
local next_arg = RDS_SETTLE_FIXED_ARGS + 1

-- Few queues have cancel requests, progress, waiting clients, attachments or rescued jobs, so one
-- command checks for all.
local uses_rare_features = call('EXISTS', queue .. ':delivery', queue .. ':has_waiters',
    queue .. ':attached', queue .. ':rescued') > 0
local must_notify = uses_rare_features and has_waiters(queue)
local may_have_delivery_data = uses_rare_features and call('EXISTS', queue .. ':delivery') == 1
local any_has_attachments = uses_rare_features and call('EXISTS', queue .. ':attached') == 1

-- ---- step 1: validate and classify the settlements ----------------------------------------------

-- This step only collects the writes, so that they can be batched. Every job passes through its
-- loop, which therefore creates no table and calls no function for an ordinary one.

local reply = {current_time(), 0} -- final_reply() fills in the due time
local settlement_index = 0 -- runs across all streams
local is_rejected = {} -- by settlement index

-- For all jobs that leave their stream:
local deletions = {} -- {stream, entry_ids} for each stream
local attachment_keys = {} -- the keys in which the jobs could have attachments
local stale_delivery_data = {} -- fields to delete from :delivery
local jobs_to_notify = {} -- {location, id} of each done or dead job, if a client awaits a result

-- For step 2:
local deleted_ids = {} -- the jobs with DELETE_PLAIN or DELETE_WITH_DETAIL
local ids_with_details = {} -- those with DELETE_WITH_DETAIL
local stale_details = {} -- their fields in :detail

-- For step 3:
local complex_settlements = {}

for _ = 1, stream_count do
    local args = ARGV -- a local variable is faster
    local priority = args[next_arg]
    local lowest_id = args[next_arg + 1]
    local highest_id = args[next_arg + 2]
    local count = tonumber(args[next_arg + 3])
    local read_count = tonumber(args[next_arg + 4])
    next_arg = next_arg + RDS_STREAM_ARGS

    local stream = queue .. ':p' .. priority
    local entry_ids = {}
    local delivery_counts = read_delivery_counts(stream, consumer, lowest_id, highest_id, count)
    local fields_by_id = read_count > 1 and read_ahead(stream, lowest_id, highest_id, read_count)
    local last_count_and_op, op, delivery_count

    for _ = 1, count do
        local entry_id = args[next_arg]
        local count_and_op = args[next_arg + 1]
        local data = args[next_arg + 2]
        if count_and_op ~= last_count_and_op then -- consecutive settlements are usually alike
            last_count_and_op = count_and_op
            op = count_and_op % RDS_OP_RANGE
            delivery_count = (count_and_op - op) / RDS_OP_RANGE
        end

        -- If the worker's lease expired, the job may have been delivered again, even to the same
        -- worker. The entry must therefore still be pending with the same delivery count.
        local is_valid = delivery_counts[entry_id] == delivery_count
        local id
        if is_valid and (op == RDS_OP_DELETE_PLAIN or op == RDS_OP_DELETE_WITH_DETAIL) then
            id = data -- the caller sends the job id, so step 2 need not read the entry
            deleted_ids[#deleted_ids + 1] = id
            if op == RDS_OP_DELETE_WITH_DETAIL then
                ids_with_details[#ids_with_details + 1] = id
                append_detail_fields(stale_details, id)
            end
        elseif is_valid then -- every other operation is left to step 3
            local settlement = {
                op = op,
                data = data,
                priority = priority,
                entry_id = entry_id,
                delivery_count = delivery_count,
            }
            local fields = fields_by_id and fields_by_id[entry_id]
            is_valid = load_job_if_needed(settlement, stream, fields)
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

            -- Have step 2 look for attachments, unless they are kept (RETAIN). It looks even if
            -- :attached is empty, in case that index was lost: a new job with the same id would
            -- inherit the saved steps. DELETE_PLAIN is exempt, because its ids are generated.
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
        next_arg = next_arg + RDS_SETTLEMENT_ARGS
        settlement_index = settlement_index + 1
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
    remove_routes(unpack(ids_with_details))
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
        if op == RDS_OP_DELETE_WITH_KEY or
            op == RDS_OP_DELETE_COORDINATED or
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
    not may_have_delivery_data and
    not must_notify and
    not has_failure_hooks then
    return final_reply()
end

-- ---- step 3: apply the complex settlements ------------------------------------------------------

local has_requeued = apply_complex_settlements({
    queue = queue,
    now = current_time(),
    may_have_delivery_data = may_have_delivery_data,
    any_has_attachments = any_has_attachments,
    has_rescued_jobs = uses_rare_features and call('EXISTS', queue .. ':rescued') == 1,
}, complex_settlements)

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
for arg = next_arg, #ARGV, 1 + RDS_ITEM_ARGS do
    local dead_job_index = tonumber(ARGV[arg])
    if not is_rejected[dead_job_index] then
        store_failure_hook(arg + 1)
    end
end
return final_reply()
