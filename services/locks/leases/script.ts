/**
 * The lock table of one lock server: which entries hold and which wait. Redis runs the script as one atomic step.
 * test/locks/leases/table.ts says the same in TypeScript.
 *
 * KEYS[1] is the prefix of all keys, ARGV[1] the verb:
 *
 * - `acquire` grants an entry or queues it; `yield` turns a grant into a wait; `release` removes entries;
 * - `renew` begins a term anew; `replicate` puts a lease back that a majority of the other servers has;
 * - `install` puts a client's lock back, also while the server may not vote;
 * - `look` and `list` read; `bless` lets the server vote after a restart or a flush.
 *
 * Keys, below the prefix:
 *
 * - `entries` state and entry of each id; `until` when each ends; `trees` the ids with a subtree among their targets;
 * - `i:<id>` state and entry once more, with an expiry. Replicas of version 0.1 look at nothing else. Redis may evict
 *   it (`volatile-*`); then `entries` and `until` count;
 * - `p:<path>` the ids on a path, sorted by rank, holders at -1. Before each id: `x` or `s` for exclusive or shared,
 *   `p` or `s` for path or subtree;
 * - `n` all paths that have ids; `t` those on which a subtree begins, and how many;
 * - `parties` the ids of entries whose party may hold while it waits;
 * - `ready` the `run_id` of the Redis process in which the server may vote; `since` names the period without a vote.
 *
 * A replica's lease on the whole volume, `<replica>.v<number>`, does not conflict with its leases on single paths,
 * `<replica>.p<number>`. Requests remove the ended entries that they meet; `clean` and `sweep` remove the rest.
 */
