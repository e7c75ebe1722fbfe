import type { OperationRecord } from "../../model/record.js";
import { MARKER_REVISION } from "./changes.js";
import type { IndexConnection } from "./connection.js";
import { script } from "./scripts.js";

/**
 * Skips one sequence number in the log of changes (the Redis stream that watchers read). Watchers then report that they
 * have missed changes.
 */
export const NOTIFY_GAP = script(`
local last = redis.call('XREVRANGE', KEYS[1] .. 'changes', '+', '-', 'COUNT', 1)
if not last[1] then return 0 end
local id = string.format('%.0f-0', tonumber(string.match(last[1][1], '^%d+')) + 2)
redis.call('XADD', KEYS[1] .. 'changes', 'MAXLEN', '~', ARGV[1], id, 'g', '')
return 1`);

/**
 * Appends one part of a large transaction to the log, without indexing its changes. ARGV has the log's maximum length,
 * the operation id, the part number, and then pairs of path and revision. Several replicas may send the same part, so
 * the set `told` remembers recent parts to drop duplicates.
 */
export const NOTIFY = script(`
local last = redis.call('XREVRANGE', KEYS[1] .. 'changes', '+', '-', 'COUNT', 1)
if not last[1] then return 0 end
if redis.call('SCARD', KEYS[1] .. 'told') >= 1000 then redis.call('DEL', KEYS[1] .. 'told') end
if redis.call('SADD', KEYS[1] .. 'told', ARGV[2] .. ' ' .. ARGV[3]) == 0 then return 0 end
local number = tonumber(string.match(last[1][1], '^%d+'))
for at = 4, #ARGV, 2 do
  number = number + 1
  local id = string.format('%.0f-0', number)
  redis.call('XADD', KEYS[1] .. 'changes', 'MAXLEN', '~', ARGV[1], id, 'p', ARGV[at], 'r', ARGV[at + 1], 'o', ARGV[2])
end
return 1`);

/**
 * Markers for commits of which watchers may not have been notified, in the Redis hash `untold`. All calls throw
 * INDEX_UNAVAILABLE when Redis fails.
 */
export class PendingNotifications {
  constructor(
    private readonly connection: IndexConnection,
    private readonly changesKeptMax: number,
  ) {}

  async add(note: string): Promise<void> {
    await this.connection.ask((redis, key) => redis.hset(key("untold"), note, ""));
  }

  async remove(note: string): Promise<void> {
    await this.connection.ask((redis, key) => redis.hdel(key("untold"), note));
  }

  all(): Promise<string[]> {
    return this.connection.ask((redis, key) => redis.hkeys(key("untold")));
  }

  /**
   * Notifies watchers of one part of a large transaction. Nothing is indexed, since a large transaction writes its
   * revisions directly to lookup tables on the volume.
   */
  async notify({ operation, large, changes }: OperationRecord): Promise<void> {
    const pairs = changes.flatMap(({ path, revision }) => [path, revision]);
    await this.connection.carryOut(NOTIFY, this.changesKeptMax, operation, large?.part ?? 0, ...pairs);
  }

  /** Logs a `CaptureMarker`. `id` must be unique. */
  async notifyCaptured(tree: string, id: string): Promise<void> {
    await this.connection.carryOut(NOTIFY, this.changesKeptMax, id, 0, tree, MARKER_REVISION);
  }

  async notifyGap(): Promise<void> {
    await this.connection.carryOut(NOTIFY_GAP, this.changesKeptMax);
  }
}
