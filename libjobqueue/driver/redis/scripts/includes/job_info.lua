-- SPDX-License-Identifier: MIT
--
-- Builds the job descriptions that list.c decodes. A job info is a list:
--
--    1  paging cursor                  11  reason of death
--    2  state                         12  time of death or expiry, or a marker (records.lua)
--    3  queue name                    13  the encoded job
--    4  job id                        14  rescue counters
--    5  priority                      15  last error
--    6  entry id ('' for a record)    16  history
--    7  delivery count                17  cancel request (JOBQ_CANCEL_*)
--    8  worker                        18  end of the retention (0: unlimited)
--    9  expiry of its lease           19  progress or result
--   10  encoded metadata              20  whether it owns or awaits its unique key (JOBQ_UNIQUE_*)
--                                     21  key of the attachment that it waits for
--                                     22  size of the body if it is omitted as large, or 0
--
-- A record is a delayed, blocked, done or dead job in the hash :jobs; ready and reserved jobs are
-- stream entries. The rescue counters are newer crash and stall counts than those in the metadata,
-- stored when a worker's lease expired. Attachments are values stored with a job, such as signals.
--
-- The parameter `source` has the fields `queue` (the start of its key names), `name` (of the
-- queue), `now` and `form`. The form is RDS_FORM_WHOLE, RDS_FORM_WITHOUT_LARGE (omit large bodies
-- and results) or RDS_FORM_KEYS_ONLY (omit the header, body, error, history and result).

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
        local _, _, _, _, dedup_end = field_ends(job) -- the header and the body follow
        return job:sub(1, dedup_end or #job)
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
    if key and call('HGET', source.queue .. ':unique', key) == id then
        return JOBQ_UNIQUE_OWNER
    elseif key and call('HGET', source.queue .. ':successor', key) == id then
        return JOBQ_UNIQUE_SUCCESSOR
    end
    return JOBQ_UNIQUE_NONE
end

-- Returns field 21. It is absent if the job has no attachments, and empty if it waits for none.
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
        rescue_counters = call('HGET', queue .. ':rescued', location)
        encoded_meta = current_meta(queue, location, encoded_meta)
    end
    local worker = worker_of(consumer)
    local expires_at = worker and lease_expiry(queue, worker) or 0
    local is_reserved = expires_at > source.now

    return {
        cursor, is_reserved and JOBQ_RESERVED or JOBQ_READY, source.name, id, priority,
        entry_id, count, is_reserved and worker or '', expires_at,
        encoded_meta,
        0, 0, -- no reason of death or record's time
        visible_part(source, job),
        rescue_counters or '',
        optional(last_error), history or '',
        cancel or '',
        0, -- no retention
        optional(source.form ~= RDS_FORM_KEYS_ONLY and progress or result),
        unique_key_role(source, id, job), read_awaited(source, id), omitted_bytes(source, job),
    }
end

-- Describes a record.
local function record_info(source, cursor, id, record)
    local last_error, history, result = read_details(source, id)
    local state = reported_state(record, source.now)
    local expires_at = not is_waiting(record) and call('ZSCORE', source.queue .. ':expiry', id) or 0
    if result and state == JOBQ_DONE and is_omitted(source, #result) then
        result = nil
    end

    return {
        cursor, state, source.name, id, record.priority,
        '', 0, '', 0, -- no entry id, delivery count, worker or lease
        record.meta,
        record.reason, record.time,
        visible_part(source, record.job),
        '', -- no rescue counters
        optional(last_error), history or '',
        '', -- a cancel request is in the metadata
        expires_at, optional(result),
        unique_key_role(source, id, record.job), read_awaited(source, id),
        omitted_bytes(source, record.job),
    }
end
