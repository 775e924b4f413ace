-- SPDX-License-Identifier: MIT
--
-- Reads a store-wide set of queues. Unlike a plain ZRANGE, this sets a key of the wrong type aside.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  the key's suffix, such as ':queues'
--
-- Returns the names of the queues.

--- @include "includes/base"

return call('ZRANGE', PREFIX .. ARGV[1], 0, -1)
