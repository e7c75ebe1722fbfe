import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { heavyReads } from "../../../admission/heavy-reads.js";
import {
  LimitExceededError,
  PathNotFoundError,
  PathNotPlainError,
  RevisionCorruptError,
} from "../../../errors/index.js";
import { batchesOf, eachOf } from "../../../model/async/each.js";
import { filterInSlices } from "../../../model/async/event-loop.js";
import { retry } from "../../../model/async/waiting.js";
import { sameBytes } from "../../../model/content.js";
import type { FileInfo } from "../../../model/file-info.js";
import { typeOfContent } from "../../../model/link.js";
import { ancestorsOf, type FilePath } from "../../../model/paths/path.js";
import { leavesNothing } from "../../../model/record.js";
import type { PackedHead } from "../../../storage/journal/packed.js";
import { ContentCorruptError } from "../../../storage/objects/store.js";
import { etagOf, type Head, isDamage, outsideEtagOf } from "../../../storage/protocol/heads.js";
import { isDenied } from "../../../volume/denied.js";
import { isStale } from "../../../volume/network/stale-names.js";
import { ignoreNotPlain, NotPlainError, unless } from "../../../volume/volume.js";
import { DIRECTORY_INFO, WHOLE_BYTES_MAX } from "../files.js";
import { isLeftOut } from "../listing.js";
import { ChangedDuringReadError, LiveBytes } from "../live-bytes.js";
import type { StateDependencies } from "./dependencies.js";
import type { ReadScope } from "./scope.js";
import { SharedContents } from "./shared-contents.js";

/** The limits of one state. The .proto files document them. */
export const ENTRIES_MAX = 10_000;
const BYTES_MAX = 64 * 1024 * 1024;
/** The estimated memory of an entry and of its encoded form, without its path and content. */
const ENTRY_BYTES = 1_000;
const BATCH_FILES = 128;
const PARALLEL = 16;
const OPENS_MAX = 5;
/** A smaller content costs less to read again than to keep track of. */
const SHARED_BYTES_MIN = 64 * 1024;

const contents = new SharedContents();

export interface Entry {
  /** Undefined if the path is missing. */
  readonly info: FileInfo | undefined;
  readonly bytes?: Uint8Array | undefined;
}

/** An entry under the caller's name, which differs from that of `info` in a deployed tree. */
export type ShownEntry = Entry & { readonly path: FilePath };

/** What a read gets from its callers. */
export interface StateWork {
  /** Aborted when all callers have gone. */
  readonly signal: AbortSignal;
  /** Sets how much memory the read holds. Throws LIMIT_EXCEEDED. */
  reserve(sizeBytes: number): Promise<void>;
}

export const tooManyEntries = (field: string): Error =>
  new LimitExceededError({
    field,
    limit: `${ENTRIES_MAX} entries`,
    advice: "read fewer paths at once, or take a snapshot and read that",
  });

/** The entries of a state while it is put together: first from the live files, then from the concurrent changes. */
export class Entries {
  readonly found = new Map<FilePath, Entry>();
  private readonly targets: ReadonlySet<string>;

  constructor(
    private readonly on: StateDependencies,
    private readonly scope: ReadScope,
    private readonly call: StateWork,
  ) {
    this.targets = new Set(scope.targets);
  }

  /** Reads the fixed paths of the scope, and `changed` or else the whole tree. */
  async readLive(changed: Iterable<FilePath> | undefined): Promise<void> {
    const { tree, fixed } = this.scope;
    const listed: FilePath[] = [];
    if (!changed && tree !== undefined) await this.list(tree, listed);
    const paths = [...new Set([...fixed, ...(changed ?? listed)])];
    await this.call.reserve(paths.reduce((sum, path) => sum + memoryOf(path), 0));
    const infos = await this.on.files.peekAll(paths, this.call.signal);
    await eachOf(paths, PARALLEL, async (path, at) => this.found.set(path, { info: await this.pastCache(infos[at]) }));
    await this.refuseMounts();
    await this.readContents((path, info) => this.liveContent(path, info));
  }

