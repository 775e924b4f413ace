-- SPDX-License-Identifier: MIT
--
-- Describes a job for listings and lookups, as a list of 22 fields. entry_info() and record_info()
-- return the same fields.
--
-- The parameter `source` says where and how to read:
--
--   queue   the queue's base key
--   name    the queue's name
--   now     the current time
--   form    RDS_FORM_WHOLE, RDS_FORM_WITHOUT_LARGE (omit large bodies and results), or
--           RDS_FORM_KEYS_ONLY (omit the header, body, error, history and result)

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/delivery"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/records"
--- @include "includes/streams"

local queue_has_details = memoize(function(queue) return key_exists(queue .. ':detail') end)
local queue_has_attachments = memoize(function(queue) return key_exists(queue .. ':attached') end)

local function is_omitted(source, size)
    return source.form == RDS_FORM_WITHOUT_LARGE and size > JOBQ_LARGE_BYTES
end

-- Returns the size of the job's body if the reply omits it as large, and otherwise 0.
local function omitted_bytes(source, job)
    -- The first test avoids parsing a small job. field_ends() returns nil for a malformed one.
    if is_omitted(source, #job) and field_ends(job) and is_omitted(source, body_size(job)) then
        return body_size(job)
    end
    return 0
end

-- Returns as much of the encoded job as the requested form includes.
local function visible_part(source, job)
    if omitted_bytes(source, job) > 0 then
        return without_body(job)
    elseif source.form == RDS_FORM_KEYS_ONLY then
        local _, _, _, _, last_before_header = field_ends(job)
        return job:sub(1, last_before_header or #job)
    end
    return job
end

-- Encodes an optional string as '=' and the value, or as '' if it is absent.
local function optional(value)
    return value and '=' .. value or ''
end

-- Returns the last error, the history and the result.
local function read_details(source, id)
    if source.form ~= RDS_FORM_KEYS_ONLY and queue_has_details(source.queue) then
        return unpack(call('HMGET', source.queue .. ':detail', detail_fields(id)))
    end
end

local function unique_key_role(source, id, job)
    local key = source.form ~= RDS_FORM_KEYS_ONLY and unique_key_of(job)
    if not key then
        return JOBQ_UNIQUE_NONE
    elseif call('HGET', source.queue .. ':unique', key) == id then
        return JOBQ_UNIQUE_OWNER
    elseif call('HGET', source.queue .. ':successor', key) == id then
        return JOBQ_UNIQUE_SUCCESSOR
    end
    return JOBQ_UNIQUE_NONE
end

-- Returns the awaited key, '' if there is none, or false if the job has no attachments.
local function read_awaited(source, id)
    return queue_has_attachments(source.queue) and
        call('HGET', attachments_key(source.queue, id), AWAITED_FIELD)
end

-- Returns the fields in the order that parse_job_info() expects, with defaults for those `info`
-- lacks.
local function encode_job_info(source, cursor, info)
    return {
        cursor, -- with which a listing continues after this job
        info.state,
        source.name,
        info.id,
        info.priority,
        info.entry_id or '',
        info.deliveries or 0,
        info.worker or '',
        info.lease_expires_at or 0,
        info.meta,
        info.death_reason or RDS_NO_REASON,
        info.record_time or 0, -- such as the time of death (records.lua)
        visible_part(source, info.job),
        info.rescue_counters or '',
        optional(info.last_error),
        info.history or '',
        info.cancel or '', -- from :delivery; an earlier cancel request is in `meta`
        info.kept_until or 0,
        optional(info.progress or info.result),
        unique_key_role(source, info.id, info.job),
        optional(read_awaited(source, info.id)),
        omitted_bytes(source, info.job),
    }
end

local function record_info(source, cursor, id, record)
    local last_error, history, result = read_details(source, id)
    local info = {
        id = id,
        state = reported_state(record, source.now),
        priority = record.priority,
        job = record.job,
        meta = record.meta,
        death_reason = record.reason,
        record_time = record.time,
        last_error = last_error,
        history = history,
        result = result,
    }
    if not is_waiting(record) then -- only done and dead jobs have a retention period
        info.kept_until = call('ZSCORE', source.queue .. ':expiry', id)
    end
    if result and info.state == JOBQ_DONE and is_omitted(source, #result) then
        info.result = nil
    end
    return encode_job_info(source, cursor, info)
end

-- Adds what is known only about an entry that was delivered. It counts as reserved only while its
-- worker's lease is valid.
local function add_delivery_info(source, info, consumer)
    local queue = source.queue
    local location = info.priority .. ':' .. info.entry_id
    local cancel, progress = unpack(call('HMGET', queue .. ':delivery', delivery_fields(location)))
    info.cancel = cancel
    if source.form ~= RDS_FORM_KEYS_ONLY then
        info.progress = progress
    end
    info.rescue_counters = call('HGET', queue .. ':rescued', location)
    info.meta = current_meta(queue, location, info.meta)

    local worker = worker_of(consumer)
    if worker then
        info.lease_expires_at = lease_expiry(queue, worker)
        if info.lease_expires_at > source.now then
            info.state = JOBQ_RESERVED
            info.worker = worker
        end
    end
end

-- `consumer` (nil if the entry was never delivered) and `deliveries` are as XPENDING reports them.
local function entry_info(source, cursor, priority, entry_id, consumer, deliveries, job, meta)
    local id = id_and_key(job, priority, entry_id)
    local last_error, history, result = read_details(source, id)
    local info = {
        id = id,
        state = JOBQ_READY,
        priority = priority,
        job = job,
        meta = meta,
        entry_id = entry_id,
        deliveries = deliveries,
        last_error = last_error,
        history = history,
        result = result,
    }
    if consumer then
        add_delivery_info(source, info, consumer)
    end
    return encode_job_info(source, cursor, info)
end
