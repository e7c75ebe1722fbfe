import { isRedo, type OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/path.js";
import { type Baton, isFinished, isWaiting } from "./baton.js";
import type { Batons, Hint } from "./batons.js";
import type { Resolver } from "./resolver.js";

const ATTEMPTS_MAX = 1000;

/** A change or a client lock that wants the baton (ownership record) of a path. */
export interface Taker {
  /** A known operation on the path, used to detect a lost baton. */
  readonly hint: Hint;
  /** An epoch that the new one must exceed. */
  readonly aboveEpoch?: number;
  /** Returns the operation id after which a newly created baton file is named. */
  maker(): OperationId;
  /** The new owner, given the path's last committed operation. */
  ownerAfter(last: OperationId): OperationId;
  /** Called with each baton that is seen, before its owner is resolved. True if the taker has it already. */
  meet(seen: Baton): boolean | Promise<boolean>;
}

/** Takes a baton whose owner may still be in progress: that operation is stopped or finished first (I3). */
export class Takeover {
  constructor(
    private readonly batons: Batons,
    private readonly resolver: Resolver,
    /** Repeats the redo of a path after a power cut, which the replica that owned it may have left unfinished. */
    private readonly redo: (path: FilePath) => Promise<unknown>,
  ) {}

  async take(path: FilePath, taker: Taker): Promise<Baton> {
    const { aboveEpoch = 0 } = taker;
    let own: Baton | undefined;
    const claim = async (seen: Baton) => {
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
