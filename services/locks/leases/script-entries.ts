/**
 * Lua functions for the Redis lock table script in `script.ts`, which describes the keys. They read entries (held
 * leases and waiting requests), and remove expired ones.
 */
export const ENTRY_FUNCTIONS = `
-- Channel 'c' wakes waiters and asks holders to give way; channel 'e' tells watchers.
local function say(what) redis.call('PUBLISH', P .. 'c', what) end
local function announce(kind, id, entry) redis.call('PUBLISH', P .. 'e', kind .. ' ' .. id .. ' ' .. (entry or '')) end

-- When Redis has evicted 'i:<id>', the entry is still in force. Returns its line and its remaining time.
local function evicted(id)
  local untilUs = redis.call('ZSCORE', P .. 'until', id)
  local line = untilUs and tonumber(untilUs) > now and redis.call('HGET', P .. 'entries', id)
  if not line then return false end
  return line, math.ceil((untilUs - now) / 1000)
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
`;
