-- SPDX-License-Identifier: MIT
--
-- Adds one entry to a queue's journal, as another store has returned it.
--
--   KEYS[1]  "{prefix:queue}"
--   ARGV[1]  the encoded entry (includes/journal.lua); its first byte is its kind
--
-- Returns 0.

--- @include "includes/base"
--- @include "includes/journal"
--- @include "includes/store_ready"

local queue = KEYS[1]
local entry = ARGV[1]

fail_at_maxmemory(queue)
ensure_stream(queue, 0) -- adds the queue to the list of queues, even if it has no jobs
if entry:byte() == JOBQ_JOURNAL_ARRIVAL then
    -- An arrival is stored as a counter per group, so the entry's other fields do not matter.
    local _kind, _old_flags, _new_flags, _event, _reason, count, rest_start =
        struct.unpack(ENTRY_PREFIX, entry)
    local _unused, group = struct.unpack('<c8i4c0', entry, rest_start) -- 8 bytes, length, group
    journal_arrival(queue, group, count)
else
    append_to_journal(queue, entry)
end
return 0
