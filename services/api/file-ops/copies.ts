import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { linkContent } from "../../model/link.js";
import { type Copied, isConditional, type Precondition, type Source } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Files } from "../../read/query/files.js";
import type { Revisions } from "../../read/query/revisions.js";
import { readHandle } from "../../storage/objects/store.js";
import type { Handle } from "../../volume/volume.js";
import { checkCondition } from "../../write/pipeline/preconditions.js";
import { refuse } from "../grpc/fields.js";

/** Supplies the content for a copy while the target is locked. The source is not locked; one version of it is read. */
export class CopySources {
  constructor(
    private readonly files: Files,
    readonly revisions: Revisions,
  ) {}

  /** The content of `path`, or of one of its revisions. The precondition always applies to the live file. */
  of(path: FilePath, revision: number, precondition: Precondition): Source & { readonly from: "copy" } {
    const stored = () => this.stored(path, revision, precondition);
    const check = async () => void (await stored());
    const open = async () => (await stored()) ?? this.read(path, precondition);
    return { from: "copy", path, revision, check, open, link: async () => (await stored())?.attributes?.link };
  }

  /**
   * Returns the source's content from the history. Returns undefined if another program has changed the live file: the
   * history then lacks that content, and the file itself must be read.
   */
  private async stored(path: FilePath, revision: number, precondition: Precondition): Promise<Copied | undefined> {
    if (revision > 0 && !isConditional(precondition)) return this.revision(path, revision);
    const live = await this.files.peek(path);
    checkCondition({ path, precondition }, live);
    if (revision > 0) return this.revision(path, revision);
    // The source was not found. If the cause is a symlink in its path, `stat` throws a more specific error.
    if (!live) await this.files.stat(path);
    if (!live) throw new PathNotFoundError({ path });
    // The source is a symlink. Its extended attributes are omitted here, because they are read when the copy is
    // prepared.
    if (live.link && live.owner)
      return {
        content: undefined,
        attributes: linkContent(live.link, live.owner, { systemXattrs: undefined }),
        read: () => empty(),
      };
    if (live.type !== "file") throw new PathNotPlainError({ path, what: live.type });
    return live.revision > 0 ? this.revision(path, live.revision) : undefined;
  }

  private async revision(path: FilePath, revision: number): Promise<Copied> {
    const { content, record } = await this.revisions.find(path, revision);
    if (!content) refuse("revision", `${revision} has no content`, "content");
    return { content, revision, operation: record.operation, attributes: content, read: () => empty() };
  }

  /**
   * Reads a live file that another program changed. Attributes and bytes are read through one descriptor, so they
   * belong together even if the file is replaced meanwhile.
   */
  private async read(path: FilePath, precondition: Precondition): Promise<Copied> {
    const { handle, info } = await this.files.open(path);
    const attributesOf = async () => {
      checkCondition({ path, precondition }, info);
      // `info.metadata` is set only for a file that matches no revision. If it is missing, the file has become a
      // revision since `stored` examined it, so take the attributes from that revision.
      return info.metadata ?? (await this.revision(path, info.revision)).attributes;
    };
    // The open file may grow by an append in place, of which the copy must not get a part (I2).
    return await copiedFrom(handle, attributesOf, info.sizeBytes);
  }
}

/** The content of an open file. The handle is closed at the end of the read, or if `attributesOf` throws. */
export async function copiedFrom(
  handle: Handle,
  attributesOf: () => Promise<Copied["attributes"]>,
  bytesMax = Number.MAX_SAFE_INTEGER,
): Promise<Copied> {
  async function* read() {
    await using open = handle;
    yield* readHandle(open, 0, bytesMax);
  }
  try {
    return { content: undefined, attributes: await attributesOf(), read };
  } catch (error) {
    await handle[Symbol.asyncDispose]();
    throw error;
  }
}

async function* empty(): AsyncGenerator<Uint8Array> {}
