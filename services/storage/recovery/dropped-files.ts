/**
 * Puts a file back that the NFS client has deleted in a failed rename (I2, silly-renames.ts). A link publishes it, so it
 * replaces nothing and needs no lease.
 */
import { asHint } from "../../model/async/hint.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf } from "../../model/record.js";
import { codeOf, type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import type { Store } from "../objects/store.js";
import { type Batons, isFinished } from "../protocol/batons.js";
import { DroppedFileError } from "../protocol/found.js";
import type { Head } from "../protocol/heads.js";
import { heldByLink } from "../protocol/hold.js";
import { committedName, fencedName, writeLeaf } from "../protocol/names.js";
import type { Resolver } from "../protocol/resolver.js";
import { copyRevision } from "./revision-copy.js";

/** How many further changes of the path one repair follows. */
const ROUNDS_MAX = 16;

const BACK = "It is back in place.";
const NOT_BACK = "If it is missing, run safefile restore for that path.";

interface Dependencies {
  readonly volume: Volume;
  readonly store: Store;
  readonly journals: Journals;
  readonly batons: Batons;
  readonly resolver: Resolver;
  nextOperation(): OperationId;
  report(error: DroppedFileError): void;
}

export class DroppedFiles {
  constructor(private readonly on: Dependencies) {}

  /** Never throws. */
  async putBack(path: FilePath): Promise<void> {
    const report = (result: string, cause?: unknown): void => {
      const event = `${JSON.stringify(path)} vanished during a rename that failed. Unless another program deleted it, NFS did so because a program on the replica's mount had it open.`;
      const advice = "Give the replica a mount of its own with nosharecache.";
      this.on.report(new DroppedFileError(`${event} ${result} ${advice}`, { cause }));
    };
    try {
      const result = await this.restore(path);
      if (result) report(result);
    } catch (cause) {
      report(`Putting it back failed (${codeOf(cause) ?? "no error code"}). ${NOT_BACK}`, cause);
    }
  }

  /** Returns what to tell the operator; undefined if a change through the service accounts for the path. */
  private async restore(path: FilePath): Promise<string | undefined> {
    const { volume, store, resolver, nextOperation } = this.on;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const head = await resolver.newestOf(path);
      const held = await this.heldSince(path, head);
      if (head && (await this.isUnpublished(head))) return undefined;
      if (!held && !head?.change.content) return head ? undefined : "It had no revision, so it is lost.";
      const name = held ?? volume.control(`${fencedName(nextOperation())}.copy`);
      await using _copy = held ? undefined : { [Symbol.asyncDispose]: () => asHint(volume.unlink(name)) };
      if (!held && head) {
        await copyRevision(volume, store, head, name);
        await volume.syncAll();
      }
      // A deletion must not be undone, whether it is under way or has come during the copy.
      if (await this.isBeingDeleted(path)) return undefined;
      if ((await resolver.newestOf(path))?.record.operation !== head?.record.operation) continue;
      await using live = await unless(["ENOENT"], volume.locate(path));
      return live && (await succeeded(volume.link(name, live), ["EEXIST"])) ? BACK : undefined;
    }
    return NOT_BACK;
  }

  /** The very file, if its replacer holds it and no change has come since. It has what other programs have written. */
  private async heldSince(path: FilePath, head: Head | undefined): Promise<Name | undefined> {
    const held = heldByLink(this.on.volume, path);
    const change = held && (await this.changeBy(held.operation, path));
    return change?.baseOperation === (head?.record.operation ?? NO_OPERATION) ? held?.name : undefined;
  }

  private async isBeingDeleted(path: FilePath): Promise<boolean> {
    const baton = await this.on.batons.probe(path);
    const change = baton && !isFinished(baton) ? await this.changeBy(baton.owner, path) : undefined;
    return change !== undefined && !change.content;
  }

  private isUnpublished({ record, change }: Head): Promise<boolean> {
    const { volume } = this.on;
    const leaf = writeLeaf(record.changes.indexOf(change));
    return volume.isThere(volume.control(`${committedName(record.operation)}/${leaf}`));
  }

  private async changeBy(operation: OperationId, path: FilePath) {
    const record = await this.on.journals.find(operation, path);
    return record && changeOf(record, path);
  }
}
