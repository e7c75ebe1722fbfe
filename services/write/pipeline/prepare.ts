import { type ClientLocks, namesLocks } from "../../locks/client-locks/client-locks.js";
import { isSameRequest } from "../../model/owned-id.js";
import type { FilePath } from "../../model/path.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import { type PathProbe, takesPrefill } from "../../storage/protocol/fast-path/jobs.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import type { LockedOperation } from "./locked-operation.js";
import type { Plan } from "./plan.js";
import { Prefilled } from "./prefilled.js";
import type { Prefills } from "./prefills.js";

/** What `prepare` left for one intent. */
export interface PreparedPath {
  /** The staged file, which may hold a prefill; undefined where no file is made. */
  readonly file: Prefilled | undefined;
  /** The live path as it was once all batons were taken; undefined where the fast path did not get that far. */
  readonly probe: Omit<PathProbe, "filled"> | undefined;
}

/** Result of `prepare`: the staged name exists, and the operation owns the batons of all its paths. */
export interface Prepared {
  /** By index of the intent. */
  readonly paths: readonly PreparedPath[];
  /** True if the operation was still staged after the probes. Then no competitor had published at their paths. */
  readonly areProbesProven: boolean;
}

/**
 * The stage between `lock` and `backup`: creates the operation's staged (temporary) name and takes the batons (per-path
 * ownership records). For a small change, the same job also stats the live file, writes the predicted new content (the
 * prefill) and reads it back. Later stages repeat this I/O only if a result is missing or the prediction was wrong.
 */
export class Prepare {
  constructor(
    private readonly prefills: Prefills,
    private readonly clientLocks: ClientLocks,
  ) {}

  async run({ operation }: Plan, locked: LockedOperation): Promise<Prepared> {
    // The stage `backup` answers a retried request with its original outcome, which needs nothing on the volume.
    if (locked.isRepeated) return { paths: [], areProbesProven: false };
    const { intents, checks } = operation;
    const prefills = await this.prefills.of(locked.group ? [locked.group.intent] : intents, locked.timeMs);
    // The stage `backup` reports a failure of the index.
    const indexed = (path: FilePath) =>
      locked.known.then(
        ({ heads }) => heads.get(path),
        () => undefined,
      );
    const { files, probes, isStillStaged } = await locked.attempt
      .enter(locked, prefills, indexed)
      .catch((error: unknown) => {
        // The unpublished operation that blocks the path may be an earlier attempt of this same request (I5).
        const isOwn = error instanceof UnpublishedError && isSameRequest(error.record, operation);
        throw isOwn ? new EarlierOutcome(error.record) : error;
      });
    for (const { live } of probes) locked.held.use(live);
    // The lease lasted until the batons were taken. From here on a competitor must take them, and so resolve this
    // operation, before it can publish (I3).
    locked.assertHeld();
    if (namesLocks(operation))
      await this.clientLocks.assertInForce(operation, intents[0]?.path ?? checks[0]?.path ?? "");
    const paths = intents.map((_, part): PreparedPath => {
      const handle = files[part];
      const probe = probes[part];
      const prefill = probe && takesPrefill(probe) ? prefills[part] : undefined;
      return { file: handle && new Prefilled(handle, prefill, probe?.filled), probe };
    });
    return { paths, areProbesProven: isStillStaged };
  }
}
