import type { OperationRecord } from "../../model/record.js";
import type { IndexConnection } from "./connection.js";
import { script } from "./scripts.js";

/** Leaves out one number of the log of changes, which its readers take for a gap. */
export const NOTIFY_GAP = script(`
local last = redis.call('XREVRANGE', KEYS[1] .. 'changes', '+', '-', 'COUNT', 1)
if not last[1] then return 0 end
local id = string.format('%.0f-0', tonumber(string.match(last[1][1], '^%d+')) + 2)
redis.call('XADD', KEYS[1] .. 'changes', 'MAXLEN', '~', ARGV[1], id, 'g', '')
return 1`);

/**
 * Adds changes to the log without indexing them. ARGV has the length of the log, the operation, the part of its receipt,
 * and then each path with its revision. Several replicas may tell of one part, so the set `told` has the last ones.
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

/** Notes of changes that watchers may not have heard of, in the hash `untold`. All calls throw INDEX_UNAVAILABLE. */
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

  /** Tells watchers one part of a large transaction. The index needs none of it: the head tables have its heads. */
  async notify({ operation, large, changes }: OperationRecord): Promise<void> {
    const pairs = changes.flatMap(({ path, revision }) => [path, revision]);
    await this.connection.carryOut(NOTIFY, this.changesKeptMax, operation, large?.part ?? 0, ...pairs);
  }

  async notifyGap(): Promise<void> {
    await this.connection.carryOut(NOTIFY_GAP, this.changesKeptMax);
  }
}
