-- SPDX-License-Identifier: MIT
--
-- Reads encoded jobs, the binary strings that job.c writes, and makes changed copies of them. A job
-- starts with these little-endian integers:
--
--   format (1 byte, always 1), flags (1), id length (1), name length (1), unique key length (2),
--   version (4), header length (4), group length (1)
--
-- The id, name, unique key, group, deduplication window, header and body follow. The group is a
-- name, such as a customer, that jobs share for limits. The window (8 bytes, present only with the
-- flag RDS_DEDUP) is how long the id stays in use after the job ends. The header (the job's
-- options) and the body (its payload) are opaque here.
--
-- A string that does not have this format, such as one written by another program, is a malformed
-- job.

--- @include "includes/base"

local JOB_PREFIX = '<BBBBI2I4I4B'

-- Returns the positions at which the id, name, unique key, group, deduplication window and header
-- end, or nil if the job is malformed.
local function field_ends(job)
    if #job >= RDS_JOB_PREFIX_SIZE then
        local format, flags, id_size, name_size, key_size, _, header_size, group_size =
            struct.unpack(JOB_PREFIX, job)
        local name_end = RDS_JOB_PREFIX_SIZE + id_size + name_size
        local group_end = name_end + key_size + group_size
        local has_dedup = flags >= RDS_DEDUP -- the highest flag needs no call of has_flag()
        local dedup_end = has_dedup and group_end + RDS_DEDUP_SIZE or group_end
        local header_end = dedup_end + header_size
        if format == RDS_JOB_FORMAT and header_end <= #job then
            return RDS_JOB_PREFIX_SIZE + id_size, name_end, name_end + key_size, group_end,
                dedup_end, header_end
        end
    end
end

-- Returns a job's id and its unique key (or nil). `priority` and `entry_id` name its stream entry.
-- They are needed only for a malformed job, whose id is built from them.
local function id_and_key(job, priority, entry_id)
    local id_end, name_end, key_end = field_ends(job)
    if not id_end then
        return 'malformed-' .. priority .. '-' .. entry_id
    end
    local unique_key = key_end > name_end and job:sub(name_end + 1, key_end) or nil
    return job:sub(RDS_JOB_PREFIX_SIZE + 1, id_end), unique_key
end

local function unique_key_of(job)
    local _, unique_key = id_and_key(job, '', '')
    return unique_key
end

local function flags_of(job)
    return job:byte(2)
end

local function with_job_flag(job, flag, is_set)
    return job:sub(1, 1) .. string.char(with_flag(flags_of(job), flag, is_set)) .. job:sub(3)
end

-- Whether the application chose the id. Only such ids can collide with an existing job.
local function has_custom_id(job)
    return has_flag(flags_of(job), RDS_CUSTOM_ID)
end

-- Whether the job's end is written to the queue's event log, as a chain or batch requires.
local function is_journaled(job)
    return has_flag(flags_of(job) or 0, RDS_JOURNALED) and field_ends(job) ~= nil
end

-- Returns nil if the job has no group.
local function group_of(job)
    local _, _, key_end, group_end = field_ends(job)
    return key_end and group_end > key_end and job:sub(key_end + 1, group_end) or nil
end

-- Returns nil if the job has no header. The job must be well-formed.
local function header_of(job)
    local _, _, _, _, dedup_end, header_end = field_ends(job)
    return has_flag(flags_of(job), RDS_HEADER) and job:sub(dedup_end + 1, header_end) or nil
end

-- Returns the job with the given group. A malformed job has no place for one, so it is first
-- converted to the job that workers see: it is named "malformed", and its bytes are the body.
local function with_group(job, id, group)
    if not field_ends(job) then
        local name = 'malformed'
        job = struct.pack(JOB_PREFIX, RDS_JOB_FORMAT, RDS_BODY, #id, #name, 0, 1, 0, 0) ..
            id .. name .. job
    end
    local _, _, key_end, group_end = field_ends(job)
    -- The group length is the last byte of the prefix.
    local prefix = with_job_flag(job:sub(1, RDS_JOB_PREFIX_SIZE - 1), RDS_GROUP, true) ..
        string.char(#group)
    return prefix .. job:sub(RDS_JOB_PREFIX_SIZE + 1, key_end) .. group .. job:sub(group_end + 1)
end

-- Returns the job with another header (false: none) and body. The job must be well-formed.
local function with_payload(job, header, body)
    local format, flags, id_size, name_size, key_size, version, _, group_size =
        struct.unpack(JOB_PREFIX, job)
    local _, _, _, _, dedup_end = field_ends(job)
    flags = with_flag(flags, RDS_HEADER, header)
    flags = with_flag(flags, RDS_BODY, true)
    header = header or ''
    local prefix = struct.pack(JOB_PREFIX, format, flags, id_size, name_size, key_size, version,
        #header, group_size)
    return prefix .. job:sub(RDS_JOB_PREFIX_SIZE + 1, dedup_end) .. header .. body
end

local function body_size(job)
    local _, _, _, _, _, header_end = field_ends(job)
    return #job - (header_end or 0)
end

local function without_body(job)
    local _, _, _, _, _, header_end = field_ends(job)
    if not header_end or not has_flag(flags_of(job), RDS_BODY) then
        return job
    end
    return with_job_flag(job:sub(1, header_end), RDS_BODY, false)
end

-- Returns the job with another id, marked as custom so that it is checked for duplicates.
local function with_id(job, id)
    local format, flags, id_size = job:byte(1, 3)
    flags = has_custom_id(job) and flags or flags + RDS_CUSTOM_ID
    return string.char(format, flags, #id) .. job:sub(4, RDS_JOB_PREFIX_SIZE) .. id ..
        job:sub(RDS_JOB_PREFIX_SIZE + id_size + 1)
end

-- Returns the encoded `job` with two settings of the job that it replaces: the deduplication window
-- (how long the id stays in use after the job ends), and RDS_TRACKED (keep the result) if that was
-- set. The window is the bytes between group_end and dedup_end, and may be absent.
local function inherit_retention(old_job, job)
    local _, _, _, old_group_end, old_dedup_end = field_ends(old_job)
    if not old_dedup_end then -- the old job is malformed
        return job
    end
    local _, _, _, group_end, dedup_end = field_ends(job)
    local flags = with_flag(flags_of(job), RDS_DEDUP, old_dedup_end > old_group_end)
    if has_flag(flags_of(old_job), RDS_TRACKED) then
        flags = with_flag(flags, RDS_TRACKED, true)
    end
    return job:sub(1, 1) .. string.char(flags) .. job:sub(3, group_end) ..
        old_job:sub(old_group_end + 1, old_dedup_end) .. job:sub(dedup_end + 1)
end
