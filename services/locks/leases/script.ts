// Leases are granted by a majority vote of Redis lock servers. An *entry* is one request for a lease, held or waiting.
// Its *rank* is its sort key in the wait queue, lowest first. Its *party* is the client session that it belongs to, if
// any. Its *targets* are the paths or subtrees that it locks, and its *term* is its time to live. A server that may
// have lost data in a restart must not *vote* (grant leases) until the leases that it had granted have expired.

import { ENTRY_FUNCTIONS } from "./script-entries.js";
import { QUEUE_FUNCTIONS } from "./script-queues.js";

/**
 * The lock table of one lock server: which entries hold and which wait. Redis runs the script as one atomic step.
 * test/locks/leases/table.ts says the same in TypeScript.
 *
 * KEYS[1] is the prefix of all keys, ARGV[1] the verb:
 *
 * - `acquire` grants an entry or queues it; `yield` turns a grant into a wait; `release` removes entries;
 * - `renew` restarts a term; `replicate` puts a lease back that a majority of the other servers has;
 * - `abandon` notes that the caller of a request has given up, so that the `renew` which completes its lock fails;
 * - `install` puts a client's lock back, also while the server may not vote;
 * - `look` reads one entry and `list` many; `bless` lets the server vote after a restart or a flush.
 *
 * Keys, below the prefix:
 *
 * - `entries` state and entry of each id; `until` when each ends; `trees` the ids with a subtree among their targets;
 * - `i:<id>` state and entry once more, with an expiry. Either copy is enough, so Redis may evict this one
 *   (`volatile-*`) or lose the other;
 * - `p:<path>` the ids on a path, sorted by rank, holders at -1. Before each id: `x` or `s` for exclusive or shared,
 *   `p` or `s` for path or subtree;
 * - `n` all paths that have ids; `t` those on which a subtree begins, and how many;
 * - `parties` the ids of entries whose party may hold while it waits;
 * - `a:<request>` an abandoned request, with an expiry;
 * - `ready` the `run_id` of the Redis process in which the server may vote; `since` names the period without a vote.
 *
 * A replica's lease on a tree or the volume, `<replica>.v<number>`, does not conflict with its leases on single paths,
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

${ENTRY_FUNCTIONS}
${QUEUE_FUNCTIONS}
if verb == 'acquire' then
  local run, id, entryText, termMs, waitMs = ARGV[2], ARGV[3], ARGV[4], ARGV[5], tonumber(ARGV[6])
  if redis.call('GET', P .. 'ready') ~= run then return { -1, now } end
  clean()
  local entry = cjson.decode(entryText)
  local remainingMs = termOf(entry.u)
  if not remainingMs then return { -2, now } end
  relist(entry.t)
  local found, passed = blockerOf(entry, id)
  if found then
    local theirs = lineOf(found)
    if waitMs > 0 then
      if not lives(id) then announce('waits', id, entryText) end
      put(entry.t, id, entry.r)
      keep(id, 'w' .. entryText, waitMs)
      if entry.p ~= '' then redis.call('SADD', P .. 'parties', id) end
      tellHolders(entry, id)
    end
    return { 0, now, found, theirs, redis.call('SCARD', P .. 'parties') }
  end
  hold(id, entry, entryText, termMs)
  announce('holds', id, entryText)
  return { 1, now, remainingMs, wanted(entry.t, id), passed }
end

if verb == 'renew' then
  local id, termMs = ARGV[2], ARGV[3]
  local line = lineOf(id)
  if not line or string.sub(line, 1, 1) ~= 'h' then return { 0, now } end
  if ARGV[4] and redis.call('EXISTS', P .. 'a:' .. ARGV[4]) == 1 then return { 0, now } end
  local entry = cjson.decode(string.sub(line, 2))
  local remainingMs = termOf(entry.u)
  if not remainingMs then return { -2, now } end
  keep(id, line, termMs)
  -- Names the first waiter here too, in case the 'want' message was lost.
  return { 1, now, remainingMs, wanted(entry.t, id) }
end

if verb == 'abandon' then
  redis.call('SET', P .. 'a:' .. ARGV[2], '', 'PX', ARGV[3])
  return { 1, now }
end

-- Only a server that may vote takes it: any other may have forgotten a lease that conflicts with this one.
if verb == 'replicate' then
  local run, id, entryText, termMs = ARGV[2], ARGV[3], ARGV[4], ARGV[5]
  if redis.call('GET', P .. 'ready') ~= run then return { -1, now } end
  local entry = cjson.decode(entryText)
  if blockerOf(entry, id, true) then return { 0, now } end
  hold(id, entry, entryText, termMs)
  announce('holds', id, entryText)
  return { 1, now }
end

-- ARGV has three values for each entry: id, reason and targets. Returns how many were there, and how many of those held.
if verb == 'release' then
  local count, held, free = 0, 0, {}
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
      if string.sub(line, 1, 1) == 'h' then held = held + 1 end
      announce(why, id, string.sub(line, 2))
    end
    sweep(tonumber(time[2]) + at)
  end
  if tonumber(time[2]) % 4 == 0 then clean() end
  wake(free)
  return { count, now, held }
end

if verb == 'yield' then
  local id, waitMs = ARGV[2], ARGV[3]
  local line = lineOf(id)
  if line and string.sub(line, 1, 1) == 'h' then
    local entry = cjson.decode(string.sub(line, 2))
    put(entry.t, id, entry.r)
    keep(id, 'w' .. string.sub(line, 2), waitMs)
    announce('waits', id, string.sub(line, 2))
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
  -- After a failover 'ready' names the old primary. If that one gets these data back, it must wait as well.
  redis.call('DEL', P .. 'ready')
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

/**
 * The script for one of several lock servers. Its changes reach that server's replicas, but not its append-only file, so
 * no lease waits for a flush. A server that restarts then lacks entries or has outdated ones, as after a failover: it
 * does not vote for a term, the other servers have the leases, and client locks come back from the volume. A single
 * server logs its table, because that lets leases outlast its restart.
 */
export const UNLOGGED_LOCK_TABLE_SCRIPT = `
if redis.set_repl and redis.REPL_REPLICA then redis.set_repl(redis.REPL_REPLICA) end
${LOCK_TABLE_SCRIPT}`;
