import { NO_OPERATION } from "../../model/operation.js";
import type { Intent } from "../../model/operation-request.js";
import { pathHash } from "../../model/paths/path.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Batons } from "../../storage/protocol/batons.js";
import { destroys } from "./backup-check.js";

/** A larger operation spends little of its time on one more round trip. */
const PATHS_MAX = 16;

/**
 * Begins to read back the records that the stage `backup` will probably check (I4), so that the read overlaps the I/O
 * of `prepare`. The cached batons say which records those are. After a wrong guess, `backup` reads for itself.
 */
export class HeadReadAhead {
  constructor(
    private readonly batons: Batons,
    private readonly journals: Journals,
  ) {}

  begin(intents: readonly Intent[]): void {
    for (const intent of intents.length <= PATHS_MAX ? intents : []) {
      const baton = destroys(intent, intents) && this.batons.guess(pathHash(intent.path));
      if (baton && baton.last !== NO_OPERATION) this.journals.readAhead(baton.last);
    }
  }
}
