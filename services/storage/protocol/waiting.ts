import { eachOf } from "../../model/each.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import { orFromReserve } from "../../volume/reserve-use.js";
import type { Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { type Baton, isFinished, isWaiting, waitingBaton } from "./baton.js";
import type { Batons } from "./batons.js";
import { ignoreDamage } from "./heads.js";
import { namesIn } from "./names.js";
import { Resolver } from "./resolver.js";
import type { UnpublishedError } from "./unpublished.js";

const PARALLEL = 16;

/**
 * Committed operations that wait for an obstacle to go (docs/internals/commit-protocol.md). The batons of the paths that
 * they could not publish say so. Such an operation counts as resolved, so it holds up no checkpoint, no barrier and not
 * the end of its incarnation. Its files stay in `committed/`, and any replica may publish them.
 */
export class WaitingOperations {
  private readonly resolver: Resolver;

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly batons: Batons,
  ) {
    this.resolver = new Resolver(volume, journals);
  }

  /** Lets the unpublished paths of an operation wait. False if an upgrade would drop their batons. */
  async begin({ record: { operation }, paths }: UnpublishedError): Promise<boolean> {
    if (!this.batons.layout.isLasting) return false;
    await eachOf(paths, PARALLEL, async (path) => {
      const baton = await this.batons.probe(path);
      // The rename fails only if another replica has published the path, or has let it wait.
      if (baton?.owner === operation && !isFinished(baton))
        await orFromReserve(() => this.batons.move(baton, waitingBaton(baton)));
    });
    return true;
  }

  /** The batons that wait for `operation`. */
  async batonsOf(operation: OperationId): Promise<Map<FilePath, Baton>> {
    const found = new Map<FilePath, Baton>();
    const record = await this.journals.find(operation).catch(ignoreDamage);
    await eachOf(record?.changes ?? [], PARALLEL, async ({ path }) => {
      const baton = await this.batons.probe(path);
      if (baton && isWaiting(baton) && baton.last === operation) found.set(path, baton);
    });
    return found;
  }

  /** The operations that wait, each with its batons. */
  async *all(): AsyncGenerator<[OperationId, Map<FilePath, Baton>]> {
    for (const operation of (await namesIn(this.volume, "committed")).filter(isOperationId)) {
      const batons = await this.batonsOf(operation);
      if (batons.size > 0) yield [operation, batons];
    }
  }

  /** Tries to publish a waiting operation, and frees its paths as far as that succeeds. Returns the obstacle. */
  async retry(operation: OperationId, known?: Map<FilePath, Baton>): Promise<UnpublishedError | undefined> {
    const batons = known ?? (await this.batonsOf(operation));
    const left = await this.resolver.publishAll(operation);
    for (const path of left?.paths ?? []) batons.delete(path);
    await this.end([...batons.values()]);
    return left;
  }

  /** Tries all that waits, also large transactions. Returns what still cannot be published. */
  async retryAll(): Promise<UnpublishedError[]> {
    const left = (await this.batons.cold.claims?.retryObstructed()) ?? [];
    for await (const [operation, batons] of this.all()) {
      const error = await this.retry(operation, batons);
      if (error) left.push(error);
    }
    return left;
  }

  /** Finishes waiting batons whose paths are published. */
  async end(published: readonly Baton[]): Promise<void> {
    if (published.length > 0) await this.resolver.syncPublished();
    await eachOf(published, PARALLEL, (baton) => this.batons.move(baton, { ...baton, owner: baton.last }));
  }
}
