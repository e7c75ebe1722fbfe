// The Lua scripts of the index in Redis. A path's *head* is its newest indexed revision. A *watermark* says how far the
// journal of an incarnation (one run of a replica) is indexed. A *bounded* index has a memory budget, and evicts old
// revisions. A *packed operation* is an operation id in binary form.

import { createHash } from "node:crypto";

/** A Lua script, which Redis runs as one atomic step. Redis keeps its text, so a call names only the SHA-1. */
export interface Script {
  readonly text: string;
  readonly sha1: string;
}

export const script = (text: string): Script => ({ text, sha1: createHash("sha1").update(text).digest("hex") });

/**
 * The prelude of each script that reads the index. Its function `indexState` returns three values: the key `ready` (false if
 * the index is incomplete), the names of the hashes with request ids, and the hash `counts`.
 *
 * `counts` records how many entries `paths`, `ages` and each hash of request ids must have at least. A smaller size
 * reveals that Redis has lost the key. `indexState` then deletes `ready`, because new entries would soon hide the loss.
 *
 * Request ids are grouped into hashes by their expiry time. The hashes have no TTL, because Redis may evict keys that
 * have one. `requests:@<end of the period>` maps a digest of the id to the packed operation.
 *
 * A rebuild begins by setting `counts.bytes`, so an index without it is incomplete, too.
 */
export const READY_CHECK = `
local P = KEYS[1]
local function indexState()
  local ready, found = redis.call('GET', P .. 'ready'), redis.call('HGETALL', P .. 'counts')
  local counts, requests, isLost = {}, {}, false
  for at = 1, #found, 2 do
    local name, count = found[at], tonumber(found[at + 1])
    counts[name] = count
    local isRequests = string.sub(name, 1, 9) == 'requests:'
    if isRequests then requests[#requests + 1] = P .. name end
    if isRequests and redis.call('HLEN', P .. name) < count then isLost = true end
    if (name == 'paths' or name == 'ages') and redis.call('ZCARD', P .. name) < count then isLost = true end
  end
  if ready and (isLost or not counts.paths or not counts.bytes) then
    redis.call('DEL', P .. 'ready')
    ready = false
  end
  return ready, requests, counts
end
local function digestOf(id) return string.sub(redis.sha1hex(id), 1, 22) end
`;

/**
 * `sweep` removes the hashes whose request ids have expired, and returns how many. They expire by the clock of Redis,
 * capped at the trusted time that a replica last stored, so a clock jump expires nothing early (I19).
 */
export const SWEEP = `
local HALF_DAY_MS, time = 43200000, redis.call('TIME')
local nowMs = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
nowMs = math.min(nowMs, tonumber(redis.call('HGET', P .. 'members', 'time')) or nowMs)
local function sweep()
  local removed = 0
  for _, name in ipairs(redis.call('HKEYS', P .. 'counts')) do
    local at, number = string.match(name, '^requests:(@?)(%d+)$')
    if number and (at == '@' and tonumber(number) or (number + 1) * HALF_DAY_MS) <= nowMs then
      redis.call('HDEL', P .. 'counts', name)
      redis.call('UNLINK', P .. name)
      removed = removed + 1
    end
  end
  return removed
end
`;

/** How many consecutive revisions of a path are evicted from a bounded index together. */
export const CHUNK = 64;

/**
 * Lua helpers that estimate the memory of index entries, for Redis 7 with default settings. A path above 64 bytes costs
 * more, because Redis then cannot use its compact encoding for the path's hash.
 */
export const BOUNDS = `
local CHUNK, REVISION_BYTES = ${CHUNK}, 66
local function pathBytes(path) return (#path > 64 and 650 or 300) + 2 * #path end
local function chunkBytes(path) return 110 + #path end
local function chunkOf(revision, path) return string.format('%.0f ', math.floor(revision / CHUNK)) .. path end
`;

/**
 * Looks up request ids and path heads. KEYS[1] is the prefix of all keys. ARGV has `r:<id>` for each request and
 * `f:<hash>` for each path, in any order.
 *
 * The reply starts with `ready`, or nil if the index is incomplete. The operation or head for each argument follows,
 * with packed operations in hex. The last two values are the highest UUIDv7 timestamp of any request id (see
 * `RecentRequests`), and the manifest generation whose request ids are all indexed (see `IndexCoverage`).
 */
export const LOOK_UP = script(`${READY_CHECK}
local ready, requests, counts = indexState()
local found = { ready }
for at, key in ipairs(ARGV) do
  if string.sub(key, 1, 1) == 'r' then
    local id, operation = string.sub(key, 3), false
    if counts.bytes then id = digestOf(id) end
    for _, kept in ipairs(requests) do operation = operation or redis.call('HGET', kept, id) end
    if operation and counts.bytes then
      operation = string.gsub(operation, '.', function(byte) return string.format('%02x', string.byte(byte)) end)
    end
    found[at + 1] = operation
  else found[at + 1] = redis.call('HGET', P .. key, 'h') end
end
found[#ARGV + 2] = ready and string.format('%.0f', counts.stamp or 0)
found[#ARGV + 3] = counts.covered and string.format('%.0f', counts.covered) or false
return found`);