export const LOCK_TABLE_SCRIPT = `
local P, verb = KEYS[1], ARGV[1]
local time = redis.call('TIME')
local now = tonumber(time[1]) * 1000000 + tonumber(time[2])

local function keep(id, line, termMs)
  redis.call('SET', P .. 'i:' .. id, line, 'PX', termMs)
  redis.call('HSET', P .. 'entries', id, line)
  redis.call('ZADD', P .. 'until', string.format('%.0f', now + tonumber(termMs) * 1000), id)
end

-- Whether Redis has lost the key that lists all paths, or the one that lists subtrees, although entries are left.
local function isLost()
  if redis.call('EXISTS', P .. 'n') == 0 and redis.call('EXISTS', P .. 'until') == 1 then return true end
  return redis.call('EXISTS', P .. 't') == 0 and redis.call('EXISTS', P .. 'trees') == 1
end

-- The usual case, first because all other checks cost more than this grant. ARGV[7] is given for a request that locks
-- one path alone, with no party and no client's lock. Without entries on the path, and without subtrees, it is free.
if verb == 'acquire' and (ARGV[7] or '') ~= '' and redis.call('EXISTS', P .. 'p:' .. ARGV[7], P .. 't', P .. 'trees') == 0
  and not redis.call('ZSCORE', P .. 'n', ARGV[7]) and redis.call('EXISTS', P .. 'n', P .. 'until') ~= 1 then
  local id, entryText, path = ARGV[3], ARGV[4], ARGV[7]
  if redis.call('GET', P .. 'ready') ~= ARGV[2] then return { -1, now } end
  redis.call('ZADD', P .. 'p:' .. path, -1, 'xp' .. id)
  redis.call('ZADD', P .. 'n', 0, path)
  keep(id, 'h' .. entryText, ARGV[5])
  redis.call('PUBLISH', P .. 'e', 'holds ' .. id .. ' ' .. entryText)
  return { 1, now, 0, '' }
end

-- Channel 'c' wakes waiters and asks holders to give way; channel 'e' tells watchers.
local function say(what) redis.call('PUBLISH', P .. 'c', what) end
local function told(kind, id, entry) redis.call('PUBLISH', P .. 'e', kind .. ' ' .. id .. ' ' .. (entry or '')) end

-- When Redis has evicted 'i:<id>', the entry is still in force. Only a replica of version 0.1 may have ended it: that
-- removes 'i:<id>' and the id on its paths, and nothing else.
local function evicted(id)
  local untilUs = redis.call('ZSCORE', P .. 'until', id)
  local line = untilUs and tonumber(untilUs) > now and redis.call('HGET', P .. 'entries', id)
  if not line then return false end
  local first = cjson.decode(string.sub(line, 2)).t[1]
  return redis.call('ZSCORE', P .. 'p:' .. first[1], first[3] .. first[2] .. id) and line, math.ceil((untilUs - now) / 1000)
end
local function lineOf(id) return redis.call('GET', P .. 'i:' .. id) or (evicted(id)) end
local function lives(id) return redis.call('EXISTS', P .. 'i:' .. id) == 1 or (evicted(id)) ~= false end
local function remainingOf(id)
  local ms = redis.call('PTTL', P .. 'i:' .. id)
  if ms ~= -2 then return ms end
  local line, remainingMs = evicted(id)
  return line and remainingMs or ms
end
local function forget(id, targets)
  redis.call('HDEL', P .. 'entries', id)
  redis.call('ZREM', P .. 'until', id)
  for _, target in ipairs(targets) do
    if target[2] == 's' then redis.call('SREM', P .. 'trees', id) end
  end
end

local function isSubtree(member) return string.sub(member, 2, 2) == 's' end

-- Removes an id from a path. Returns whether the path has none left.
local function strike(path, member)
  local at = P .. 'p:' .. path
  if redis.call('ZREM', at, member) == 0 then return false end
  local isLast = redis.call('EXISTS', at) == 0
  if isLast then redis.call('ZREM', P .. 'n', path) end
  if isSubtree(member) and (isLast or tonumber(redis.call('ZINCRBY', P .. 't', -1, path)) <= 0) then
    redis.call('ZREM', P .. 't', path)
  end
  return isLast
end

-- Removes entries that have ended. Only 'i:<id>' expires by itself, so each 'acquire' that gets this far, and every
-- fourth 'release', removes up to eight.
local function clean()
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', P .. 'until', '-inf', string.format('%.0f', now), 'LIMIT', 0, 8)) do
    local ms = redis.call('PTTL', P .. 'i:' .. id)
    if ms > 0 then redis.call('ZADD', P .. 'until', string.format('%.0f', now + ms * 1000), id)
    else
      local line = redis.call('HGET', P .. 'entries', id)
      local targets = line and cjson.decode(string.sub(line, 2)).t or { { '', 's' } }
      for _, target in ipairs(line and targets or {}) do strike(target[1], target[3] .. target[2] .. id) end
      redis.call('SREM', P .. 'parties', id)
      forget(id, targets)
    end
  end
end

local function isExclusive(member) return string.sub(member, 1, 1) == 'x' end
local function isWhole(member) return string.sub(member, 1, 2) == 'xs' end

-- Iterates over the members of a path with scores in a range that pass 'matters'. Removes those that have ended.
local function members(path, from, to, matters)
  local found, at, offset, count = {}, 0, 0, 8
  return function()
    while true do
      at = at + 2
      if at > #found then
        found = redis.call('ZRANGEBYSCORE', P .. 'p:' .. path, from, to, 'WITHSCORES', 'LIMIT', offset, count)
        if #found == 0 then return nil end
        offset, at, count = offset + #found / 2, 2, math.min(count * 4, 256)
      end
      local member = found[at - 1]
      if not matters or matters(member) then
        if lives(string.sub(member, 3)) then return member, tonumber(found[at]) end
        strike(path, member)
        offset = offset - 1
      end
    end
  end
end

-- Removes ended entries on paths for which no request comes: every fourth time the first few of another path.
local function sweep(turn)
  if turn % 4 ~= 0 then return end
  local count = redis.call('ZCARD', P .. 'n')
  if count == 0 then return end
  local at = turn / 4 % count
  local path = redis.call('ZRANGE', P .. 'n', at, at)[1]
  for _, member in ipairs(redis.call('ZRANGE', P .. 'p:' .. path, 0, 15)) do
    if not lives(string.sub(member, 3)) then strike(path, member) end
  end
end

-- The paths above this one on which a subtree begins.
local function over(path)
  local found = {}
  if redis.call('ZCARD', P .. 't') == 0 or path == '' then return found end
  if redis.call('ZSCORE', P .. 't', '') then found[1] = '' end
  for at in string.gmatch(path, '()/') do
    local ancestor = string.sub(path, 1, at - 1)
    if redis.call('ZSCORE', P .. 't', ancestor) then found[#found + 1] = ancestor end
  end
  return found
end

-- The paths below this one that have entries.
local function below(path)
  if path == '' then return redis.call('ZRANGEBYLEX', P .. 'n', '(', '+') end
  return redis.call('ZRANGEBYLEX', P .. 'n', '[' .. path .. '/', '(' .. path .. '0')
end

local function areCompatible(one, other)
  local dot = string.find(one, '.', 1, true)
  if not dot or string.sub(one, 1, dot) ~= string.sub(other, 1, dot) then return false end
  local kinds = string.sub(one, dot + 1, dot + 1) .. string.sub(other, dot + 1, dot + 1)
  return kinds == 'vp' or kinds == 'pv'
end

-- Returns the id that keeps this one from holding a target on a path: a holder, or a waiter with a lower rank.
local function blockerAt(path, onlySubtrees, mode, id, rank, to)
  local function matters(member)
    return not (onlySubtrees and string.sub(member, 2, 2) == 'p') and (mode == 'x' or string.sub(member, 1, 1) == 'x')
      and not areCompatible(string.sub(member, 3), id[1])
  end
  for member, score in members(path, '-inf', to, matters) do
    local theirs = string.sub(member, 3)
    if theirs ~= id[1] and theirs ~= id[2] and not (score == rank and theirs > id[1]) then return theirs end
  end
end

local function blocker(target, id, rank, to)
  local found = blockerAt(target[1], false, target[3], id, rank, to)
  if found then return found end
  for _, path in ipairs(over(target[1])) do
    found = blockerAt(path, true, target[3], id, rank, to)
    if found then return found end
  end
  if target[2] == 's' then
    for _, path in ipairs(below(target[1])) do
      found = blockerAt(path, false, target[3], id, rank, to)
      if found then return found end
    end
  end
end

-- An entry that acts under another lease, or that holds already, is blocked by holders only and not by waiters.
local function blockerOf(entry, id, isHolder)
  local to = (isHolder or entry.u ~= '') and -1 or entry.r
  for _, target in ipairs(entry.t) do
    local found = blocker(target, { id, entry.u }, entry.r, to)
    if found then return found end
  end
end

local function put(targets, id, score)
  for _, target in ipairs(targets) do
    local added = redis.call('ZADD', P .. 'p:' .. target[1], score, target[3] .. target[2] .. id)
    redis.call('ZADD', P .. 'n', 0, target[1])
    if target[2] == 's' then
      redis.call('SADD', P .. 'trees', id)
      if added == 1 then redis.call('ZINCRBY', P .. 't', 1, target[1]) end
    end
  end
end

local function hold(id, entry, entryText, termMs)
  put(entry.t, id, -1)
  keep(id, 'h' .. entryText, termMs)
  if entry.p ~= '' then redis.call('SADD', P .. 'parties', id) end
end

-- The lowest rank of the waiters for these targets: on the paths, for subtrees above, and below a subtree; or ''.
local function wanted(targets, id)
  local lowest
  local function look(path, matters)
    for member, score in members(path, 0, '+inf', matters) do
      if string.sub(member, 3) ~= id then
        if not lowest or score < lowest then lowest = score end
        return
      end
    end
  end
  for _, target in ipairs(targets) do
    look(target[1])
    for _, path in ipairs(over(target[1])) do look(path, isSubtree) end
    if target[2] == 's' then for _, path in ipairs(below(target[1])) do look(path) end end
  end
  return lowest and string.format('%.0f', lowest) or ''
end

-- Tells replicas that hold one of these paths alone, or a tree that overlaps them, that an entry waits. They may keep
-- such leases, or pass them from one operation to the next, until another replica wants them.
local function tellHolders(entry, id)
  local seen, count = {}, 0
  local function look(path, matters)
    for member in members(path, '-inf', -1, matters) do
      local theirs = string.sub(member, 3)
      if theirs ~= id and theirs ~= entry.u and not seen[theirs] then
        seen[theirs] = true
        count = count + 1
        say('want ' .. theirs .. ' ' .. string.format('%.0f', entry.r))
      end
    end
  end
  for _, target in ipairs(entry.t) do
    for _, path in ipairs(over(target[1])) do look(path, isWhole) end
    look(target[1], isExclusive)
    if target[2] == 's' then
      for _, path in ipairs(below(target[1])) do
        if count >= 256 then return end
        look(path, isExclusive)
      end
    end
  end
end

-- Tells the waiters on these targets that can be granted after an entry there has ended.
local function wake(targets)
  local entries, waiting = {}, {}
  local function collect(path, matters)
    local count, last = 0, nil
    for member, score in members(path, 0, '+inf', matters) do
      if last and score > last then return end
      local id = string.sub(member, 3)
      if not entries[id] then
        entries[id] = cjson.decode(string.sub(lineOf(id), 2))
        waiting[#waiting + 1] = id
      end
      -- An exclusive waiter blocks all with a higher rank, so the search ends here. Waiters under another lease all
      -- have rank 1 and do not block each other, so it goes on behind them.
      if string.sub(member, 1, 1) == 'x' and entries[id].u == '' then last = last or score end
      -- Wakes 32 waiters on a path at most. The others are woken when one of these ends, or ask again by themselves.
      count = count + 1
      if count == 32 then return end
    end
  end
  for _, target in ipairs(targets) do
    collect(target[1])
    for _, path in ipairs(over(target[1])) do collect(path, isSubtree) end
    if target[2] == 's' then for _, path in ipairs(below(target[1])) do collect(path) end end
  end
  for _, id in ipairs(waiting) do
    if not blockerOf(entries[id], id) then say('go ' .. id) end
  end
end

-- Writes all entries onto their paths again when Redis has lost one of the keys that say which paths have entries.
local function repair(targets)
  local noTrees = redis.call('EXISTS', P .. 't') == 0
  local isBroken = isLost()
  for _, target in ipairs(targets) do
    isBroken = isBroken or redis.call('EXISTS', P .. 'p:' .. target[1]) == 0 and redis.call('ZSCORE', P .. 'n', target[1])
  end
  if not isBroken then return end
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', P .. 'until', string.format('%.0f', now), '+inf')) do
    local line = lineOf(id)
    local entry = line and cjson.decode(string.sub(line, 2))
    for _, target in ipairs(entry and entry.t or {}) do
      local score = string.sub(line, 1, 1) == 'h' and -1 or entry.r
      redis.call('ZADD', P .. 'p:' .. target[1], score, target[3] .. target[2] .. id)
      redis.call('ZADD', P .. 'n', 0, target[1])
      if noTrees and target[2] == 's' then redis.call('ZINCRBY', P .. 't', 1, target[1]) end
    end
  end
end

-- How long the lease lasts under which an entry acts: 0 for an entry without one, nil when it has ended.
local function termOf(under)
  if under == '' then return 0 end
  local line = lineOf(under)
  return line and string.sub(line, 1, 1) == 'h' and remainingOf(under) or nil
end

if verb == 'acquire' then
  local run, id, entryText, termMs, waitMs = ARGV[2], ARGV[3], ARGV[4], ARGV[5], tonumber(ARGV[6])
  if redis.call('GET', P .. 'ready') ~= run then return { -1, now } end
  clean()
  local entry = cjson.decode(entryText)
  local remainingMs = termOf(entry.u)
  if not remainingMs then return { -2, now } end
  repair(entry.t)
  local found = blockerOf(entry, id)
  if found then
    local theirs = lineOf(found)
    if waitMs > 0 then
      if not lives(id) then told('waits', id, entryText) end
      put(entry.t, id, entry.r)
      keep(id, 'w' .. entryText, waitMs)
      if entry.p ~= '' then redis.call('SADD', P .. 'parties', id) end
      tellHolders(entry, id)
    end
    return { 0, now, found, theirs, redis.call('SCARD', P .. 'parties') }
  end
  hold(id, entry, entryText, termMs)
  told('holds', id, entryText)
  return { 1, now, remainingMs, wanted(entry.t, id) }
end

if verb == 'renew' then
  local id, termMs = ARGV[2], ARGV[3]
  local line = lineOf(id)
  if not line or string.sub(line, 1, 1) ~= 'h' then return { 0, now } end
  local entry = cjson.decode(string.sub(line, 2))
  local remainingMs = termOf(entry.u)
  if not remainingMs then return { -2, now } end
  keep(id, line, termMs)
  -- Names the first waiter here too, in case the 'want' message was lost.
  return { 1, now, remainingMs, wanted(entry.t, id) }
end

-- Only a server that may vote takes it: any other may have forgotten a lease that conflicts with this one.
if verb == 'replicate' then
  local run, id, entryText, termMs = ARGV[2], ARGV[3], ARGV[4], ARGV[5]
  if redis.call('GET', P .. 'ready') ~= run then return { -1, now } end
  local entry = cjson.decode(entryText)
  if blockerOf(entry, id, true) then return { 0, now } end
  hold(id, entry, entryText, termMs)
  told('holds', id, entryText)
  return { 1, now }
end

-- ARGV has three values for each entry: id, reason and targets.
if verb == 'release' then
  local count, free = 0, {}
  local hasTrees = redis.call('EXISTS', P .. 't') == 1
  for at = 2, #ARGV, 3 do
    local id, why = ARGV[at], ARGV[at + 1]
    local targets, line = cjson.decode(ARGV[at + 2]), lineOf(id)
    redis.call('DEL', P .. 'i:' .. id)
    forget(id, targets)
    -- Entries without a party are not in 'parties'.
    if not line or not string.find(line, '"p":""', 1, true) then redis.call('SREM', P .. 'parties', id) end
    for _, target in ipairs(targets) do
      local isLast = strike(target[1], target[3] .. target[2] .. id)
      -- Without any entry left on the path, there is no waiter to wake, except for subtrees.
      if hasTrees or not isLast or target[2] == 's' then free[#free + 1] = target end
    end
    if line then
      count = count + 1
      told(why, id, string.sub(line, 2))
    end
    sweep(tonumber(time[2]) + at)
  end
  if tonumber(time[2]) % 4 == 0 then clean() end
  wake(free)
  return { count, now }
end

if verb == 'yield' then
  local id, waitMs = ARGV[2], ARGV[3]
  local line = lineOf(id)
  if line and string.sub(line, 1, 1) == 'h' then
    local entry = cjson.decode(string.sub(line, 2))
    put(entry.t, id, entry.r)
    keep(id, 'w' .. string.sub(line, 2), waitMs)
    told('waits', id, string.sub(line, 2))
    wake(entry.t)
  end
  return { line and 1 or 0, now }
end

if verb == 'install' then
  local id, entryText, termMs = ARGV[2], ARGV[3], ARGV[4]
  local entry = cjson.decode(entryText)
  if blockerOf(entry, id, true) then return { 0, now } end
  hold(id, entry, entryText, termMs)
  return { 1, now }
end

if verb == 'look' then
  local id = ARGV[2]
  local line = lineOf(id)
  return { line and 1 or 0, now, line or '', remainingOf(id) }
end

if verb == 'list' then
  local after, count = ARGV[2], ARGV[3]
  local paths = redis.call('ZRANGEBYLEX', P .. 'n', after, '+', 'LIMIT', 0, count)
  local seen, found = {}, {}
  for _, path in ipairs(paths) do
    for member in members(path, '-inf', '+inf') do
      local id = string.sub(member, 3)
      if not seen[id] then
        seen[id] = true
        found[#found + 1] = { id, lineOf(id), remainingOf(id) }
      end
    end
  end
  for _, id in ipairs(redis.call('SRANDMEMBER', P .. 'parties', 16)) do
    if not lives(id) then redis.call('SREM', P .. 'parties', id) end
  end
  return { #paths, now, paths[#paths] or '', found }
end

if verb == 'bless' then
  local run, how = ARGV[2], ARGV[3]
  if redis.call('GET', P .. 'ready') == run then return { 1, now, '' } end
  local since = redis.call('GET', P .. 'since')
  if not since or string.sub(since, 1, #run + 1) ~= run .. ' ' then
    since = run .. ' ' .. string.format('%.0f', now)
    redis.call('SET', P .. 'since', since)
  end
  if how == 'vote' then redis.call('SET', P .. 'ready', run) end
  return { how == 'vote' and 1 or 0, now, since }
end

return redis.error_reply('no such verb: ' .. verb)
`;
