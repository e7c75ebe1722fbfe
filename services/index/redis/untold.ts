import type { Line } from "./line.js";
import { script } from "./scripts.js";

/** Leaves out one number of the log of changes, which its readers take for a gap. */
export const TELL_GAP = script(`
local last = redis.call('XREVRANGE', KEYS[1] .. 'changes', '+', '-', 'COUNT', 1)
if not last[1] then return 0 end
local id = string.format('%.0f-0', tonumber(string.match(last[1][1], '^%d+')) + 2)
redis.call('XADD', KEYS[1] .. 'changes', 'MAXLEN', '~', ARGV[1], id, 'g', '')
return 1`);

/** Notes of changes that watchers may not have heard of, in the hash `untold`. All calls throw INDEX_UNAVAILABLE. */
export class Untold {
  constructor(
    private readonly line: Line,
    private readonly changesKeptMax: number,
  ) {}

  async add(note: string): Promise<void> {
    await this.line.ask((redis, key) => redis.hset(key("untold"), note, ""));
  }

  async remove(note: string): Promise<void> {
    await this.line.ask((redis, key) => redis.hdel(key("untold"), note));
  }

  all(): Promise<string[]> {
    return this.line.ask((redis, key) => redis.hkeys(key("untold")));
  }

  async tellGap(): Promise<void> {
    await this.line.carryOut(TELL_GAP, this.changesKeptMax);
  }
}
