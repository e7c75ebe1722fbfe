import { FileType, isReason, RevisionKind } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { History, UNDO_TO } from "./history.js";
import type { Step } from "./plan.js";

/** A path must stay as it is. The message says why. */
export class Obstacle extends Error {}

/** Carries out the steps of one undo. Each change has a precondition, so it never replaces work done since the plan. */
export class Reversal {
  /** What a dry run would have removed by now. */
  readonly #cleared = new Set<string>();

  constructor(
    private readonly context: CommandContext,
    private readonly labels: Readonly<Record<string, string>>,
    private readonly isDryRun = false,
  ) {}

  /** The first half of a step: removes what is at the path, unless a file replaces a file. */
  async clear(path: string, { from, fromRevision, to, toRevision }: Step): Promise<void> {
    if (from === "nothing" || from === to) return;
    const { client, signal } = this.context;
    // Where a second half follows, this one takes nothing back yet: an interrupted undo must find the path again.
    const options = this.#options(to === "nothing" ? toRevision : fromRevision);
    if (this.isDryRun) {
      if (from === "directory") await this.#emptyParentsIn(path);
      this.#cleared.add(path);
    } else if (from === "file") await client.remove(path, { ...options, ifRevision: fromRevision }).catch(asObstacle);
    else {
      // No precondition says "empty", so a lock keeps writers out between the look and the removal.
      const remove = async ({ lockId }: { readonly lockId: string }) => {
        for (const [parent, revision] of await this.#emptyParentsIn(path)) {
          await client.remove(parent, { ...this.#options(revision), recursive: true, lockId });
        }
        await client.remove(path, { ...options, recursive: true, lockId });
      };
      await client.locks.withLock([{ path, subtree: true }], remove, { signal });
    }
  }

  /** The second half: brings back what was there. */
  async bring(path: string, { from, fromRevision, to, toRevision, directoryMode: mode }: Step): Promise<void> {
    if (this.isDryRun || to === "nothing") return;
    const { client } = this.context;
    const options = { ...this.#options(toRevision), ifRevision: from === to ? fromRevision : 0n };
    if (to === "file") await client.rollback(path, toRevision, options).catch(asObstacle);
    else await client.makeDirectory(path, { ...options, mode }).catch(asObstacle);
  }

  #options(toRevision: bigint) {
    return { signal: this.context.signal, labels: { ...this.labels, [UNDO_TO]: String(toRevision) } };
  }

  /**
   * The directories below `directory` that were made only as parents of files, deepest first, each with its newest
   * revision. Throws when anything else is there.
   */
  async #emptyParentsIn(directory: string): Promise<[string, bigint][]> {
    const { client, signal } = this.context;
    const refuse = () => {
      throw new Obstacle("it holds entries that stay");
    };
    const parents: [string, bigint][] = [];
    for await (const { path, type } of client.list(directory, { recursive: true, signal, onLeftOut: refuse })) {
      if (this.#cleared.has(path)) continue;
      if (type !== FileType.DIRECTORY) refuse();
      const history = await History.read(this.context, path, { labels: this.labels }).catch(ignoreNoHistory);
      const [newest] = history?.inEffect() ?? [];
      if (newest?.kind === RevisionKind.MAKE_DIRECTORY) refuse();
      parents.push([path, history?.head?.revision ?? 0n]);
    }
    return parents.reverse();
  }
}

/** ListRevisions refuses a directory that has no revision. */
function ignoreNoHistory(error: unknown): undefined {
  if (!isReason(error, "PATH_INVALID")) throw error;
  return undefined;
}

function asObstacle(error: unknown): never {
  const reasons = ["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND"] as const;
  throw reasons.some((reason) => isReason(error, reason)) ? new Obstacle("it was changed during the undo") : error;
}
