import type { IncarnationId } from "../../model/operation.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Index } from "../redis/index.js";
import type { Announcer } from "./announcer.js";
import type { Tails } from "./tails.js";

/**
 * Repairs the index after Redis has lost its last writes in a restart or failover. Such an index still looks complete,
 * so no rebuild starts. Each replica resends its own journal from the surviving watermark (the sequence up to which the
 * journal is indexed). It also resends the journals of ended incarnations, that is, of past replica processes (I8).
 */
export class Resender {
  /**
   * Redis connections are numbered, and each reconnect raises the number. This is the connection on which the ended
   * incarnations were last checked. It starts at 1, because the replica checks them at startup.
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
    // Two cases need no resending. A missing index is rebuilt instead. An index that was built after the last restart
    // or failover of Redis (`builtIn === run`) already has everything.
    if (builtIn === undefined) return 0;
    let records = 0;
    if (builtIn !== run) {
      records += await this.tails.indexRecords(this.journals.scanSince(this.own, from), from);
      records += await this.tails.indexAll();
    }
    // Declare the repair complete only if Redis has not restarted meanwhile (`run` is unchanged). A restart may have
    // lost the resent records too, so the next poll would have to resend them.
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
