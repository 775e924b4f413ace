-- SPDX-License-Identifier: MIT
--
-- Reads and edits encoded jobs, the binary strings that job.c writes. A job starts with a prefix of
-- little-endian integers (sizes in bytes):
--
--   format (1, always the value 1), flags (1), id length (1), name length (1),
--   unique key length (2), version (4), header length (4), group length (1)
--
-- These fields follow, without separators:
--
--   id
--   name
--   unique key
--   group
--   deduplication window  how long the id stays in use after the job ends; 8 bytes, and present
--                         only with the flag RDS_DEDUP
--   header                the job's options, which are opaque here
--   body                  its payload, also opaque
--
-- A string that does not have this format, such as one written by another program, is a malformed
-- job.

--- @include "includes/base"

local JOB_PREFIX = '<BBBBI2I4I4B'

-- Returns the position of the last byte of each field before the body, or nil if the job is
-- malformed. An absent field ends where the previous one does.
local function field_ends(job)
    if #job < RDS_JOB_PREFIX_SIZE then
        return nil
    end
    local format, flags, id_size, name_size, key_size, _, header_size, group_size =
        struct.unpack(JOB_PREFIX, job)
    local id_end = RDS_JOB_PREFIX_SIZE + id_size
    local name_end = id_end + name_size
    local key_end = name_end + key_size
    local group_end = key_end + group_size
    local dedup_end = group_end
    if flags >= RDS_DEDUP then -- the highest flag needs no call of has_flag()
        dedup_end = group_end + RDS_DEDUP_SIZE
    end
    local header_end = dedup_end + header_size

    if format ~= RDS_JOB_FORMAT or header_end > #job then
        return nil
    end
    return id_end, name_end, key_end, group_end, dedup_end, header_end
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

-- Whether the application chose the id. Only such ids can collide with an existing job.
local function has_custom_id(job)
    return has_flag(flags_of(job), RDS_CUSTOM_ID)
end

local function is_journaled(job)
    return has_flag(flags_of(job) or 0, RDS_JOURNALED) and field_ends(job) ~= nil
end

-- Returns nil if the job has no group.
local function group_of(job)
    local _, _, key_end, group_end = field_ends(job)
    if key_end and group_end > key_end then
        return job:sub(key_end + 1, group_end)
    end
    return nil
end

-- Returns nil if the job has no header. The job must be well-formed.
local function header_of(job)
    local _, _, _, _, dedup_end, header_end = field_ends(job)
    if has_flag(flags_of(job), RDS_HEADER) then
        return job:sub(dedup_end + 1, header_end)
    end
    return nil
end

local function body_size(job)
    local _, _, _, _, _, header_end = field_ends(job)
    return #job - (header_end or 0)
end

-- ---- changed copies -----------------------------------------------------------------------------

local function with_job_flag(job, flag, is_set)
    return job:sub(1, 1) .. string.char(with_flag(flags_of(job), flag, is_set)) .. job:sub(3)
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
    local prefix = string.char(format, with_flag(flags, RDS_CUSTOM_ID, true), #id) ..
        job:sub(4, RDS_JOB_PREFIX_SIZE)
    local after_id = job:sub(RDS_JOB_PREFIX_SIZE + id_size + 1)
    return prefix .. id .. after_id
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

-- Returns the job with the given group. A malformed job has no place for one, so it is first
-- converted to the job that workers see: it is named "malformed", and its bytes are the body.
local function with_group(job, id, group)
    if not field_ends(job) then
        local name = 'malformed'
        local key_size = 0
        local version = 1
        local header_size = 0
        local group_size = 0
        local prefix = struct.pack(JOB_PREFIX, RDS_JOB_FORMAT, RDS_BODY, #id, #name, key_size,
            version, header_size, group_size)
        job = prefix .. id .. name .. job
    end

    local _, _, key_end, group_end = field_ends(job)
    -- The group length is the last byte of the prefix.
    local prefix = job:sub(1, RDS_JOB_PREFIX_SIZE - 1) .. string.char(#group)
    local before_group = job:sub(RDS_JOB_PREFIX_SIZE + 1, key_end)
    local after_group = job:sub(group_end + 1)
    return with_job_flag(prefix, RDS_GROUP, true) .. before_group .. group .. after_group
end

-- Returns the job with the group that it was pushed with. The default group and a lane's suffix
-- mean nothing in another queue.
local function with_original_group(job, id)
    local default_group = '\1'
    local separator = string.char(JOBQ_LANE_SEPARATOR)
    local stored_group = group_of(job) or ''
    local group = stored_group:match('^[^' .. separator .. ']*')
    if group == '' or group == default_group then
        return with_job_flag(with_group(job, id, ''), RDS_GROUP, false)
    end
    return with_group(job, id, group)
end

-- Returns `job` with the deduplication window of the job that it replaces, and with RDS_TRACKED if
-- that job had it.
local function inherit_retention(old_job, job)
    local _, _, _, old_group_end, old_dedup_end = field_ends(old_job)
    if not old_dedup_end then -- the old job is malformed
        return job
    end
    local old_window = old_job:sub(old_group_end + 1, old_dedup_end)

    local _, _, _, group_end, dedup_end = field_ends(job)
    local up_to_group = with_job_flag(job:sub(1, group_end), RDS_DEDUP, old_window ~= '')
    if has_flag(flags_of(old_job), RDS_TRACKED) then
        up_to_group = with_job_flag(up_to_group, RDS_TRACKED, true)
    end
    return up_to_group .. old_window .. job:sub(dedup_end + 1)
end
