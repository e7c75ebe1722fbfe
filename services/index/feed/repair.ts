import type { IncarnationId } from "../../model/operation.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Index } from "../redis/index.js";
import type { Tails } from "./tails.js";

/** The part of the announcer that a repair uses. */
export interface Teller {
  forgotten(): Promise<number | undefined>;
  remembered(confirm: () => Promise<boolean>): Promise<void>;
}

/**
 * Repairs the index after Redis went back in time: it restarted without the last writes, and still looks complete. Each
 * replica indexes its own journal again, from the watermark that is left. Any of them does it for ended incarnations
 * (I8).
 */
export class Repair {
  constructor(
    private readonly index: Index,
    private readonly journals: Journals,
    private readonly own: IncarnationId,
    private readonly teller: Teller,
    private readonly tails: Tails,
  ) {}

  /** Checks whether Redis has lost batches, and indexes them again. Returns how many records that took. */
  async look(): Promise<number> {
    const from = await this.teller.forgotten();
    if (from === undefined) return 0;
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
    await this.teller.remembered(async () => (await this.index.run()) === run);
    return records;
  }
}
