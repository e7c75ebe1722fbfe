import { eachOf } from "../../model/async/each.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import type { Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { type Baton, isFinished, isWaiting, waitingBaton } from "./baton.js";
import type { Batons } from "./batons.js";
import { ignoreDamage } from "./heads.js";
import { namesIn } from "./names.js";
import type { Resolver } from "./resolver.js";
import type { UnpublishedError } from "./unpublished.js";

const PARALLEL = 16;

/**
 * Committed operations that cannot be published (applied to the user-visible files) yet, for example because of an
 * immutable file or a full volume. The baton (ownership record) of each blocked path is put into the state "waiting".
 * That state tells the path's next writer to publish the operation first. So the pending work is recorded on the
 * volume, and journal checkpoints, compaction and shutdown need not wait for it. The operation's files stay in
 * `committed/`, and any replica may publish them (docs/internals/commit-protocol.md).
 */
export class WaitingOperations {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly batons: Batons,
    private readonly resolver: Resolver,
  ) {}

  /** Marks the batons of the unpublished paths as waiting. */
  async begin({ record: { operation }, paths }: UnpublishedError): Promise<void> {
    await eachOf(paths, PARALLEL, async (path) => {
      const baton = await this.batons.probe(path);
      // A lost race for the baton can be ignored: another replica has then published the path, or marked it as waiting.
      if (baton?.owner === operation && !isFinished(baton))
        await orFromReserve(() => this.batons.move(baton, waitingBaton(baton)));
    });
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

  /**
   * Tries to publish a waiting operation, and releases the batons of the paths that succeed. Returns the error for the
   * rest.
   */
  async retry(operation: OperationId, known?: Map<FilePath, Baton>): Promise<UnpublishedError | undefined> {
    const batons = known ?? (await this.batonsOf(operation));
    const left = await this.resolver.publishAll(operation);
    for (const path of left?.paths ?? []) batons.delete(path);
    await this.end([...batons.values()]);
    return left;
  }

  /** Retries all waiting operations and large transactions. Returns the errors of those that still fail. */
  async retryAll(): Promise<UnpublishedError[]> {
    const left = (await this.batons.cold.claims?.retryObstructed()) ?? [];
    for await (const [operation, batons] of this.all()) {
      const error = await this.retry(operation, batons);
      if (error) left.push(error);
    }
    return left;
  }

  /** Makes the publication durable, and then releases the waiting batons of the published paths. */
  async end(published: readonly Baton[]): Promise<void> {
    if (published.length > 0) await this.resolver.syncPublished();
    await eachOf(published, PARALLEL, (baton) => this.batons.move(baton, { ...baton, owner: baton.last }));
  }
}
