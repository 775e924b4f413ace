-- SPDX-License-Identifier: MIT
--
-- Lists a page of the dead jobs of some queues, newest first. Each queue indexes them by time of
-- death in the sorted sets :dead and :cancelled, and this script merges those sets.
--
--   KEYS[1..n]  "{prefix:queue}" for each queue, the start of its key names
--   ARGV[1]     reason of death (0: any; JOBQ_REASON_ANY_FAILURE: any except cancellation)
--   ARGV[2]     minimum age in milliseconds
--   ARGV[3]     page size
--   ARGV[4]     which parts of each job to return (RDS_FORM_* in ../constants.h)
--   ARGV[5]     cursor "time of death.id", or '' to start
--   ARGV[6..]   the n queue names
--
-- Returns a list of job descriptions (includes/job_info.lua). If MAX_SCANNED jobs were read without
-- filling the page, the last element is the cursor to continue from.

--- @include "includes/base"
--- @include "includes/job_info"
--- @include "includes/records"
--- @include "includes/sorted_sets"

local MAX_SCANNED, SCAN_SIZE, FIRST_NAME_ARG = 2000, 100, 6
local reason, min_age = tonumber(ARGV[1]), tonumber(ARGV[2])
local limit, form, now = tonumber(ARGV[3]), tonumber(ARGV[4]), current_time()
local after_time, after_id = ARGV[5]:match('^(%d+)%.(.*)$')
local newest_allowed = min_age > 0 and now - min_age or NEVER

-- The latest time of death to list. Without a cursor it is now, plus a margin of one second.
local max_time = math.min(tonumber(after_time or now + 1000), newest_allowed)

-- A source reads one sorted set, newest first. Besides the fields for record_info(), it has:
--
--   id, died_at  its current job; the id is nil after the last
--   page         the ids and times that it has fetched, with the next job at the end
--   unread       the number of members that it has not fetched yet
--   scan_size    the size of its next fetch; small at first, because most queues contribute little

-- Moves a source to its next job.
local function advance(source)
    if #source.page == 0 and source.unread > 0 then
        local first, last = math.max(source.unread - source.scan_size, 0), source.unread - 1
        source.page = call('ZRANGE', source.key, first, last, 'WITHSCORES')
        source.unread, source.scan_size = first, math.min(2 * source.scan_size, SCAN_SIZE)
    end
    source.died_at = tonumber(table.remove(source.page) or 0)
    source.id = table.remove(source.page)
end

local function is_newer(a, b)
    return a.died_at > b.died_at or (a.died_at == b.died_at and sorts_after(a.id, b.id))
end

-- The sorted sets to merge: one per queue in the order of KEYS, and for reason 0 a second such
-- series with the :cancelled sets. Usually none exists, which a single EXISTS shows.
local dead_keys = {}
for i, queue in ipairs(KEYS) do
    dead_keys[i] = queue .. (reason == JOBQ_REASON_CANCELLED and ':cancelled' or ':dead')
    if reason == 0 then
        dead_keys[#KEYS + i] = queue .. ':cancelled'
    end
end
if call('EXISTS', unpack(dead_keys)) == 0 then
    return {}
end

local sources = {}
for position, key in ipairs(dead_keys) do
    local i = (position - 1) % #KEYS + 1 -- the index of the key's queue
    local unread = call('ZCOUNT', key, '-inf', max_time)
    if after_time then
        unread = math.min(unread, count_before(key, after_time, after_id))
    end
    if unread > 0 then
        sources[#sources + 1] = {
            key = key, queue = KEYS[i], name = ARGV[FIRST_NAME_ARG + i - 1],
            now = now, form = form,
            page = {}, unread = unread, scan_size = math.min(math.ceil(limit / #KEYS), SCAN_SIZE),
        }
        advance(sources[#sources])
    end
end

-- Merge: repeatedly take the newest of the sources' current jobs.
local is_any_reason = reason == 0 or reason == JOBQ_REASON_ANY_FAILURE
local infos, cursor = {}, nil
for _ = 1, MAX_SCANNED do
    local newest
    for _, source in ipairs(sources) do
        if source.id and (not newest or is_newer(source, newest)) then
            newest = source
        end
    end
    if not newest or #infos >= limit then
        return infos
    end
    cursor = newest.died_at .. '.' .. newest.id
    local record = read_record(newest.queue, newest.id)
    if record and (is_any_reason or record.reason == reason) then
        infos[#infos + 1] = record_info(newest, cursor, newest.id, record)
    end
    advance(newest)
end
infos[#infos + 1] = cursor
return infos
