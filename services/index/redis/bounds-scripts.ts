/**
 * The Lua scripts that keep a *bounded* index within its memory budget in Redis. Such an index evicts revisions that
 * are *packed*: compaction has stored them in packs on the volume. It tracks them in *chunks*, which are runs of
 * consecutive revisions of one path. The sorted set `ages` orders the chunks by time.
 */
import { BOUNDS, READY_CHECK, SWEEP, script } from "./scripts.js";

/**
 * The length to which the change log for watchers is trimmed when the volume is idle. The volume counts as idle once
 * all stored request ids have expired.
 */
const CHANGES_AT_REST = 4_000;
/** The largest sorted set, in entries, that RELEASE rewrites to make Redis free its unused memory. */
const REWRITTEN_MAX = 10_000;

/**
 * Removes expired request ids. Returns the id of the index build (`ready`), the size of a bounded index, whether packed
 * revisions must still be loaded after a rebuild, and the time.
 */
export const EXPIRE = script(`${READY_CHECK}${SWEEP}
local ready, requests, counts = indexState()
if sweep() == #requests and counts.bytes then redis.call('XTRIM', P .. 'changes', 'MAXLEN', ${CHANGES_AT_REST}) end
return { ready, counts.bytes or false, counts.refill or 0, nowMs }`);

/**
 * Evicts revisions, which must be packed durably. ARGV has for each range the hash of its path, the path, and its first
 * and last revision, which lie in one chunk. A path is removed once it has no revision left. Returns the estimated size
 * of the index.
 */
export const RELEASE = script(`${BOUNDS}
local P = KEYS[1]
local isBounded = redis.call('HGET', P .. 'counts', 'bytes')
local bytes, paths, ages = 0, 0, 0
local function fields(from, to)
  local all = {}
  for revision = from, to do all[#all + 1] = string.format('%.0f', revision) end
  return unpack(all)
end
for at = 1, #ARGV, 4 do
  local file, path, first, last = P .. 'f:' .. ARGV[at], ARGV[at + 1], tonumber(ARGV[at + 2]), tonumber(ARGV[at + 3])
  bytes = bytes + REVISION_BYTES * redis.call('HDEL', file, fields(first, last))
  if isBounded then
    local start, isEmpty = first - first % CHUNK, true
    local isBare = redis.call('HLEN', file) <= 1 + (redis.call('HGET', file, 'h') and 1 or 0)
    for _, left in ipairs(isBare and {} or redis.call('HMGET', file, fields(start, start + CHUNK - 1))) do
      isEmpty = isEmpty and not left
    end
    if isEmpty and redis.call('ZREM', P .. 'ages', chunkOf(first, path)) == 1 then
      ages, bytes = ages + 1, bytes + chunkBytes(path)
    end
    if isBare then
      redis.call('DEL', file)
      if redis.call('ZREM', P .. 'paths', path) == 1 then paths, bytes = paths + 1, bytes + pathBytes(path) end
    end
  end
end
if not isBounded then return 0 end
redis.call('HINCRBY', P .. 'counts', 'paths', 0 - paths)
local chunks = redis.call('HINCRBY', P .. 'counts', 'ages', 0 - ages)
-- Redis shrinks the table of a sorted set only while commands use it, so a set that has become small is written anew.
local peak = math.max(chunks + ages, tonumber(redis.call('HGET', P .. 'counts', 'peak') or 0))
if chunks <= ${REWRITTEN_MAX} and chunks * 4 < peak then
  for _, name in ipairs({ 'paths', 'ages' }) do redis.pcall('ZUNIONSTORE', P .. name, 1, P .. name) end
  peak = chunks
end
redis.call('HSET', P .. 'counts', 'peak', peak)
-- Keys that were lost stay in the sum, so it begins anew whenever the index is empty.
local left = chunks <= 0 and 0 or math.max(0, tonumber(isBounded) - bytes)
redis.call('HSET', P .. 'counts', 'bytes', string.format('%.0f', left))
return left`);

/**
 * RELEASE for one range, as a compare-and-swap. The last of ARGV is the expected score of its chunk in `ages`. If the
 * score differs, nothing is evicted and nil is returned.
 */
export const RELEASE_UNCHANGED = script(`${BOUNDS}
local age = table.remove(ARGV)
if tonumber(redis.call('ZSCORE', KEYS[1] .. 'ages', chunkOf(ARGV[3], ARGV[2]))) ~= tonumber(age) then return false end
${RELEASE.text}`);

/**
 * Stores ARGV[1] in `counts.covered`. That number is a manifest generation, and states that Redis has the request ids
 * of all operations in that generation's packs. Returns 0 while the index is missing.
 */
export const COVER = script(`${READY_CHECK}
if not indexState() then return 0 end
redis.call('HSET', P .. 'counts', 'covered', ARGV[1])
return 1`);

/**
 * Advances the indexed head (newest revision) of paths across a gap of evicted revisions. ARGV[1] is the manifest
 * generation that the caller read. Five values follow for each change, oldest first: the path's hash, the first and
 * last revision, the operation, and the path's newest packed revision. Returns 0, and does nothing, unless Redis has
 * the request ids of that generation.
 */
export const BRIDGE = script(`
local P = KEYS[1]
if tonumber(redis.call('HGET', P .. 'counts', 'covered') or -1) < tonumber(ARGV[1]) then return 0 end
for at = 2, #ARGV, 5 do
  local hash, first, last, operation, floor = unpack(ARGV, at, at + 4)
  local seen = redis.call('HMGET', P .. 'f:' .. hash, last, 'h')
  local head = seen[2] and tonumber(string.match(seen[2], '^%d+')) or 0
  if seen[1] and head < tonumber(last) and math.max(head, tonumber(floor)) >= tonumber(first) - 1 then
    redis.call('HSET', P .. 'f:' .. hash, 'h', last .. ' ' .. operation)
  end
end
return 1`);
