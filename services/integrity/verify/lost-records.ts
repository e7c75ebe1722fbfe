import { BackupVersionError, isRefusal } from "../../errors/index.js";
import type { PackedChange } from "../../history/packs/pack.js";
import { changeIn, heldIn } from "../../history/packs/packed-change.js";
import { EarlierPacks, ignoreUnusablePack } from "../../history/store/earlier-packs.js";
import { isWithin } from "../../model/paths/path.js";
import { RevisionLostError } from "../../read/query/lost.js";
import { RevisionRemovedError } from "../../read/query/removed.js";
import { gapAt } from "../../storage/journal/packed.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { codeOf } from "../../volume/volume.js";
import { IntactCopies } from "./copies.js";
import type { Finding } from "./finding.js";
import type { VerifyScope } from "./scope.js";

/** Packs the records again that a rewrite has given up, and that now read from the pack which it replaced. */
export async function* regainRecords(scope: VerifyScope): AsyncGenerator<Finding> {
  const { history, throttle, tree, signal } = scope;
  if (scope.dryRun) return;
  using earlier = await EarlierPacks.open(history.packs, await scope.manifest());
  for (const pack of earlier.refs) {
    const regained: PackedChange[] = [];
    const scan = async (): Promise<void> => {
      for await (const { path, changes } of earlier.packs.paths(pack, { throttle, onDamage: () => undefined }))
        for (const each of isWithin(path, tree) ? changes : []) if (await isLost(scope, each)) regained.push(each);
    };
    await scan().catch(ignoreUnusablePack);
    if (regained.length === 0) continue;
    using copies = await IntactCopies.search(scope, regained.flatMap(heldIn));
    try {
      await history.regain(
        regained,
        (each) => isLost(scope, each),
        (content) => copies.of(content),
        signal,
      );
    } catch (error) {
      if (!isRefusal(codeOf(error))) throw error;
      const message = `Lost records read again from ${pack.name}, but the volume answers ${codeOf(error)} to a new pack. Make room for one, and verify again.`;
      return yield { problem: "MISSING", storeName: pack.name, message };
    }
    for (const { path, revision } of regained.map(changeIn)) {
      const message = `The record of this revision was lost. It was taken from ${pack.name}.`;
      yield { problem: "MISSING", path, revision, repaired: true, message };
    }
  }
}

/** Only a revision that the history shows as lost may come back. Any other was removed on purpose, or exists (H2). */
async function isLost({ journals, revisions }: VerifyScope, change: PackedChange): Promise<boolean> {
  const { path, revision, baseRevision } = changeIn(change);
  for (let each = revision; each > baseRevision; each--)
    try {
      if ((await journals.packed.at(path, each)) || gapAt(await journals.packed.gapsOf(path), each)) return false;
      await revisions.find(path, each);
      return false;
    } catch (error) {
      if (error instanceof RevisionLostError) continue;
      if (isDamage(error) || error instanceof BackupVersionError || error instanceof RevisionRemovedError) return false;
      throw error;
    }
  return true;
}
