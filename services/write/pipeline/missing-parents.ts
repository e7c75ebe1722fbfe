import { REPLICA_UMASK } from "../../model/attributes/umask.js";
import { isGuarded } from "../../model/operation-request.js";
import { ancestorsOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { ignoreNotPlain, unless, type Volume } from "../../volume/volume.js";
import type { PathBase } from "./base.js";
import { closedBy, type LastEntry, type LastEntryAt } from "./last-entry.js";
import type { LockedOperation } from "./locked-operation.js";
import { FilePermissions } from "./rights.js";

const deniesMore = (umask = 0): boolean => (umask & ~REPLICA_UMASK) !== 0;

/**
 * Makes the missing parents whose rights depend on the request or on the history, before anything is published in them.
 * The publishing replica knows neither, and makes all other parents by the replica's umask.
 */
export class MissingParents {
  private readonly permissions: FilePermissions;

  constructor(
    private readonly volume: Volume,
    private readonly newLastEntrySearch: () => LastEntryAt,
  ) {
    this.permissions = new FilePermissions(volume);
  }

  /** `bases` are the paths that create an entry in a directory that is not known to exist. */
  async make(locked: LockedOperation, bases: readonly PathBase[]): Promise<void> {
    const { operation } = locked.plan;
    // The plan of a restore has steps for the parents that had rights.
    if (operation.isRestore && !deniesMore(operation.umask)) return;
    const changed = new Set(operation.intents.map(({ path }) => path));
    for (const base of new Map(bases.map((each) => [parentOf(each.intent.path), each])).values()) {
      const above = ancestorsOf(base.intent.path);
      // What the operation itself does to a directory must come first, and that is only after the commit.
      if (!above.some((path) => changed.has(path))) await this.makeAbove(locked, base, above);
    }
  }

  private async makeAbove({ plan, attempt }: LockedOperation, { intent, head }: PathBase, above: readonly FilePath[]) {
    const { volume } = this;
    const { umask = 0 } = plan.operation;
    const lastAt = this.newLastEntrySearch();
    const missing = [];
    for (const [at, path] of above.entries()) {
      if (await unless(["ENOENT"], volume.peek(path)).catch(ignoreNotPlain)) break;
      missing.unshift({ path, child: above[at - 1] ?? intent.path, last: undefined as LastEntry | undefined });
    }
    // From the top, whose search also answers for those below it.
    for (const each of missing) each.last = await lastAt(each.path, head !== undefined);
    if (!deniesMore(umask) && !missing.some(({ last }) => closedBy(last))) return;
    for (const { path, child, last } of missing) {
      // A default ACL overrules a umask, so a directory that the past closes gets its mode afterwards.
      const denied = umask | closedBy(last);
      const { live, made } = await volume.locateWithParents(child, isGuarded(intent, plan.operation), denied);
      await live[Symbol.asyncDispose]();
      attempt.madeDirectories.push(...made);
      if (!closedBy(last) || !made.includes(path)) continue;
      const { mode, rights, closedText } = await this.permissions.ofDirectory(
        { path, mode: undefined },
        { umask },
        last,
      );
      await volume.giveRights(path, mode, rights);
      if (closedText) attempt.warnings.add(`${path} ${closedText}`);
    }
  }
}
