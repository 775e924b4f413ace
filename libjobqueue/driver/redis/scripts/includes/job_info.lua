-- SPDX-License-Identifier: MIT
--
-- Describes a job for listings and lookups, as a list of 22 fields that job_info.c decodes.
--
-- A job is stored in one of two ways, and each has a function that returns the same fields:
--
--   entry_info    a ready or reserved job, which is an entry of a Redis stream
--   record_info   a delayed, blocked, done or dead job, which is a "record" in the hash :jobs
--
-- Both consist of the encoded `job` (job.lua), whose last parts are the header (its options) and
-- the body (its payload), and of encoded metadata (metadata.lua), which has its counters and times.
--
-- The parameter `source` says where and how to read:
--
--   queue   the prefix of the queue's Redis keys
--   name    the queue's name
--   now     the current time
--   form    RDS_FORM_WHOLE, RDS_FORM_WITHOUT_LARGE (omit large bodies and results), or
--           RDS_FORM_KEYS_ONLY (omit the header, body, error, history and result)

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"
--- @include "includes/job"
--- @include "includes/leases"
--- @include "includes/metadata"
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

-- Returns whether the job owns its unique key, is the "successor" that waits for it, or neither.
local function unique_key_role(source, id, job)
    local key = source.form ~= RDS_FORM_KEYS_ONLY and unique_key_of(job)
    if key and call('HGET', source.queue .. ':unique', key) == id then
        return JOBQ_UNIQUE_OWNER
    elseif key and call('HGET', source.queue .. ':successor', key) == id then
        return JOBQ_UNIQUE_SUCCESSOR
    end
    return JOBQ_UNIQUE_NONE
end

-- Attachments are named values that are stored with a job, such as a signal that was sent to it.
-- Returns the name of the attachment for which the job waits, as an optional string. The name is
-- absent if the job has no attachments, and empty if the job has some but is not waiting.
local function read_awaited(source, id)
    return optional(queue_has_attachments(source.queue) and
        call('HGET', attachments_key(source.queue, id), AWAITED_FIELD))
end

-- Describes a stream entry. It counts as reserved only while its worker's lease is valid.
-- `consumer` (nil if it was never delivered) and the delivery `count` are as XPENDING reports them.
local function entry_info(source, cursor, priority, entry_id, consumer, count, job, encoded_meta)
    local queue, id = source.queue, id_and_key(job, priority, entry_id)
    local last_error, history, result = read_details(source, id)
    local cancel, progress, rescue_counters
    if consumer then -- only an entry that was delivered has these
        local location = priority .. ':' .. entry_id
        cancel, progress = unpack(call('HMGET', queue .. ':delivery', delivery_fields(location)))
        -- If a worker's lease has expired, these supersede the crash counts in the metadata.
        rescue_counters = call('HGET', queue .. ':rescued', location)
        encoded_meta = current_meta(queue, location, encoded_meta)
    end
    local worker = worker_of(consumer)
    local expires_at = worker and lease_expiry(queue, worker) or 0
    local is_reserved = expires_at > source.now

    return {
        cursor,                                         --  1 paging cursor
        is_reserved and JOBQ_RESERVED or JOBQ_READY,    --  2 state
        source.name,                                    --  3 queue name
        id,                                             --  4 job id
        priority,                                       --  5 priority
        entry_id,                                       --  6 stream entry id
        count,                                          --  7 delivery count
        is_reserved and worker or '',                   --  8 worker
        expires_at,                                     --  9 expiry of the worker's lease
        encoded_meta,                                   -- 10 metadata
        0,                                              -- 11 reason of death
        0,                                              -- 12 time of death or expiry
        visible_part(source, job),                      -- 13 encoded job
        rescue_counters or '',                          -- 14 rescue counters
        optional(last_error),                           -- 15 last error
        history or '',                                  -- 16 earlier attempts
        cancel or '',                                   -- 17 cancel request (JOBQ_CANCEL_*)
        0,                                              -- 18 end of the retention (0: unlimited)
        -- 19 this delivery's progress, or else the stored result; neither with KEYS_ONLY
        optional(source.form ~= RDS_FORM_KEYS_ONLY and progress or result),
        unique_key_role(source, id, job),               -- 20 JOBQ_UNIQUE_*
        read_awaited(source, id),                       -- 21 awaited attachment
        omitted_bytes(source, job),                     -- 22 size of an omitted body
    }
end

-- Describes a record.
local function record_info(source, cursor, id, record)
    local last_error, history, result = read_details(source, id)
    local state = reported_state(record, source.now)
    -- Only done and dead jobs have a retention period.
    local kept_until = not is_waiting(record) and call('ZSCORE', source.queue .. ':expiry', id) or 0
    if result and state == JOBQ_DONE and is_omitted(source, #result) then
        result = nil
    end

    return {
        cursor,                                         --  1 paging cursor
        state,                                          --  2 state
        source.name,                                    --  3 queue name
        id,                                             --  4 job id
        record.priority,                                --  5 priority
        '',                                             --  6 stream entry id
        0,                                              --  7 delivery count
        '',                                             --  8 worker
        0,                                              --  9 expiry of the worker's lease
        record.meta,                                    -- 10 metadata
        record.reason,                                  -- 11 reason of death
        record.time,                                    -- 12 depends on the state (records.lua)
        visible_part(source, record.job),               -- 13 encoded job
        '',                                             -- 14 rescue counters
        optional(last_error),                           -- 15 last error
        history or '',                                  -- 16 earlier attempts
        '',                                             -- 17 cancel request: in the metadata
        kept_until,                                     -- 18 end of the retention (0: unlimited)
        optional(result),                               -- 19 progress or result
        unique_key_role(source, id, record.job),        -- 20 JOBQ_UNIQUE_*
        read_awaited(source, id),                       -- 21 awaited attachment
        omitted_bytes(source, record.job),              -- 22 size of an omitted body
    }
end
