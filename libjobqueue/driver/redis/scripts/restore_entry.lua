-- SPDX-License-Identifier: MIT
--
-- Adds one entry to a queue's journal of job events, exactly as another store has returned it.
-- restore.c calls this when a store is copied.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  the encoded entry (includes/journal.lua)

--- @include "includes/base"
--- @include "includes/journal"
--- @include "includes/store_job"

local queue, entry = KEYS[1], ARGV[1]

fail_at_maxmemory(queue)
ensure_stream(queue, 0) -- lists the queue, which may have nothing else
if entry:byte() == JOBQ_JOURNAL_ARRIVAL then
    -- Arrivals are stored as a count per group. The format adds the mark (8 bytes) and the group.
    local _, _, _, _, _, count, _, group = struct.unpack(ENTRY_PREFIX .. 'c8i4c0', entry)
    journal_arrival(queue, group, count)
else
    append_to_journal(queue, entry)
end
return 0