  /** Replaces the entries that are older than these heads. Returns their paths, and those of their directories. */
  async redo(heads: readonly { path: FilePath; head: PackedHead; isNew: boolean }[]): Promise<Set<FilePath>> {
    const { found, scope, on } = this;
    const redone = new Set<FilePath>();
    await eachOf(heads, PARALLEL, async ({ path, head, isNew }) => {
      const live = found.get(path)?.info;
      if (isNew) redone.add(path);
      if (live?.operation ? live.operation === head.operation : !isNew) return;
      const info = infoOf((await on.heads.headAt(path, head.operation, head.revision)) as Head);
      found.set(path, { info });
    });
    // A change makes its missing parents without a record.
    for (const path of [...redone])
      for (const above of found.get(path)?.info ? ancestorsOf(path) : []) {
        if (!scope.has(above) || found.get(above)?.info?.type === "directory") continue;
        const info = await on.files.peek(above);
        found.set(above, { info: info?.type === "directory" ? info : { ...DIRECTORY_INFO, path: above } });
        if (above !== scope.tree) redone.add(above);
      }
    await this.readContents(async (path, info) => ({ info, bytes: await this.stored(path, info) }));
    return redone;
  }

  private async list(directory: FilePath | "", listed: FilePath[]): Promise<void> {
    const { scope } = this;
    this.call.signal.throwIfAborted();
    const below: FilePath[] = [];
    try {
      for await (const run of this.on.listing.runsBelow(directory, false, new Uint8Array()))
        for (const entry of run) {
          if (isLeftOut(entry)) continue;
          if (scope.shows(entry.path) && listed.push(entry.path) > ENTRIES_MAX) throw tooManyEntries("tree");
          if (entry.type === "directory" && scope.request.rights.mayReadIn(entry.path)) below.push(entry.path);
        }
    } catch (error) {
      // Only root may list the file system's own directory.
      if (!(directory === "lost+found" && isDenied(error))) ignoreGone(error);
    }
    for (const each of below) await this.list(each, listed);
  }

  /** A path in another file system must not pass for missing, nor such a tree for empty (I12). */
  private async refuseMounts(): Promise<void> {
    const { targets, tree, request } = this.scope;
    await eachOf(targets, PARALLEL, async (target, at) => {
      if (target === "" || (tree === undefined && this.found.get(target)?.info)) return;
      try {
        const inside = tree === undefined ? target : (`${target}/entry` as FilePath);
        await using _live = await unless(["ENOENT", "ENOTDIR"], this.on.volume.locate(inside));
      } catch (error) {
        if (!(error instanceof NotPlainError)) throw error;
        if (error.what === "mount") throw new PathNotPlainError({ path: request.paths[at] ?? "", what: "mount" });
      }
    });
  }

  /** The cache of a network volume may still show a replaced file, which then looks like another program's. */
  private async pastCache(info: FileInfo | undefined): Promise<FileInfo | undefined> {
    const { volume, revisions, heads, files } = this.on;
    if (!info?.externallyChanged || volume.kind !== "network") return info;
    const path = info.path as FilePath;
    const head = await revisions.head(path);
    const stat = await unless(["ENOENT", "ENOTDIR", "ESTALE"], volume.peek(path)).catch(ignoreNotPlain);
    if (head && stat && !head.change.isLost && (await heads.isFromBefore(head, stat))) return infoOf(head);
    return stat && outsideEtagOf(stat) === info.etag ? info : await files.peek(path);
  }

  private hasContent(path: FilePath, info: FileInfo | undefined): info is FileInfo {
    const { scope } = this;
    return info?.type === "file" && scope.request.withContents && (this.targets.has(path) || scope.shows(path));
  }

  /** Checks the limit of the contents, and reserves the memory for all entries. */
  private async reserve(): Promise<void> {
    let [contentBytes, otherBytes] = [0, 0];
    for (const [path, { info }] of this.found) {
      if (this.hasContent(path, info)) contentBytes += info.sizeBytes;
      otherBytes += memoryOf(path);
    }
    checkSize(contentBytes, this.scope);
    await this.call.reserve(contentBytes + otherBytes);
  }

  private async readContents(read: (path: FilePath, info: FileInfo) => Promise<Entry>): Promise<void> {
    await this.reserve();
    const due = await filterInSlices(this.found, ([path, { info, bytes }]) => !bytes && this.hasContent(path, info));
    for await (const batch of batchesOf(due, BATCH_FILES))
      await heavyReads.run(due.length, () =>
        eachOf(batch, PARALLEL, async ([path, { info }]) => {
          this.call.signal.throwIfAborted();
          this.found.set(path, await read(path, info as FileInfo));
        }),
      );
  }

