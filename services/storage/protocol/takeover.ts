import { isRedo, type OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { type Baton, isFinished, isWaiting } from "./baton.js";
import type { Batons, Hint } from "./batons.js";
import type { Resolver } from "./resolver.js";

const ATTEMPTS_MAX = 1000;

/** A change or a client lock that wants the baton (ownership record) of a path. */
export interface Taker {
  /** Returns an operation that is known to have changed the path. It is used to detect that the baton file was lost. */
  readonly hint: Hint;
  /** The baton is looked up at once, but neither resolved nor taken until this has resolved. */
  readonly ready?: Promise<void> | undefined;
  /** A lower bound, exclusive, for the baton's new epoch (its fencing token). */
  readonly aboveEpoch?: number;
  /**
   * Returns an operation id of this process. If the path has no baton yet, the id gives the temporary file from which
   * the baton is created a unique name.
   */
  maker(): OperationId;
  /** The new owner, given the path's last committed operation. */
  ownerAfter(last: OperationId): OperationId;
  /**
   * Called with each baton that is read, before its owner is aborted or completed. Returns true if the taker already
   * owns this baton, which ends the takeover.
   */
  meet(seen: Baton): boolean | Promise<boolean>;
}

/** Takes a baton whose owner may still be in progress: that operation is stopped or finished first (I3). */
export class Takeover {
  constructor(
    private readonly batons: Batons,
    private readonly resolver: Resolver,
    /**
     * Restores a path to its newest committed revision after a power cut. Called if the baton shows that a replica
     * began this recovery and has not finished it.
     */
    private readonly redo: (path: FilePath) => Promise<unknown>,
  ) {}

  async take(path: FilePath, taker: Taker): Promise<Baton> {
    const { aboveEpoch = 0 } = taker;
    let own: Baton | undefined;
    const claim = async (seen: Baton) => {
      await taker.ready;
      if (isWaiting(seen)) {
        await this.resolver.finish(seen.last, path);
        await this.resolver.syncPublished();
        return { owner: taker.ownerAfter(seen.last), last: seen.last, aboveEpoch };
      }
      if (isRedo(seen.owner) && !isFinished(seen)) await this.redo(path);
      else if (await taker.meet(seen)) own = seen;
      else {
        const last = await this.resolver.lastAfter(seen, path);
        return { owner: taker.ownerAfter(last), last, aboveEpoch };
      }
      return undefined;
    };
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const taken = (await this.batons.take(path, taker.maker, claim, taker.hint)) ?? own;
      if (taken) return taken;
    }
    throw new Error(`the ownership record of ${pathHash(path)} moved away ${ATTEMPTS_MAX} times`);
  }
}
