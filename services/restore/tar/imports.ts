import { inBatches } from "../../model/async/batches.js";
import type { SentRange } from "../../model/large-change.js";
import { isOperationId, partsOf } from "../../model/operation.js";
import type { Intent, Source } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { asLink } from "../../past/past-content.js";
import { isMember } from "../../storage/journal/members.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import { Spill } from "../../volume/spill/spill.js";
import { succeeded, unless, type Volume } from "../../volume/volume.js";
import type { ArchiveEntry, ArchiveIntent, Archives } from "../archives.js";
import { hasEnded } from "../job.js";
import type { RestoreRequest } from "../request.js";
import type { Restores } from "../restores.js";
import { SpoolDamagedError } from "./errors.js";
import { type ImportRequest, Reception } from "./reception.js";
import { ImportSpool, type SpooledEntry } from "./spool.js";

const DIRECTORY = "imports";
const precondition = { etag: undefined, ifRevision: undefined };

/** Stores each uploaded archive in a spool file on the volume, so that any replica can resume its import job. */
export class Imports implements Archives {
  private readonly volume: Volume;
  private readonly opened = new Map<string, { readers: number; readonly spool: Promise<ImportSpool> }>();

  constructor(
    private readonly parts: { readonly volume: Volume; readonly incarnation: Incarnation },
    private readonly limits: { readonly inlineBytesMax: number; readonly uploadBytesMax: number },
  ) {
    this.volume = parts.volume;
  }

  /** Receives and checks a whole archive. Returns the name of its durable spool. */
  async receive(
    request: ImportRequest,
    chunks: AsyncIterator<Uint8Array>,
    signal: AbortSignal,
  ): Promise<{ name: string; warnings: string[]; linkWarnings: string[]; topMode: number | undefined }> {
    const { volume, incarnation } = this.parts;
    // First register this run of the replica (its incarnation) on the volume. `clean` on other replicas removes the
    // spools of unregistered incarnations.
    await incarnation.enter();
    await succeeded(volume.makeDirectory(volume.control(DIRECTORY)), ["EEXIST"]);
    const name = `${DIRECTORY}/${incarnation.nextOperation()}`;
    try {
      await using spool = new ImportSpool(await volume.create(volume.control(name)));
      await using spill = new Spill(volume, request.onSize);
      const reception = new Reception(request, spool, this.limits.uploadBytesMax, spill);
      await reception.receive(chunks, signal);
      for (const directory of [DIRECTORY, ""]) await volume.syncDirectory(volume.control(directory));
      const { warnings, linkWarnings, topMode } = reception;
      return { name, warnings: warnings.sentences, linkWarnings: linkWarnings.sentences, topMode };
    } catch (error) {
      await this.discard(name);
      throw error;
    }
  }

  /** Deletes a spool. Errors are ignored, since `clean` removes leftover spools later. */
  async discard(name: string): Promise<void> {
    await this.volume.unlink(this.volume.control(name)).catch(() => undefined);
  }

  async remove({ archive }: RestoreRequest): Promise<void> {
    if (archive) await this.discard(archive.name);
  }

  /** Removes the spools of ended incarnations that no job needs. */
  async clean(restores: Pick<Restores, "list">): Promise<void> {
    const { volume } = this;
    const left = new Set<string>();
    for (const id of (await volume.list(volume.control(DIRECTORY))) ?? [])
      if (isOperationId(id) && !(await isMember(volume, partsOf(id).incarnation))) left.add(`${DIRECTORY}/${id}`);
    if (left.size === 0) return;
    // Keep the spools of unfinished jobs. Check the status of every job: the cheaper list of active jobs relies on
    // marker files, and a lost marker would make this delete a spool that is still needed.
    for await (const { job, status } of restores.list("", false, () => true))
      if (!hasEnded(status)) left.delete(job.request.archive?.name ?? "");
    for (const name of left) await this.discard(name);
  }

