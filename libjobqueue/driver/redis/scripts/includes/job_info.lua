-- SPDX-License-Identifier: MIT
--
-- Builds the job descriptions that list.c decodes. A job info is a list:
--
--    1  cursor                        11  reason of death
--    2  state                         12  a record's time (records.lua)
--    3  queue name                    13  the encoded job
--    4  job id                        14  rescue counters
--    5  priority                      15  last error
--    6  entry id ('' for a record)    16  history
--    7  delivery count                17  cancel request (1 soft, 2 hard)
--    8  worker                        18  end of the retention (0: unlimited)
--    9  expiry of its lease           19  progress or result
--   10  encoded metadata              20  JOBQ_UNIQUE_*
--                                     21  awaited key, if the job has attachments
--                                     22  size of the body if it is omitted as large, or 0
--
-- A record is a delayed, blocked, done or dead job in the hash :jobs; ready and reserved jobs are
-- stream entries. The rescue counters are the counters that were updated when the job's lease
-- expired (see metadata.lua).
--
-- The parameter `source` has the fields `queue`, `name` (of the queue), `now` and `form`
-- (RDS_FORM_*).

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

-- A one-byte prefix distinguishes an empty value from an absent one.
local function optional(value)
    return value and '=' .. value or ''
end

-- Returns the last error, the history and the result.
local function read_details(source, id)
    if source.form ~= RDS_FORM_KEYS_ONLY and queue_has_details(source.queue) then
        return unpack(call('HMGET', source.queue .. ':detail', detail_fields(id)))
    end
end

local function role_for_key(source, id, job)
    local key = source.form ~= RDS_FORM_KEYS_ONLY and unique_key_of(job)
    if key and call('HGET', source.queue .. ':unique', key) == id then
        return JOBQ_UNIQUE_OWNER
    elseif key and call('HGET', source.queue .. ':successor', key) == id then
        return JOBQ_UNIQUE_SUCCESSOR
    end
    return JOBQ_UNIQUE_NONE
end

local function read_awaited(source, id)
    return optional(queue_has_attachments(source.queue) and
        call('HGET', attachments_key(source.queue, id), AWAITED_FIELD))
end

-- Describes a stream entry. It counts as reserved only while its worker's lease is valid.
local function entry_info(source, cursor, priority, entry_id, consumer, count, job, encoded_meta)
    local queue, id = source.queue, id_and_key(job, priority, entry_id)
    local last_error, history, result = read_details(source, id)
    local request, progress, rescue_counters
    if consumer then -- only an entry that was delivered has these
        local location = priority .. ':' .. entry_id
        request, progress = unpack(call('HMGET', queue .. ':delivery', delivery_fields(location)))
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
        request or '',
        0, -- no retention
        optional(source.form ~= RDS_FORM_KEYS_ONLY and progress or result),
        role_for_key(source, id, job), read_awaited(source, id), omitted_bytes(source, job),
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
        role_for_key(source, id, record.job), read_awaited(source, id),
        omitted_bytes(source, record.job),
    }
end
