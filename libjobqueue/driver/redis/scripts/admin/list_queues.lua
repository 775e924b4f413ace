-- SPDX-License-Identifier: MIT
--
-- Reads a store-wide set of queues. This is a script instead of a plain ZRANGE, because call()
-- recovers if another program has overwritten the key (includes/base.lua).
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  the key's suffix, such as ':queues'
--
-- Returns the names of the queues.

--- @include "includes/base"

return call('ZRANGE', PREFIX .. ARGV[1], 0, -1)