  /** Reads the file that `info` describes, or one that has replaced it. */
  private async liveContent(path: FilePath, info: FileInfo): Promise<Entry> {
    const { volume } = this.on;
    const isSmall = volume.kind === "local" && info.sizeBytes <= WHOLE_BYTES_MAX;
    const small = isSmall ? await volume.statAndRead(path, WHOLE_BYTES_MAX) : undefined;
    if (small?.bytes.length === info.sizeBytes) {
      const isSame = info.sha256 ? hasDigest(small.bytes, info.sha256) : outsideEtagOf(small.stat) === info.etag;
      // The copy frees the larger buffer of the read.
      if (isSame) return { info, bytes: new Uint8Array(small.bytes) };
    }
    // The store has the bytes of a revision, however soon its file is replaced. Damage there spares the live file (I18).
    try {
      if (info.operation) return { info, bytes: await this.stored(path, info) };
    } catch (error) {
      if (!isDamage(error) && !(error instanceof RevisionCorruptError)) throw error;
    }
    const changed = (error: unknown) => isStale(error) || error instanceof ChangedDuringReadError;
    const opened = await retry({ attemptsMax: OPENS_MAX }, changed, () => this.opened(path, info)).catch(ignoreGone);
    return opened ?? { info: undefined };
  }

  private async opened(path: FilePath, expected: FileInfo): Promise<Entry> {
    const file = await this.on.files.open(path);
    await using _open = file.handle;
    const { info } = file;
    this.found.set(path, { info });
    if (info.sizeBytes > expected.sizeBytes) await this.reserve();
    const bytes = await joined(new LiveBytes(this.on, file, 0, info.sizeBytes), info.sizeBytes);
    // Another program may have truncated the file meanwhile.
    return { info: { ...info, sizeBytes: bytes.length }, bytes };
  }

  private async stored(path: FilePath, { operation, revision, sizeBytes }: FileInfo): Promise<Uint8Array> {
    const content = operation && (await this.on.heads.headAt(path, operation, revision))?.change.content;
    assert(content, "a file that is a revision has a content");
    try {
      const read = () => joined(this.on.store.read(content, 0, sizeBytes), sizeBytes);
      return await (sizeBytes < SHARED_BYTES_MIN ? read() : contents.load(`${operation} ${revision} ${path}`, read));
    } catch (error) {
      if (!(error instanceof ContentCorruptError)) throw error;
      throw new RevisionCorruptError({ path, revision, where: error.where }, error);
    }
  }
}

export function checkSize(contentBytes: number, { request }: ReadScope): void {
  if (contentBytes <= BYTES_MAX) return;
  throw new LimitExceededError({
    field: request.isTree ? "tree" : "paths",
    limit: `${BYTES_MAX >> 20} MiB of contents`,
    advice: "read them without contents, and then each file by its revision",
  });
}

export const memoryOf = (path: FilePath): number => ENTRY_BYTES + 2 * path.length;

const hasDigest = (bytes: Uint8Array, sha256: Uint8Array): boolean =>
  sameBytes(createHash("sha256").update(bytes).digest(), sha256);

async function joined(chunks: AsyncIterable<Uint8Array>, sizeBytes: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(sizeBytes);
  let at = 0;
  for await (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes.subarray(0, at);
}

export function ignoreGone(error: unknown): undefined {
  if (!(error instanceof PathNotFoundError || error instanceof PathNotPlainError)) throw error;
}

/** What a change has left at its path. */
function infoOf({ record: { operation, timeMs }, change }: Head): FileInfo | undefined {
  const { path, content, revision, mtimeNs, directoryMode, directoryRights } = change;
  if (leavesNothing(change)) return undefined;
  if (!content)
    return {
      ...DIRECTORY_INFO,
      path,
      mode: directoryMode,
      owner: directoryRights?.owner,
      ...(directoryRights?.sticky && { isSticky: true }),
      mtimeNs: BigInt(timeMs) * 1_000_000n,
    };
  const { sizeBytes, mode, owner, sha256, link, isUnsteady } = content;
  const made = { etag: etagOf(operation), revision, operation, externallyChanged: false };
  return { path, type: typeOfContent(content), sizeBytes, mode, mtimeNs, owner, sha256, link, isUnsteady, ...made };
}
