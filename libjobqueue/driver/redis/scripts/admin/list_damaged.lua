-- SPDX-License-Identifier: MIT
--
-- Lists the keys that another program overwrote with a value of the wrong type, and that
-- repair_key() in includes/base.lua therefore renamed to KEY:damaged.
--
--   KEYS[1]  "{prefix:queue}" or "{prefix}"
--
-- Returns the new names of those that have not been deleted since.

--- @include "includes/base"

local keys = {}
for _, key in ipairs(call('SMEMBERS', KEYS[1] .. ':damaged_keys')) do
    if key_exists(key) then
        keys[#keys + 1] = key
    end
end
return keys
