import type { IncarnationId } from "../../model/operation.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Index } from "../redis/index.js";
import type { Announcer } from "./announcer.js";
import type { Tails } from "./tails.js";

/**
 * Sends again what Redis lost when it went back in time: it restarted or failed over without the last writes, and still looks complete. Each
 * replica indexes its own journal again, from the watermark that is left. Any of them does it for ended incarnations
 * (I8).
 */
export class Resender {
  /** The connection to Redis over which the ended incarnations were last looked at. A start does it for the first. */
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
    // A missing index is rebuilt instead. One that was built in this life of Redis has everything that was sent before.
    if (builtIn === undefined) return 0;
    let records = 0;
    if (builtIn !== run) {
      records += await this.tails.indexRecords(this.journals.scanSince(this.own, from), from);
      records += await this.tails.indexAll();
    }
    // If Redis has restarted meanwhile, it may have lost these records again. Then the next look repeats this.
    await this.announcer.remembered(async () => (await this.index.run()) === run);
    return records;
  }

  /** Redis may have lost the last batches of a replica that has ended since, and none of this one. */
  private async checkEnded(): Promise<number> {
    const { connection } = this.index;
    if (connection <= this.checkedOver || (await this.index.builtIn()) === undefined) return 0;
    const records = await this.tails.indexAll();
    this.checkedOver = connection;
    return records;
  }
}
