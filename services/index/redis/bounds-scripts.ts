/** The scripts that keep a bounded index within its budget. */
import { BOUNDS, READY_CHECK, SWEEP, script } from "./scripts.js";

/** How many changes the log keeps once no change was made for as long as request ids are kept. */
const CHANGES_AT_REST = 4_000;
/** Entries of a set that one script call copies at most. */
const REWRITTEN_MAX = 10_000;

/** Removes what has expired. Returns `ready`, the bytes of a bounded index, and whether it waits for its refill. */
export const EXPIRE = script(`${READY_CHECK}${SWEEP}
local ready, requests, counts = look()
if sweep() == #requests and counts.bytes then redis.call('XTRIM', P .. 'changes', 'MAXLEN', ${CHANGES_AT_REST}) end
return { ready, counts.bytes or false, counts.refill or 0, nowMs }`);

/**
 * Evicts revisions, which must be packed durably. ARGV has for each range the hash of its path, the path, and its first
 * and last revision, which lie in one chunk. A path is removed with its last revision. Returns the estimated size of
 * the index.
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

/** ARGV[1] is a generation of the manifest whose request ids are all indexed. Returns 0 while the index is missing. */
export const COVER = script(`${READY_CHECK}
if not look() then return 0 end
redis.call('HSET', P .. 'counts', 'covered', ARGV[1])
return 1`);

/**
 * Advances the indexed heads of paths past revisions that are packed, and no longer in the index. ARGV[1] is the
 * generation that was read. Then each change, oldest first, has the hash of its path, its first and last revision, its
 * operation, and the newest packed revision of its path. Returns 0, and does nothing, unless Redis has the request ids
 * of that generation.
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
