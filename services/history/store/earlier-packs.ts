import { sameBytes } from "../../model/content.js";
import { isLostPart, type RevisionId } from "../../model/delta.js";
import { type Original, originalsIn } from "../../volume/store/originals.js";
import { isUnreadable } from "../../volume/unreadable.js";
import type { Volume } from "../../volume/volume.js";
import type { Manifest } from "../manifest/manifest.js";
import { isPackDamage } from "../packs/failures.js";
import { isDelta, PACKS_DIRECTORY, type PackRef, PackRefusedError } from "../packs/pack.js";
import { refOf } from "../packs/pack-file.js";
import { heldIn, type RevisionContent } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";
import { Layouts, type PackedRevision } from "./layouts.js";

/** Undefined for the errors that a file may give which was set aside for its damage. */
export function ignoreUnusablePack(error: unknown): undefined {
  if (!isPackDamage(error) && !isUnreadable(error) && !(error instanceof PackRefusedError)) throw error;
  return undefined;
}

/** The files that were found damaged: originals in `found/`, and those that the manifest keeps under their names. */
export const setAside = async (volume: Volume, manifest: Pick<Manifest, "keptForRepair">): Promise<Original[]> => [
  ...(await originalsIn(volume)),
  ...manifest.keptForRepair.map((file) => ({ file, of: file })),
];

/**
 * The damaged packs that a rewrite has replaced. What it gave up may read from them again, when the disk has recovered
 * or a backup was put there. A delta base is looked up in them where the listed packs have lost it.
 */
export class EarlierPacks extends Layouts implements Disposable {
  private constructor(
    packs: Packs,
    manifest: Manifest,
    readonly refs: readonly PackRef[],
  ) {
    super(packs, manifest);
  }

  static async open(of: Packs, manifest: Manifest): Promise<EarlierPacks> {
    const listed = new Set(manifest.packs.map(({ name }) => `${PACKS_DIRECTORY}/${name}`));
    const refs: PackRef[] = [];
    for (const { file, of: name } of await setAside(of.volume, manifest)) {
      if (!name.startsWith(`${PACKS_DIRECTORY}/`) || name.endsWith(".heads") || listed.has(name)) continue;
      const ref = await refOf(of.volume, file).catch(ignoreUnusablePack);
      if (ref) refs.push(ref);
    }
    return new EarlierPacks(
      of.fresh(() => undefined),
      manifest,
      refs,
    );
  }

  /** A reader of the content from these packs. All of it has just matched its digest. */
  async copyOf({ path, revision, content }: RevisionContent) {
    for await (const { body } of this.candidates(path, revision, (held) =>
      sameBytes(held.content.sha256, content.sha256),
    )) {
      try {
        const pieces = await this.piecesOf(body);
        if (pieces === "lost") continue;
        for await (const _chunk of this.packs.read(content, pieces));
        return (from = 0, to = content.sizeBytes) => this.packs.read(content, pieces, from, to - from);
      } catch (error) {
        ignoreUnusablePack(error);
      }
    }
    return undefined;
  }

  override async find(id: RevisionId): Promise<PackedRevision | undefined> {
    const listed = await super.find(id).catch(ignoreUnusablePack);
    if (listed && isStored(listed)) return listed;
    for await (const each of this.candidates(id.path, id.revision, (held) => held.revision === id.revision))
      if (each.operation === id.operation) return each;
    return listed;
  }

  [Symbol.dispose](): void {
    this.packs[Symbol.dispose]();
  }

  private async *candidates(path: RevisionId["path"], revision: number, isWanted: (held: RevisionContent) => boolean) {
    for (const pack of this.refs) {
      const found = await this.packs.find(pack, path, { revision }).catch(ignoreUnusablePack);
      const held = found && heldIn(found).find(isWanted);
      if (held && isStored(held)) yield { ...held, pack, operation: found.record.operation };
    }
  }
}

const isStored = ({ body }: Pick<PackedRevision, "body">): boolean =>
  body !== "lost" && !(isDelta(body) && isLostPart(body.deltaBase));
