-- SPDX-License-Identifier: MIT
--
-- Fails if the server would reject a push: it is read-only or full, or the account may not write to
-- streams. Stores nothing, because the stream does not exist.
--
--   KEYS[1]  "{prefix}"
--
-- Returns 1.

redis.call('XADD', KEYS[1] .. ':noop', 'NOMKSTREAM', '*', 'j', '')
return 1
