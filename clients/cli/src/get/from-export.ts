import crypto, { type Hash } from "node:crypto";
import { type Download, type ExportOptions, SafefileError } from "@safefile/client";
import { SPECIAL_FILE } from "#services/model/warnings.js";
import type { CommandContext } from "../command-context.js";
import { TransferGarbage } from "../transfer-garbage.js";
import type { Arriving, Copy } from "./copy.js";
import type { WithLocalPath } from "./entry.js";
import { type ExportedEntry, ExportReader, NoExportError } from "./export-reader.js";

/** What an export has left to do. */
export interface ExportResult {
  readonly isWhole: boolean;
  /** The paths that the export had, but did not deliver. Undefined if it may lack other files or links, too. */
  readonly missed?: ReadonlySet<string> | undefined;
}

export const NO_EXPORT: ExportResult = { isWhole: false };

/**
 * Copies the tree from one tar export. The service may reject the whole export, or stop it at the first failure. The
 * caller then falls back to listing the tree, which finds each missing path and the reason.
 */
export async function fromExport(
  { client, output, signal }: CommandContext,
  copy: Copy,
  options: ExportOptions,
): Promise<ExportResult> {
  let download: Download | undefined;
  try {
    download = await client.exportTree(copy.options.from, {
      ...options,
      allowIncomplete: true,
      skipDigests: true,
      signal,
    });
    copy.report.losses.defaults = download.defaultOwnership;
    // "Unsteady" files changed while they were captured, and the user must be warned about each of them. The export
    // reports their number, but names only the first few. If there are more, give up: the caller then lists the
    // tree, and a listing flags every such file.
    if (download.unsteady.count > download.unsteady.paths.length) return NO_EXPORT;
    output.pointNote(download.pointNote);
    const missed = await new Unpacking(copy, download).run();
    const { warnings } = download;
    const hasAllFiles = warnings.every((each) => each.endsWith(SPECIAL_FILE));
    return { isWhole: missed?.size === 0 && warnings.length === 0, missed: hasAllFiles ? missed : undefined };
  } catch (error) {
    if (error instanceof SafefileError || error instanceof NoExportError) return NO_EXPORT;
    throw error;
  } finally {
    download?.cancel();
  }
}

class Unpacking {
  /** The file that is being written. Undefined while the content of the current archive entry is skipped. */
  #open: (Arriving & { readonly file: WithLocalPath<ExportedEntry>; digest?: Hash }) | undefined;
  readonly #hardLinks: WithLocalPath<ExportedEntry>[] = [];
  readonly #unsteady: ReadonlySet<string>;
  readonly #missed = new Set<string>();

  constructor(
    private readonly copy: Copy,
    private readonly download: Download,
  ) {
    this.#unsteady = new Set(download.unsteady.paths);
  }

  /** Returns the paths that must be read again, or undefined if the archive has no end. */
  async run(): Promise<ReadonlySet<string> | undefined> {
    const { copy, download } = this;
    const reader = new ExportReader();
    const garbage = new TransferGarbage();
    const counts = { filesTotal: 0, filesDone: 0, bytesTotal: download.sizeBytes, bytesDone: 0 };
    try {
      for await (const chunk of download) {
        for (const part of reader.take(chunk))
          await (part instanceof Uint8Array ? this.#write(part) : this.#begin(part));
        counts.bytesDone += chunk.length;
        garbage.note(counts.bytesDone);
        // The number of files is known only at the end of the archive.
        if (reader.hasEnded) counts.filesTotal = copy.report.files.size;
        await copy.report.progress.update({ ...counts, filesDone: copy.report.filesDone });
      }
    } finally {
      this.#open?.staged.discard();
      await copy.settle();
    }
    for (const file of this.#hardLinks) if (!(await copy.hardLink(file, file.hardLinkOf!))) this.#missed.add(file.path);
    await copy.report.progress.update({ ...counts, filesDone: copy.report.filesDone });
    return reader.hasEnded ? this.#missed : undefined;
  }

  async #begin(entry: ExportedEntry): Promise<void> {
    const { copy } = this;
    if (entry.path === copy.options.from && entry.type !== "directory") throw new NoExportError();
    if (entry.path === copy.options.from) return;
    const file = await copy.take(this.#unsteady.has(entry.path) ? { ...entry, unsteady: true } : entry);
    if (!file) return;
    if (file.hardLinkOf !== undefined) return void this.#hardLinks.push(file);
    try {
      this.#open = { ...copy.begin(file), file };
    } catch (error) {
      return await copy.fail(file, error);
    }
    if (file.sizeBytes === 0) await this.#write(new Uint8Array());
  }

  /**
   * Writes to the current file, and checks its SHA-256 after the last byte. If the archive has no digest for the file,
   * the arrival of the last byte suffices: the replica holds that byte back until it has verified the whole content
   * itself.
   */
  async #write(data: Uint8Array): Promise<void> {
    const open = this.#open;
    if (!open) return;
    const { file, staged } = open;
    try {
      staged.write(data);
    } catch (error) {
      this.#open = undefined;
      staged.discard();
      return await this.copy.fail(file, error);
    }
    // For a file in one piece, a Hash object costs more than its work. Node has `hash` since 20.12.
    if (data.length < file.sizeBytes || !crypto.hash)
      open.digest = (open.digest ?? crypto.createHash("sha256")).update(data);
    if (staged.sizeBytes < file.sizeBytes) return;
    this.#open = undefined;
    const sha256 = open.digest?.digest("hex") ?? crypto.hash("sha256", data);
    if (file.sha256 === undefined || file.sha256 === sha256) return await this.copy.end(open);
    staged.discard();
    this.copy.report.files.delete(file.path);
    this.#missed.add(file.path);
  }
}