  async *select(request: RestoreRequest): AsyncGenerator<ArchiveEntry[]> {
    await using reader = await this.open(request);
    const { spool } = reader;
    yield* inBatches(await spool.positions(), async (at): Promise<ArchiveEntry> => {
      const entry = await spool.entryAt(at);
      const { target, type, sizeBytes, mode, mtimeNs, sha256, isStripped } = entry;
      const content = type === "directory" ? { sizeBytes: 0 } : { sizeBytes, sha256: Buffer.from(sha256, "hex") };
      const link = type === "symlink" && asLink(await spool.bytesOf(entry));
      const hardLinkId = type === "file" ? String(entry.contentAt) : undefined;
      return { target, type, mode, mtimeNs: BigInt(mtimeNs), at, hardLinkId, isStripped, ...content, ...link };
    });
  }

  async intent(request: RestoreRequest, path: FilePath, at: number, isJoined = false): Promise<ArchiveIntent> {
    await using reader = await this.open(request);
    const { spool } = reader;
    const entry = await spool.entryAt(at);
    const { owner, ...xattrs } = attributesOf(request, entry);
    const plain = { path, mode: entry.mode, owner, precondition };
    if (entry.type === "directory")
      return { ...plain, kind: "MAKE_DIRECTORY", source: undefined, sticky: entry.sticky, ...xattrs };
    const written = { ...plain, kind: "WRITE" as const, mtimeNs: BigInt(entry.mtimeNs) };
    if (entry.type === "symlink")
      return { ...written, isLink: true, source: { from: "link", target: await spool.bytesOf(entry) } };
    const { contentAt: offset, sizeBytes } = entry;
    const sha256 = Buffer.from(entry.sha256, "hex");
    const source: Source =
      isJoined || sizeBytes > this.limits.inlineBytesMax
        ? this.streamed(request, entry)
        : { from: "bytes", bytes: await spool.bytesOf(entry), sha256 };
    const range = { from: "sent", offset, sizeBytes, sha256 } as const;
    return { ...written, source, hasDigest: true, replacesLink: true, ...xattrs, ...(isJoined && { range }) };
  }

  async *read(request: RestoreRequest, { offset, sizeBytes }: Pick<SentRange, "offset" | "sizeBytes">) {
    await using reader = await this.open(request);
    yield* reader.spool.rangeAt(offset, sizeBytes);
  }

  async attributes(request: RestoreRequest, at: number): Promise<Pick<Intent, "owner" | "xattrs">> {
    await using reader = await this.open(request);
    return attributesOf(request, await reader.spool.entryAt(at));
  }

  private streamed(request: RestoreRequest, entry: SpooledEntry): Source {
    const copied = { content: undefined, attributes: undefined, read: () => this.contentOf(request, entry) };
    return { from: "copy", path: entry.target, revision: 0, check: async () => undefined, open: async () => copied };
  }

  private async *contentOf(request: RestoreRequest, entry: SpooledEntry): AsyncGenerator<Uint8Array> {
    await using reader = await this.open(request);
    yield* reader.spool.contentOf(entry);
  }

  /** Calls that overlap share one open file, so that a batch of entries costs one `open`. */
  private async open({ archive }: RestoreRequest): Promise<AsyncDisposable & { readonly spool: ImportSpool }> {
    if (!archive) throw new SpoolDamagedError();
    const { name } = archive;
    const shared = this.opened.get(name) ?? { readers: 0, spool: this.openSpool(name) };
    this.opened.set(name, shared);
    shared.readers += 1;
    const spool = await shared.spool.catch((error: unknown) => {
      if (this.opened.get(name) === shared) this.opened.delete(name);
      throw error;
    });
    const close = async (): Promise<void> => {
      if (--shared.readers > 0) return;
      this.opened.delete(name);
      await spool[Symbol.asyncDispose]();
    };
    return { spool, [Symbol.asyncDispose]: close };
  }

  private async openSpool(name: string): Promise<ImportSpool> {
    const handle = await unless(["ENOENT"], this.volume.openRead(this.volume.control(name)));
    if (!handle) throw new SpoolDamagedError();
    return new ImportSpool(handle);
  }
}

function attributesOf({ archive }: RestoreRequest, entry: SpooledEntry): Pick<Intent, "owner" | "xattrs"> {
  const set = Object.fromEntries(entry.xattrs.map(([name, value]) => [name, Buffer.from(value, "base64")]));
  const owner = archive?.keepOwners ? entry.owner : undefined;
  return { owner, ...(entry.xattrs.length > 0 && { xattrs: { set, remove: [] } }) };
}
