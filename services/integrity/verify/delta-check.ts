import { BackupVersionError } from "../../errors/index.js";
import { BlockVerifier } from "../../history/deltas/block-verifier.js";
import type { DeltaBody } from "../../history/packs/pack.js";
import { Layouts } from "../../history/store/layouts.js";
import type { RevisionId } from "../../model/delta.js";
import { RevisionRemovedError } from "../../read/query/removed.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { isUnreadable } from "../../volume/unreadable.js";
import type { BlockCheck } from "./block-check.js";
import type { Finding } from "./finding.js";
import { freshPacks, type VerifyScope } from "./scope.js";

/** What the checks of one verification share. */
export interface VerifyContext extends VerifyScope {
  readonly blocks: BlockCheck;
  readonly deltas: DeltaCheck;
}

/** Checks revisions that are stored as deltas, since damage to a delta base also damages its dependents. */
export class DeltaCheck {
  /** Whether this run has already tried to fetch all damaged packs from the mirror, to recover delta bases in them. */
  hasFetchedBases = false;
  private readonly unpacked: RevisionId[] = [];
  private soundness: BlockVerifier;
  private layouts: Layouts | undefined;

  constructor(private readonly scope: VerifyScope) {
    this.soundness = new BlockVerifier(freshPacks(scope), scope.read);
  }

  /** Clears the cached results. Call it after a pack was fetched from the mirror. */
  forget(): void {
    this.soundness = new BlockVerifier(freshPacks(this.scope), this.scope.read);
    this.layouts = undefined;
  }

  /** Whether all bytes of a packed delta are readable, including those of its bases in other packs. */
  async isWhole(body: DeltaBody): Promise<boolean> {
    for (;;) {
      this.layouts ??= new Layouts(freshPacks(this.scope), await this.scope.manifest());
      const isSound = await this.layouts
        .of(body)
        .then((layout) => this.soundness.of(layout))
        .catch((error: unknown) => (isUnreadable(error) ? false : Promise.reject(error)));
      // Retry under a newer manifest: compaction or a repair may have replaced the pack of a delta base (H6).
      if (isSound || (await this.scope.manifest()).generation === this.layouts.manifest.generation) return isSound;
      this.layouts = undefined;
    }
  }

  /** Queues a journaled delta for `deferred`, which runs after objects and packs have been repaired. */
  defer(id: RevisionId): void {
    this.unpacked.push(id);
  }

  async *deferred(): AsyncGenerator<Finding> {
    const { revisions, store, read } = this.scope;
    for (const { operation, path, revision } of this.unpacked.splice(0))
      try {
        const { record, content } = await revisions.find(path, revision);
        if (record.operation === operation && content)
          for await (const part of store.read(content)) await read(part.length);
      } catch (error) {
        if (error instanceof ContentCorruptError || isUnreadable(error))
          yield { problem: "CORRUPT", path, revision, message: UNPACKED };
        // Ignore two cases: the revision does not exist, or its record is damaged, which the journal check reports.
        else if (!(error instanceof BackupVersionError || error instanceof RevisionRemovedError || isDamage(error)))
          throw error;
      }
  }
}

const UNPACKED =
  "The content shares bytes with an earlier revision that is damaged. Repair that one. Or verify again after the next compaction, which can then use a copy of this one.";
