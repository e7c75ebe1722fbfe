import { ChecksumMismatchError, LimitExceededError } from "../../errors/index.js";
import { isNoWider } from "../../model/attributes/directory-access.js";
import { hasContent, LINK_MODE, problemOfTarget } from "../../model/link.js";
import { outwardWarning } from "../../model/paths/outward-link.js";
import { ancestorsOf, type FilePath, problemOfPath } from "../../model/paths/path.js";
import { bytesOfSpelling } from "../../model/paths/spelling.js";
import { Warnings } from "../../model/warnings.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import { XATTR_BYTES_MAX } from "../../volume/volume.js";
import { decompressed } from "./compression.js";
import { TAR_ENTRIES_MAX } from "./entry.js";
import { ArchiveInvalidError } from "./errors.js";
import type { ImportSpool, SpooledEntry } from "./spool.js";
import { quoted, type ReadEntry, readTar } from "./tar-reader.js";

/** The longest name of an extended attribute. Linux allows 255 bytes, including the prefix "user.". */
const XATTR_NAME_BYTES_MAX = 250;
/** The total length of an archive's paths. This bounds the size of the job's stored plan. */
const PATH_LENGTHS_MAX = 256 * 1024 * 1024;

export interface ImportRequest {
  readonly path: FilePath | "";
  readonly stripComponents: number;
  readonly allowIncomplete: boolean;
  /** Called with the number of bytes in memory. Throws if they are too many. */
  readonly onSize?: (bytes: number) => void;
}

interface Taken {
  readonly at: number;
  readonly type: SpooledEntry["type"];
}

/** Checks one archive as it arrives, and keeps its entries in a spool. */
export class Reception {
  readonly warnings = new Warnings();
  readonly linkWarnings = new Warnings();
  /** The permissions that all directories grant which `stripComponents` has removed. */
  private strippedMode = 0o777;
  /** The accepted entries by path. If a path occurs several times, as after `tar --append`, the last entry wins. */
  private readonly taken: SpillMap<string, Taken>;
  private unpackedBytes = 0;

  constructor(
    private readonly request: ImportRequest,
    private readonly spool: ImportSpool,
    private readonly bytesMax: number,
    spill: Spill,
  ) {
    this.taken = spill.map();
  }

  /** The mode for a missing target directory, if it stands for directories that were closed to some users. */
  get topMode(): number | undefined {
    const mode = (this.strippedMode & 0o775) | 0o700;
    return isNoWider(0o755, mode) ? undefined : mode;
  }

  async receive(chunks: AsyncIterator<Uint8Array>, signal: AbortSignal): Promise<void> {
    const { taken } = this;
    let entries = 0;
    let pathLengths = 0;
    await using bytes = this.counted(decompressed(chunks), signal);
    for await (const entry of readTar(bytes, (sizeBytes) => this.endsOpen(sizeBytes))) {
      pathLengths += this.request.path.length + entry.path.length + (entry.link?.length ?? 0);
      if (++entries > TAR_ENTRIES_MAX || pathLengths > PATH_LENGTHS_MAX)
        throw new LimitExceededError({
          field: "chunk",
          limit: `${TAR_ENTRIES_MAX} entries, or 256 MiB of paths, in one archive`,
        });
      const problem = await this.take(entry, signal);
      if (problem) this.leaveOut(`${quoted(entry.path)} ${problem}`);
    }
    const positions: number[] = [];
    for await (const [path, { at }] of taken) {
      positions.push(at);
      for (const parent of ancestorsOf(path)) {
        const type = (await taken.get(parent))?.type;
        if (type === "directory") break;
        if (hasContent(type))
          throw new ArchiveInvalidError(
            `has ${quoted(parent)} as a ${type === "file" ? "file" : "link"}, and ${quoted(path)} in it`,
          );
      }
    }
    if (taken.size === 0)
      throw new ArchiveInvalidError("has no file or directory to import", "check the archive, and strip_components");
    await this.spool.finish(positions);
  }

