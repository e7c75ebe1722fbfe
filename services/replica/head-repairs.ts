import type { History } from "../history/history.js";
import type { Verifier } from "../integrity/verify/verifier.js";
import { commonTreeOf, type FilePath } from "../model/paths/path.js";

/**
 * Repairs the revisions that a change found damaged. The change has stored their bytes again under a new number, but
 * snapshots and pins name the old one, and retention may remove the new one. A verification finds the copy by its digest.
 */
export class HeadRepairs {
  /** The smallest tree that has all waiting paths. */
  private tree: string | undefined;

  constructor(
    private readonly verifier: Verifier,
    private readonly history: Pick<History, "settle">,
  ) {}

  add(path: string): void {
    this.tree = commonTreeOf(this.tree ?? path, path);
  }

  /** The paths keep waiting if the run fails, or gives way to a caller's verification. */
  async run(signal: AbortSignal): Promise<void> {
    const { tree } = this;
    if (tree === undefined) return;
    this.tree = undefined;
    let isDone = false;
    try {
      let damaged = await this.verify(tree, signal);
      // A delta in a journal can take a copy of its own bytes only once it is packed.
      if (damaged) damaged = await this.history.settle(signal).then(() => this.verify(tree, signal));
      isDone = damaged !== undefined;
    } finally {
      if (!isDone) this.add(tree);
    }
  }

  /** Returns how much damage is left; undefined if the verification was stopped. */
  private async verify(tree: string, signal: AbortSignal): Promise<number | undefined> {
    const request = { tree: tree as FilePath, dryRun: false, resume: false, bytesPerSecond: 0, signal };
    for await (const event of this.verifier.verify(request, true)) if ("summary" in event) return event.summary.damaged;
    return undefined;
  }
}