/** Returns `ready`, or nothing while the index is missing or incomplete. */
export const READY = script(`${READY_CHECK}
return (indexState())`);

/** ARGV is a range of paths in byte order, and how many to return at most. Returns nothing when some may be missing. */
export const PATHS = script(`${READY_CHECK}
return indexState() and redis.call('ZRANGEBYLEX', P .. 'paths', ARGV[1], ARGV[2], 'LIMIT', 0, ARGV[3])`);

/**
 * Indexes committed operations. ARGV has, in this order:
 *
 * - the length of the change log for watchers, or 0 to log nothing;
 * - the incarnation whose watermark advances, or "";
 * - the number of earlier batches, the number of this batch, and the new watermark;
 * - the period by which request ids are grouped, and the number of requests;
 * - for each request: id, operation, packed operation, expiry;
 * - for each change: path hash, path, first and last revision, operation, packed operation, time.
 *
 * The reply starts with -1, or with the current watermark if Redis has lost earlier batches. A bounded index appends
 * the positions of the changes to which the head could not advance. These rules hold:
 *
 * - The head only moves forward, so late writers and a rebuild may write in any order.
 * - The head never skips a missing revision. Readers search the volume only back to the head, and would overlook that
 *   revision. A rebuild is exempt, because it adds all revisions before it ends.
 * - A change is logged in the step that first indexes its revision, so Redis loses both or neither. Log numbers have no
 *   gaps, so a reader notices a loss. A new log is numbered from the current time, above all numbers of the old log.
 * - If Redis has counted fewer batches than expected, it has lost some. The watermark then stays until they are resent.
 * - A path whose history was removed starts again at revision 1, which replaces any stale head.
 */
export const ANNOUNCE = script(`${READY_CHECK}${SWEEP}${BOUNDS}
local keptMax, incarnation = tonumber(ARGV[1]), ARGV[2]
local ready, _, counts = indexState()
local function count(name, added, sizeOf)
  if not counts[name] then
    counts[name] = redis.call(sizeOf, P .. name)
    redis.call('HSET', P .. 'counts', name, counts[name])
  elseif added > 0 then redis.call('HINCRBY', P .. 'counts', name, added) end
end
local at, stamp, periodMs = 8, counts.stamp or 0, tonumber(ARGV[6])
for _ = 1, tonumber(ARGV[7]) do
  local id, operation, packed, untilMs = ARGV[at], ARGV[at + 1], ARGV[at + 2], tonumber(ARGV[at + 3])
  at = at + 4
  local high, low = string.match(id, '^(%x%x%x%x%x%x%x%x)%-(%x%x%x%x)%-7', math.max(1, #id - 35))
  if high then stamp = math.max(stamp, tonumber(high, 16) * 65536 + tonumber(low, 16)) end
  if untilMs > nowMs then
    local name = 'requests:' .. string.format('%.0f', math.floor(untilMs / HALF_DAY_MS))
    if counts.bytes then
      name = string.format('requests:@%.0f', (math.floor(untilMs / periodMs) + 1) * periodMs)
      id, operation = digestOf(id), packed
    end
    local added = redis.call('HSET', P .. name, id, operation)
    count(name, added, 'HLEN')
    if added > 0 and redis.call('HLEN', P .. name) == 1 then sweep() end
  end
end
if stamp > (counts.stamp or 0) then redis.call('HSET', P .. 'counts', 'stamp', string.format('%.0f', stamp)) end
local number
local function nextNumber()
  if not number then
    local last = redis.call('XREVRANGE', P .. 'changes', '+', '-', 'COUNT', 1)
    if last[1] then number = tonumber(string.match(last[1][1], '^%d+'))
    else number = tonumber(time[1]) * 1000000 + tonumber(time[2]) - 1 end
  end
  number = number + 1
  return string.format('%.0f-0', number)
end
local reply, bytes, ages = { -1 }, 0, 0
local function age(revision, path, timeMs)
  if redis.call('ZADD', P .. 'ages', 'GT', timeMs, chunkOf(revision, path)) == 0 then return end
  ages, bytes = ages + 1, bytes + chunkBytes(path)
end
for change = at, #ARGV, 7 do
  local hash, path, first, last, operation, packed, timeMs = unpack(ARGV, change, change + 6)
  local file = P .. 'f:' .. hash
  local seen = redis.call('HMGET', file, last, 'h', first)
  if keptMax > 0 and seen[1] ~= packed then
    redis.call('XADD', P .. 'changes', 'MAXLEN', '~', keptMax, nextNumber(), 'p', path, 'r', last, 'o', operation)
  end
  local head = seen[2] and tonumber(string.match(seen[2], '^%d+')) or 0
  if counts.bytes and keptMax > 0 and first == '1' and seen[1] ~= packed then head = 0 end
  if head < tonumber(last) and (not ready or head >= tonumber(first) - 1) then
    redis.call('HSET', file, first, packed, last, packed, 'h', last .. ' ' .. operation, 'p', path)
  else
    redis.call('HSET', file, first, packed, last, packed, 'p', path)
    if counts.bytes and head < tonumber(last) then reply[#reply + 1] = (change - at) / 7 end
  end
  local added = redis.call('ZADD', P .. 'paths', 0, path)
  count('paths', added, 'ZCARD')
  if counts.bytes then
    bytes = bytes + added * pathBytes(path) + (seen[1] and 0 or REVISION_BYTES)
    age(last, path, timeMs)
    if first ~= last then
      bytes = bytes + (seen[3] and 0 or REVISION_BYTES)
      age(first, path, timeMs)
    end
  end
end
if bytes > 0 then
  redis.call('HINCRBY', P .. 'counts', 'bytes', bytes)
  redis.call('HINCRBY', P .. 'counts', 'ages', ages)
end
if incarnation == '' then return reply end
local watermarks, expected, batch, sequence = P .. 'watermarks', tonumber(ARGV[3]), tonumber(ARGV[4]), tonumber(ARGV[5])
local batches = tonumber(redis.call('HGET', watermarks, incarnation .. ' batches') or '0')
local watermark = tonumber(redis.call('HGET', watermarks, incarnation) or '0')
if batches < expected then
  reply[1] = watermark
  return reply
end
if batches < batch then redis.call('HSET', watermarks, incarnation .. ' batches', batch) end
if watermark < sequence then redis.call('HSET', watermarks, incarnation, sequence) end
return reply`);

