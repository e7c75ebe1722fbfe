import { eachOf } from "../../model/async/each.js";
import type { OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import type { Baton, Batons, Hints } from "./batons.js";
import type { Takeover } from "./takeover.js";

/** How many batons (per-path ownership records) an operation acquires concurrently. */
const PARALLEL = 16;

/** Throws when the operation must not go on: its lease is lost, or its caller has gone. */
export type Abortable = Pick<AbortSignal, "throwIfAborted">;

/** The baton after its owner has released it without changing the path. The epoch (fencing token) stays raised. */
export const passedBack = (baton: Baton): Baton => ({ ...baton, owner: baton.last });

/** The batons (per-path ownership records) that one operation has taken and not yet released. */
export class OwnedBatons extends Map<FilePath, Baton> {
  constructor(
    private readonly shared: { readonly batons: Batons; readonly takeover: Takeover },
    private readonly owner: OperationId,
  ) {
    super();
  }

  of(path: FilePath): Baton {
    const baton = this.get(path);
    if (!baton) throw new Error(`the ownership record of ${pathHash(path)} is not held`);
    return baton;
  }

  /** No baton is taken before `staged` has resolved, since competitors fence its owner by the staged name (I3). */
  takeAll(paths: readonly FilePath[], signal: Abortable, hintOf: Hints, staged?: Promise<void>): Promise<void> {
    return eachOf(paths, PARALLEL, async (path) => this.set(path, await this.take(path, signal, hintOf, staged)));
  }

  private async take(path: FilePath, signal: Abortable, hintOf: Hints, staged?: Promise<void>): Promise<Baton> {
    const { owner, shared } = this;
    signal.throwIfAborted();
    await shared.batons.kept.late.at(pathHash(path));
    const guess = shared.batons.guess(pathHash(path));
    if (guess) await staged;
    const guessed = guess && (await shared.batons.takeSeen(guess, { owner, last: guess.owner }));
    if (guessed) return guessed;
    return await shared.takeover.take(path, {
      hint: () => hintOf(path),
      ready: staged,
      maker: () => owner,
      ownerAfter: () => owner,
      meet(seen) {
        // This operation already owns the baton: its earlier rename succeeded, but the file server's reply was lost.
        if (seen.owner === owner) return true;
        signal.throwIfAborted();
        return false;
      },
    });
  }
}
