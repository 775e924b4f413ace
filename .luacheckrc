-- SPDX-License-Identifier: MIT
-- luacheck's configuration for the scripts that run in Redis.
local includes = 'libjobqueue/driver/redis/scripts/includes'

std = 'lua51'
read_globals = { 'KEYS', 'ARGV', 'redis', 'bit', 'cjson', 'cmsgpack', 'struct' }
max_line_length = false
ignore = {
    '211/_.*', -- names an unused field of a record
    '431', -- a function may name its parameters after the variables that the script passes
    -- libjobqueue/embed-lua.sh fills in the constants of the C headers, and rejects unknown ones.
    '113/JOBQ_.*',
    '113/RDS_.*',
}

-- It also copies the top-level definitions of the shared files into the scripts that use them.
files[includes] = { ignore = {} }
for line in io.popen('cat ' .. includes .. '/*.lua'):lines() do
    local names = line:match('^local function ([%w_]+)') or line:match('^local ([%w_, ]+)') or ''
    for name in names:gmatch('[%w_]+') do
        table.insert(read_globals, name)
        table.insert(files[includes].ignore, '211/' .. name)
    end
end
