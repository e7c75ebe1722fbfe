import type { IncarnationId } from "../../model/operation.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Index } from "../redis/index.js";
import type { Announcer } from "./announcer.js";
import type { Tails } from "./tails.js";

/**
 * Indexes again what Redis has lost when it restarted or failed over without its last writes, so that the index still
 * looks complete. Each replica resends its own journal from the surviving watermark (the sequence up to which it is
 * indexed). Any replica does so for incarnations that have ended (I8).
 */
export class Resender {
  /**
   * The number of the Redis connection on which ended incarnations were last checked. The replica's start covers
   * connection 1.
   */
  private checkedOver = 1;

  constructor(
    private readonly index: Index,
    private readonly journals: Journals,
    private readonly own: IncarnationId,
    private readonly announcer: Announcer,
    private readonly tails: Tails,
  ) {}

  /** Checks whether Redis has lost batches, and indexes them again. Returns how many records that took. */
  async poll(): Promise<number> {
    const from = await this.announcer.forgotten();
    if (from === undefined) return await this.checkEnded();
    const run = await this.index.run();
    const builtIn = await this.index.builtIn();
    // A missing index is rebuilt instead. One that was built since the last restart or failover of Redis has everything
    // that was sent before.
    if (builtIn === undefined) return 0;
    let records = 0;
    if (builtIn !== run) {
      records += await this.tails.indexRecords(this.journals.scanSince(this.own, from), from);
      records += await this.tails.indexAll();
    }
    // If Redis has restarted meanwhile, it may have lost these records again. Then the next poll repeats this.
    await this.announcer.remembered(async () => (await this.index.run()) === run);
    return records;
  }

  /**
   * Indexes the journals of ended replicas after a reconnect: Redis may have lost their last batches, even if it lost
   * none of this replica's.
   */
  private async checkEnded(): Promise<number> {
    const { connection } = this.index;
    if (connection <= this.checkedOver || (await this.index.builtIn()) === undefined) return 0;
    const records = await this.tails.indexAll();
    this.checkedOver = connection;
    return records;
  }
}