  /** Limits the decompressed size, against decompression bombs. */
  private async *counted(chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      this.count(chunk.length);
      yield chunk;
    }
  }

  private count(sizeBytes: number): void {
    this.unpackedBytes += sizeBytes;
    if (this.unpackedBytes > this.bytesMax)
      throw new LimitExceededError({ field: "chunk", limit: `${this.bytesMax} unpacked bytes in one archive` });
  }

  /** Validates the entry and writes it to the spool. If it cannot be imported, returns the reason. */
  private async take(entry: ReadEntry, signal: AbortSignal): Promise<string | undefined> {
    const { spool, taken } = this;
    const target = this.pathOf(entry.path) as FilePath | undefined;
    if (target === undefined && entry.type === "directory") this.strippedMode &= entry.mode;
    const isTop = target === this.request.path;
    if (target === undefined || (isTop && target === "" && entry.type === "directory")) return undefined;
    if (entry.type === "special file") return `is a ${entry.type}`;
    const linkProblem = entry.link && problemOfTarget(entry.link);
    if (linkProblem) return `is a symbolic link whose target ${linkProblem}`;
    if (isTop && entry.type !== "directory") return "has no name";
    const problem = problemOfPath(target) || problemOfXattrs(entry);
    if (problem) return problem;
    const spooled =
      entry.type === "hard link" ? await this.linked(entry) : await this.stored(entry, entry.type, target, signal);
    if (!spooled) return `is a hard link to ${quoted(entry.linkPath)}, which is not imported`;
    if (entry.hasOtherRights)
      this.warnings.add(`the ACL or the capabilities of ${quoted(entry.path)} are not imported`);
    const { path: tree } = this.request;
    const outward = entry.link && outwardWarning(target.slice(tree === "" ? 0 : tree.length + 1), entry.link);
    if (outward) this.linkWarnings.add(`${quoted(entry.path)} ${outward}`);
    await taken.set(target, { at: await spool.addFrame({ ...spooled, target }), type: spooled.type });
    return undefined;
  }

  /**
   * The target path for an entry's name; undefined if `stripComponents` removes all of it. As in GNU tar, a leading "/"
   * is dropped, and "." counts as a component to strip.
   */
  private pathOf(name: string): string | undefined {
    const { path, stripComponents } = this.request;
    const names = name.split("/").filter((each) => each !== "");
    if (stripComponents > 0 && names.length <= stripComponents) return undefined;
    return [path || ".", ...names.slice(stripComponents)].filter((each) => each !== ".").join("/");
  }

  private async stored(
    entry: ReadEntry,
    type: SpooledEntry["type"],
    target: FilePath,
    signal: AbortSignal,
  ): Promise<SpooledEntry> {
    const { mode, owner, mtimeNs, sha256, link } = entry;
    const isStripped = entry.hasOtherRights || entry.hasOtherAttributes || undefined;
    if (link) {
      const content = await this.spool.addContent([link], signal);
      return { ...content, target, type, mode: LINK_MODE, owner, mtimeNs: String(mtimeNs), xattrs: [], isStripped };
    }
    this.count(entry.holeBytes);
    const content = await this.spool.addContent(entry.content, signal);
    if (sha256 && Buffer.from(sha256).toString("hex") !== content.sha256)
      throw new ChecksumMismatchError({ field: "the digest in the archive", path: target });
    const xattrs = Object.entries(entry.xattrs).map(
      ([name, value]) => [name, Buffer.from(value).toString("base64")] as const,
    );
    return {
      ...content,
      target,
      type,
      mode,
      owner,
      mtimeNs: String(mtimeNs),
      xattrs,
      isStripped,
      ...(entry.isSticky && { sticky: true }),
    };
  }

  /** A hard link shares its file's content in the spool. The job recognizes hard links by that shared offset. */
  private async linked({ linkPath }: ReadEntry): Promise<SpooledEntry | undefined> {
    const first = await this.taken.get(this.pathOf(linkPath) ?? "");
    if (!first || first.type === "directory") return undefined;
    const spooled = await this.spool.entryAt(first.at);
    this.count(spooled.sizeBytes + JSON.stringify(spooled.xattrs).length);
    return spooled;
  }

  private endsOpen(sizeBytes: number): void {
    const problem = `has no end mark, so it may be cut off after ${sizeBytes} bytes`;
    if (!this.request.allowIncomplete)
      throw new ArchiveInvalidError(problem, "if it is whole, import it with allow_incomplete (--allow-incomplete)");
    this.warnings.add(`the archive ${problem}`);
  }

  private leaveOut(problem: string): void {
    const advice = "remove it, or leave out all such entries with allow_incomplete (--allow-incomplete)";
    if (!this.request.allowIncomplete)
      throw new ArchiveInvalidError(`has an entry that cannot be imported: ${problem}`, advice);
    this.warnings.add(`left out: ${problem}`);
  }
}

function problemOfXattrs({ xattrs }: ReadEntry): string | undefined {
  let sizeBytes = 0;
  for (const [name, value] of Object.entries(xattrs)) {
    if (/^$|\0/.test(name) || bytesOfSpelling(name).length > XATTR_NAME_BYTES_MAX)
      return `has an extended attribute with the invalid name ${quoted(name)}`;
    sizeBytes += Buffer.byteLength(name) + value.length;
  }
  return sizeBytes > XATTR_BYTES_MAX ? `has over ${XATTR_BYTES_MAX} bytes of extended attributes` : undefined;
}
