import { RevisionCorruptError } from "../../errors/index.js";
import { Warnings } from "../../model/warnings.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { isDenied } from "../../volume/denied.js";
import { ExportOvertakenError } from "./errors.js";
import type { WrittenEntry } from "./tar-writer.js";

/**
 * The longest check of one content. The stream is silent meanwhile, and clients give up after a minute of that. A
 * content that takes longer is sent with its rest unchecked, so damage there still breaks the export off.
 */
const CHECK_MS_MAX = 20_000;

/**
 * Keeps the files whose stored content is damaged out of an archive. A stream cannot take back the beginning of an
 * entry, so each content is read once before it is sent.
 *
 * That happens at its turn, since a check of all contents before the header would let large exports time out. So
 * `warnings` can only follow the archive.
 */
export class DamagedFiles {
  readonly warnings = new Warnings();

  constructor(
    private readonly signal: AbortSignal,
    private readonly onDamage: (error: RevisionCorruptError) => void,
  ) {}

  /** Returns `entry`, or else the one of `standIn`. If neither is sound, the file counts as left out. */
  async sound(
    entry: WrittenEntry,
    standIn: () => Promise<WrittenEntry | undefined>,
  ): Promise<WrittenEntry | undefined> {
    try {
      return await this.checked(entry);
    } catch (error) {
      if (!(error instanceof RevisionCorruptError)) throw error;
      this.onDamage(error);
      const other = await standIn()
        .then((each) => each && this.checked(each))
        .catch(ignoreUnusable);
      if (!other) this.warnings.add(`${entry.path} has a damaged stored content; run \`safefile verify\``);
      return other;
    }
  }

  private async checked(entry: WrittenEntry): Promise<WrittenEntry> {
    const endMs = performance.now() + CHECK_MS_MAX;
    for await (const _ of entry.read?.() ?? []) {
      this.signal.throwIfAborted();
      if (performance.now() > endMs) break;
    }
    return entry;
  }
}

function ignoreUnusable(error: unknown): undefined {
  if (!(error instanceof ExportOvertakenError || error instanceof ContentCorruptError || isDenied(error))) throw error;
  return undefined;
}
