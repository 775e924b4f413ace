-- SPDX-License-Identifier: MIT
--
-- Lists the keys that were renamed because they had the wrong type (includes/base.lua).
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
