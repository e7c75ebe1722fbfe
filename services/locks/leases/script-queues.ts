/**
 * Lua functions for the Redis lock table script in `script.ts`, which describes the keys. They find conflicts, queue
 * entries (lease requests) on their paths, and wake waiters. A queue is sorted by *rank*: the arrival time adjusted for
 * priority, lowest first.
 */
export const QUEUE_FUNCTIONS = `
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
-- 'passes', if given, says which of them do not count.
local function blockerAt(path, onlySubtrees, mode, id, rank, to, passes)
  local function matters(member)
    return not (onlySubtrees and string.sub(member, 2, 2) == 'p') and (mode == 'x' or string.sub(member, 1, 1) == 'x')
      and not areCompatible(string.sub(member, 3), id[1])
  end
  for member, score in members(path, '-inf', to, matters) do
    local theirs = string.sub(member, 3)
    if theirs ~= id[1] and theirs ~= id[2] and not (score == rank and theirs > id[1])
      and not (passes and passes(theirs)) then return theirs end
  end
end

local function blocker(target, id, rank, to, passes)
  local found = blockerAt(target[1], false, target[3], id, rank, to, passes)
  if found then return found end
  for _, path in ipairs(over(target[1])) do
    found = blockerAt(path, true, target[3], id, rank, to, passes)
    if found then return found end
  end
  if target[2] == 's' then
    for _, path in ipairs(below(target[1])) do
      found = blockerAt(path, false, target[3], id, rank, to, passes)
      if found then return found end
    end
  end
end

local function firstBlocker(entry, id, to, passes)
  for _, target in ipairs(entry.t) do
    local found = blocker(target, { id, entry.u }, entry.r, to, passes)
    if found then return found end
  end
end

-- No name or path can contain this text, because JSON escapes their quotes.
local function isClientLock(line) return string.find(line, '"isClientLock":true', 1, true) ~= nil end
local function isPassing(entry) return entry.o and entry.o.atLocks == 'pass' end

local function waitsForClientLock(id, line)
  local entry = cjson.decode(string.sub(line, 2))
  return not isPassing(entry)
    and firstBlocker(entry, id, -1, function(theirs) return not isClientLock(lineOf(theirs)) end) ~= nil
end

-- An entry that acts under another lease, or that holds already, is blocked by holders only and not by waiters.
-- For an entry that passes client locks, the second result has the id and line of each held lock that it has passed.
local function blockerOf(entry, id, isHolder)
  local to = (isHolder or entry.u ~= '') and -1 or entry.r
  if not isPassing(entry) then return firstBlocker(entry, id, to) end
  local isPassed, locks = {}, {}
  local found = firstBlocker(entry, id, to, function(theirs)
    if isPassed[theirs] then return true end
    local line = lineOf(theirs)
    if string.sub(line, 1, 1) == 'w' then isPassed[theirs] = waitsForClientLock(theirs, line)
    elseif isClientLock(line) then isPassed[theirs], locks[#locks + 1] = true, { theirs, line } end
    return isPassed[theirs]
  end)
  return found, locks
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
-- such leases, or pass them from one operation to the next, until another replica wants them. No other
-- holder, such as a client's lock, would give way.
local function tellHolders(entry, id)
  local seen, count = {}, 0
  local function look(path, matters)
    for member in members(path, '-inf', -1, matters) do
      local theirs = string.sub(member, 3)
      if theirs ~= id and theirs ~= entry.u and not seen[theirs] and string.find(theirs, '%.[pv]') then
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
      -- have rank 1 and do not block each other, so it goes on behind them. A waiter that passes client locks
      -- may be missed, and then finds out when it polls.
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
local function relist(targets)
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
`;
