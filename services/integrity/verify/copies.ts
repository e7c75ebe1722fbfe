import { isPackDamage } from "../../history/packs/failures.js";
import { isDelta, PACKS_DIRECTORY, type PackRef } from "../../history/packs/pack.js";
import { refOf } from "../../history/packs/pack-file.js";
import { heldBy, heldIn, type RevisionContent } from "../../history/packs/packed-change.js";
import { asKey } from "../../history/packs/table.js";
import type { Content } from "../../model/content.js";
import { type FilePath, isBelow } from "../../model/paths/path.js";
import { objectNameOf, readHandle } from "../../storage/objects/store.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf, NotPlainError } from "../../volume/volume.js";
import { JournalScan, journalsOf } from "./journal-scan.js";
import { GONE_OR_STALE, matches, readChunks, type VerifyScope } from "./scope.js";

export type CopyReader = () => AsyncIterable<Uint8Array>;

/** How many candidate locations are kept for one content. */
const LOCATIONS_MAX = 256;

function ignoreUnusable(error: unknown): undefined {
  const isUnusable = [...GONE_OR_STALE, "EACCES"].includes(codeOf(error) ?? "") || error instanceof NotPlainError;
  if (!isUnusable && !isPackDamage(error) && !isUnreadable(error)) throw error;
  return undefined;
}

/**
 * Finds intact copies of damaged contents, by digest. It searches journal records, object files and packs, and also the
 * live file of each path that ever had such a content.
 */
export class IntactCopies {
  /** The readers for possible copies, keyed by the content's digest and then by the name of the location. */
  private readonly locations: Map<string, Map<string, CopyReader>>;

  private constructor(
    private readonly scope: VerifyScope,
    wanted: readonly RevisionContent[],
  ) {
    this.locations = new Map(wanted.map(({ content }) => [asKey(content.sha256), new Map()]));
  }

  /** Collects the possible locations of the `wanted` contents, in one pass over all records of the store. */
  static async search(scope: VerifyScope, wanted: readonly RevisionContent[]): Promise<IntactCopies> {
    const copies = new IntactCopies(scope, wanted);
    if (wanted.length === 0) return copies;
    await copies.searchJournals();
    const { packs, keptForRepair } = await scope.manifest();
    for (const pack of packs) await copies.searchPack(pack).catch(ignoreUnusable);
    // `keptForRepair` lists files that were found damaged. Search them too: they may have been restored from a backup.
    for (const name of keptForRepair) await copies.searchKept(name, wanted).catch(ignoreUnusable);
    return copies;
  }

  /**
   * A reader for a copy that has just matched the digest. If the copy vanishes later, the stream ends early without an
   * error, so the caller must verify the bytes again.
   */
  async of(content: Content): Promise<CopyReader | undefined> {
    const locations = this.locations.get(asKey(content.sha256));
    for (const [name, bytes] of locations ?? []) {
      if (await matches(this.scope, content, bytes())) return bytes;
      locations?.delete(name);
    }
    return undefined;
  }

  private async searchJournals(): Promise<void> {
    const { volume } = this.scope;
    for (const incarnation of await journalsOf(volume))
      for await (const { record } of new JournalScan(this.scope, incarnation).records())
        for (const { path, content } of record.changes.flatMap(heldBy)) {
          const { body } = content;
          if ("inline" in body) this.add(content, "record", () => [body.inline]);
          else if ("object" in body)
            this.add(content, body.object, () => readChunks(volume, volume.control(objectNameOf(body.object))));
          this.addLive(content, path);
        }
  }

  private async searchPack(pack: PackRef): Promise<void> {
    const { history, throttle } = this.scope;
    for await (const { changes } of history.packs.paths(pack, { throttle, onDamage: () => undefined }))
      for (const { path, content, body } of changes.flatMap(heldIn)) {
        if (body !== "lost" && !isDelta(body)) this.add(content, pack.name, () => history.packs.read(content, body));
        this.addLive(content, path);
      }
  }

  private async searchKept(name: string, wanted: readonly RevisionContent[]): Promise<void> {
    const { volume } = this.scope;
    if (isBelow(name, PACKS_DIRECTORY))
      return await this.searchPack(await refOf(volume, name.slice(PACKS_DIRECTORY.length + 1)));
    const stats = await volume.stat(volume.control(name));
    for (const { content } of wanted)
      if (content.sizeBytes === stats?.sizeBytes)
        this.add(content, name, () => readChunks(volume, volume.control(name)));
  }

  private addLive(content: Content, path: FilePath): void {
    const { volume } = this.scope;
    this.add(content, `/${path}`, async function* () {
      await using live = await volume.locate(path);
      await using handle = await volume.openRead(live);
      // Read only a prefix: a file that has only been appended to still begins with the older content.
      yield* readHandle(handle, 0, content.sizeBytes);
    });
  }

  private add({ sha256 }: Content, name: string, bytes: () => AsyncIterable<Uint8Array> | Uint8Array[]): void {
    const locations = this.locations.get(asKey(sha256));
    if (!locations || locations.size >= LOCATIONS_MAX) return;
    locations.set(name, async function* () {
      try {
        yield* bytes();
      } catch (error) {
        ignoreUnusable(error);
      }
    });
  }
}
