/* Lua scripts that emulate the Redis 8 writes whose effect depends on the data. See write-translation.ts. */

/**
 * Wraps a Lua script that needs scratch keys for intermediate results, and deletes them afterwards. ARGV[1] is the
 * number of scratch keys, which come last in KEYS. The Lua variable `last` is the index of the last real key.
 */
const withScratchKeys = (body: string): string => `
local call, last = redis.call, #KEYS - ARGV[1]
for i = last + 1, #KEYS do
  if call('exists', KEYS[i]) == 1 then return redis.error_reply('ERR the import needs the name ' .. KEYS[i]) end
end
local isDone, failure = pcall(function() ${body} end)
for i = last + 1, #KEYS do call('del', KEYS[i]) end
if not isDone then error(failure) end`

/**
 * Emulates BITOP with DIFF, DIFF1, ANDOR or ONE. KEYS: the destination, the sources and the scratch keys. ARGV[2]: the
 * operator.
 */
export const bitopScript: string = withScratchKeys(`
local operator, first, any, twice, both = ARGV[2], KEYS[2], unpack(KEYS, last + 1)
if operator == 'one' then
  for i = 2, last do
    call('bitop', 'and', both, any, KEYS[i])
    call('bitop', 'or', twice, twice, both)
    call('bitop', 'or', any, any, KEYS[i])
  end
  return call('bitop', 'xor', KEYS[1], any, twice)
end
call('bitop', 'or', any, unpack(KEYS, 3, last))
call('bitop', 'and', both, first, any)
if operator == 'andor' then return call('bitop', 'or', KEYS[1], both) end
call('bitop', 'xor', KEYS[1], both, operator == 'diff' and first or any)`)

/**
 * Emulates the AGGREGATE COUNT option of sorted set commands. It copies each source to a plain set, whose members count
 * as score 1, so the sum of a member's scores is its count. KEYS: the destination, the sources and the scratch keys.
 * From ARGV[2]: the command and its weights.
 */
export const countScript: string = withScratchKeys(`
local sorted, words = KEYS[last + 1], {ARGV[2], KEYS[1], last - 1}
for i = 2, last do
  for rank = 0, call('zunionstore', sorted, 1, KEYS[i]) - 1, 1000 do
    call('sadd', KEYS[last + i], unpack(call('zrange', sorted, rank, rank + 999)))
  end
  table.insert(words, KEYS[last + i])
end
for i = 3, #ARGV do table.insert(words, ARGV[i]) end
call(unpack(words))`)

/**
 * Common prologue of the Lua scripts that delete stream entries. ARGV[1] is the mode for entries that a consumer group
 * still needs: 'acked' keeps them, and 'delref' removes the group's reference.
 */
const withGroups = `
local call, key, mode, groups = redis.call, KEYS[1], ARGV[1], {}
local function sortable(id)
  local ms, sequence = string.match(id, '(%d+)-?(%d*)')
  return string.rep('0', 40 - #ms) .. ms .. string.rep('0', 40 - #sequence) .. sequence
end
local function lowest(a, b) return sortable(a) < sortable(b) and a or b end
local highest = '18446744073709551615-18446744073709551615'
local delivered = highest
for _, facts in ipairs(call('exists', key) == 1 and call('xinfo', 'groups', key) or {}) do
  table.insert(groups, facts[2])
  if mode == 'acked' then delivered = lowest(delivered, facts[8]) end
end
local function isUnread(id) return sortable(id) > sortable(delivered) end
local function letsGo(id)
  for _, group in ipairs(groups) do
    if mode == 'delref' then call('xack', key, group, id)
    elseif mode == 'acked' and call('xpending', key, group, id, id, 1)[1] then return false end
  end
  return true
end`

/** Emulates XDELEX and XACKDEL. From ARGV[2]: the command, XACKDEL's group, and the ids. */
export const deleteScript: string = `${withGroups}
for i = 4, #ARGV do
  local id = ARGV[i]
  local isChosen = ARGV[2] == 'xdelex' or call('xack', key, ARGV[3], id) == 1
  if isChosen and not isUnread(id) and letsGo(id) then call('xdel', key, id) end
end`

/**
 * Emulates XADD and XTRIM with ACKED or DELREF. From ARGV[2]: 'maxlen' or 'minid', its value, and XADD's entry. The
 * oldest entries that no consumer group needs are trimmed in bulk, without being read.
 */
export const trimScript: string = `${withGroups}
if #ARGV > 3 then call('xadd', key, unpack(ARGV, 4)) end
local length, lengthMax, firstKept = call('xlen', key), 0, nil
if ARGV[2] == 'maxlen' then lengthMax = tonumber(ARGV[3]) else firstKept = ARGV[3] end
if length <= lengthMax then return end
local needed = lowest(delivered, firstKept or highest)
for _, group in ipairs(groups) do needed = lowest(needed, call('xpending', key, group)[2] or highest) end
length = length - call('xtrim', key, 'minid', '~', needed, 'limit', length - lengthMax)
local from, isOldest = '-', true
while length > lengthMax and from ~= '(' .. highest do
  local entry = call('xrange', key, from, '+', 'count', 1)[1]
  local id = entry and entry[1]
  if not id or isUnread(id) or (firstKept and sortable(id) >= sortable(firstKept)) then return end
  if letsGo(id) then
    length = length - 1
    if isOldest then call('xtrim', key, 'maxlen', length) else call('xdel', key, id) end
  else isOldest = false end
  from = '(' .. id
end`

/** Emulates XNACK. ARGV: the group; the new delivery count, or 'fail' or 'silent'; whether FORCE was given; the ids. */
export const releaseScript = `
local call, key, group = redis.call, KEYS[1], ARGV[1]
for i = 4, #ARGV do
  local id = ARGV[i]
  local pending = call('xpending', key, group, id, id, 1)[1]
  if pending or (ARGV[3] == 'true' and call('xrange', key, id, id)[1]) then
    local count = tonumber(ARGV[2]) or math.max(0, (pending and pending[4] or 0) - (ARGV[2] == 'silent' and 1 or 0))
    call('xclaim', key, group, '', 0, id, 'time', 0, 'retrycount', string.format('%d', count), 'force', 'justid', 'deleted')
  end
end`
