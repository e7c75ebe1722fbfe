import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import type { Permit } from "../admission/shares.js";
import { yieldIfDue } from "../model/async/event-loop.js";
import { baseNameOf, type FilePath } from "../model/paths/path.js";
import { bytesOfSpelling, hasEscapes } from "../model/paths/spelling.js";
import { Diffs, SIDE_BYTES_MAX } from "../read/diff/diffs.js";
import type { PastDependencies } from "./dependencies.js";
import { literalHunk } from "./git-binary.js";
import { type DiffSide, sideOf } from "./side.js";
import type { PastEntry } from "./state.js";
import { type TreeDifference, whyUnread } from "./tree-diff.js";

/**
 * The largest file that a patch includes. `git apply` refuses a patch of a gigabyte, and a binary patch holds both the
 * old and the new content, each a quarter larger through base 85.
 */
export const PATCHED_BYTES_MAX = 256 * 1024 * 1024;
const NO_BLOB = "0".repeat(40);
/**
 * Matches the names that some file system treats as `.git`. `git apply` refuses a whole patch that contains such a
 * name, so these paths are omitted.
 */
const GIT_DIRECTORY = /(^|[/\\])(\.git|git~1)[. ]*($|[/\\:])/i;
const GIT_MODULES = /(^|[/\\])(\.gitmodules|gitmod~[1-4])[. ]*($|[/\\:])/i;

/** One side of a difference, as a git blob. */
interface Blob {
  readonly side: DiffSide;
  readonly mode: "100644" | "100755" | "120000";
  readonly id: string;
  /** Its bytes, unless it is large. */
  readonly bytes: Buffer | undefined;
}

/** Writes differences as a patch for `git apply`. Text in UTF-8 gets hunks of lines; all else gets a binary patch. */
export class Patch {
  private readonly diffs = new Diffs("wait");

  constructor(
    private readonly parts: PastDependencies,
    private readonly tree: FilePath | "",
    private readonly contextLines: number,
    private readonly permit: Permit,
    private readonly signal: AbortSignal,
  ) {}

  /**
   * Returns the patch lines for one path, or the reason why the path is omitted. Iterating the lines throws only if a
   * large file changes meanwhile.
   */
  async of({ path, base, target }: TreeDifference): Promise<AsyncIterable<Uint8Array> | { readonly why: string }> {
    const name =
      path === this.tree ? baseNameOf(path as FilePath) : path.slice(this.tree === "" ? 0 : this.tree.length + 1);
    const entries = [base, target].map((each) => (each?.file.type === "directory" ? undefined : each));
    const files = entries.flatMap((each) => each?.file ?? []);
    if (files.some(({ type }) => GIT_DIRECTORY.test(name) || (type === "symlink" && GIT_MODULES.test(name))))
      return { why: "has a name that git refuses to patch" };
    if (files.some(({ sizeBytes }) => sizeBytes > PATCHED_BYTES_MAX))
      return { why: `has more than ${PATCHED_BYTES_MAX >> 20} MiB, too much for a patch` };
    try {
      return this.linesOf(name, await this.blobOf(entries[0]), await this.blobOf(entries[1]));
    } catch (error) {
      return { why: whyUnread(error) };
    }
  }

  private async blobOf(entry: PastEntry | undefined): Promise<Blob | undefined> {
    if (!entry) return undefined;
    const side = await sideOf(this.parts, entry);
    const digest = createHash("sha1").update(`blob ${side.sizeBytes}\0`);
    const parts: Uint8Array[] | undefined = side.sizeBytes <= SIDE_BYTES_MAX ? [] : undefined;
    for await (const part of side.read()) {
      this.signal.throwIfAborted();
      digest.update(part);
      parts?.push(part);
      await yieldIfDue();
    }
    const mode = side.link ? "120000" : side.mode & 0o100 ? "100755" : "100644";
    return { side, mode, id: digest.digest("hex"), bytes: parts && Buffer.concat(parts) };
  }

  private async *linesOf(name: string, older: Blob | undefined, newer: Blob | undefined): AsyncGenerator<Uint8Array> {
    if (older?.id === newer?.id && older?.mode === newer?.mode) return;
    // A git patch expresses a change between file and link as a deletion and a creation.
    if (older && newer && !older.side.link !== !newer.side.link) {
      yield* this.linesOf(name, older, undefined);
      return yield* this.linesOf(name, undefined, newer);
    }
    const from = quoted(`a/${name}`);
    const to = quoted(`b/${name}`);
    yield Buffer.from(`diff --git ${from} ${to}\n${modeLines(older, newer)}`);
    if (older?.id === newer?.id) return;
    yield Buffer.from(
      `index ${older?.id ?? NO_BLOB}..${newer?.id ?? NO_BLOB}${older?.mode === newer?.mode ? ` ${newer?.mode}` : ""}\n`,
    );
    if (!older?.side.sizeBytes && !newer?.side.sizeBytes) return;
    const hunks = await this.hunksOf(older, newer);
    if (hunks) return yield Buffer.from(`--- ${older ? from : "/dev/null"}\n+++ ${newer ? to : "/dev/null"}\n${hunks}`);
    yield Buffer.from("GIT binary patch\n");
    // The second hunk is for `git apply --reverse`.
    for (const blob of [newer, older])
      yield* literalHunk(blob?.side.sizeBytes ?? 0, blob?.bytes ? [blob.bytes] : (blob?.side.read() ?? []));
  }

  /** Text hunks; undefined if a side is large, binary or not UTF-8, or the hunks would exceed a megabyte. */
  private async hunksOf(older: Blob | undefined, newer: Blob | undefined): Promise<string | undefined> {
    if ([older, newer].some((blob) => blob && !(blob.bytes && isUtf8(blob.bytes) && !blob.bytes.includes(0))))
      return undefined;
    // Copy the buffers, because the transfer to a worker thread detaches them.
    const [base, target] = [older, newer].map((blob) => blob?.bytes && new Uint8Array(blob.bytes));
    const pair = { path: "-", base, target, contextLines: this.contextLines };
    const sizeBytes = (base?.length ?? 0) + (target?.length ?? 0);
    const { diff, truncated } = await this.diffs.compare(sizeBytes, async () => pair, this.permit, this.signal);
    return truncated ? undefined : diff.slice(diff.indexOf("\n@@ ") + 1);
  }
}

function modeLines(older: Blob | undefined, newer: Blob | undefined): string {
  if (!older) return `new file mode ${newer?.mode}\n`;
  if (!newer) return `deleted file mode ${older.mode}\n`;
  return older.mode === newer.mode ? "" : `old mode ${older.mode}\nnew mode ${newer.mode}\n`;
}

/**
 * Quotes `name` as a C string if it contains whitespace, quotes, backslashes or escaped bytes. Unquoted, git could
 * misread it.
 */
function quoted(name: string): string {
  if (!/[\s"\\]/.test(name) && !hasEscapes(name)) return name;
  const escaped = name.replace(/["\\]/g, "\\$&");
  return `"${
    hasEscapes(name)
      ? bytesOfSpelling(escaped)
          .toString("latin1")
          .replace(/[^ -~]/g, octal)
      : escaped
  }"`;
}

const octal = (byte: string): string => `\\${byte.charCodeAt(0).toString(8).padStart(3, "0")}`;