/**
 * The prelude of each rebuild script. The key `rebuilder` holds the claim, a token of the replica that may rebuild, and
 * the claim's end time. The key has no TTL, because Redis may evict keys that have one.
 */
const CLAIM = `
local P, claim = KEYS[1], ARGV[1]
local time = redis.call('TIME')
local nowMs = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
local theirs, untilMs = string.match(redis.call('GET', P .. 'rebuilder') or '', '^(%S+) (%d+)$')
local isOurs = theirs == claim
local function keep(ms)
  redis.call('SET', P .. 'rebuilder', claim .. ' ' .. string.format('%.0f', nowMs + tonumber(ms)))
  return 1
end
`;

/**
 * Claims the rebuild. ARGV is the claim and its duration in milliseconds. Returns 0 if another replica is rebuilding.
 */
export const CLAIM_REBUILD = script(`${CLAIM}
if theirs and tonumber(untilMs) > nowMs then return 0 end
return keep(ARGV[2])`);

/**
 * Deletes keys of the old index. ARGV is the claim and the keys. Deleting `counts` also deletes
 * the hashes of request ids that it lists. Returns 0 if the claim was lost.
 */
export const FORGET = script(`${CLAIM}
if not isOurs then return 0 end
for at = 2, #ARGV do
  if ARGV[at] == P .. 'counts' then
    for _, name in ipairs(redis.call('HKEYS', ARGV[at])) do
      if string.sub(name, 1, 9) == 'requests:' then redis.call('UNLINK', P .. name) end
    end
  end
  redis.call('UNLINK', ARGV[at])
  if ARGV[at] == P .. 'counts' then redis.call('HSET', ARGV[at], 'bytes', 0, 'refill', 1) end
end
return 1`);

export const RENEW_REBUILD = script(`${CLAIM}
return isOurs and keep(ARGV[2]) or 0`);

/**
 * Marks the rebuilt index as complete, by setting `ready` to ARGV[2]. Returns 0 if Redis has lost the claim or a part
 * of the index.
 */
export const END_REBUILD = script(`${CLAIM}
if not isOurs then return 0 end
local found = redis.call('HGETALL', P .. 'counts')
for at = 1, #found, 2 do
  local name, count = found[at], tonumber(found[at + 1])
  if (name == 'paths' or name == 'ages') and redis.call('ZCARD', P .. name) < count then return 0 end
  if string.sub(name, 1, 9) == 'requests:' and redis.call('HLEN', P .. name) < count then return 0 end
end
redis.call('DEL', P .. 'rebuilder', P .. 'changes')
redis.call('HSET', P .. 'counts', 'paths', redis.call('ZCARD', P .. 'paths'))
redis.call('XADD', P .. 'changes', string.format('%.0f-0', tonumber(time[1]) * 1000000 + tonumber(time[2])), 'b', ARGV[2])
redis.call('SET', P .. 'ready', ARGV[2])
return 1`);
