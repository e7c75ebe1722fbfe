import { createHash } from "node:crypto";
import { ContentRejectedError, PathNotFoundError, RevisionCorruptError } from "../../errors/index.js";
import type { Intent, Operation, Source } from "../../model/operation-request.js";
import type { RequestName } from "../../model/owned-id.js";
import type { FilePath } from "../../model/paths/path.js";
import { unknownKind } from "../../model/unknown-kind.js";
import { ContentCorruptError, readHandle, type Store } from "../../storage/objects/store.js";
import { uploadName } from "../../storage/protocol/names.js";
import { codeOf, type Handle, unless, type Volume } from "../../volume/volume.js";
import type { ContentRules } from "../content-rules/content-rules.js";
import type { Asker } from "../content-rules/parsers.js";
import type { ContentToCheck, PathRules } from "../content-rules/path-rules.js";
import { expectedLink } from "./link-rule.js";
import { LinkedContents, type LinkMaker } from "./linked-contents.js";
import { edited } from "./resolved-source.js";
import type { StagedFile } from "./staged.js";

/**
 * Applies the configured content rules (size, type, syntax, schema) to changes. Every new content is first written to a
 * staged (temporary) file, so `checkStaged` sees them all and is authoritative. The other checks reject early, or serve
 * dry runs. All throw CONTENT_REJECTED.
 */
export class Contents {
  constructor(
    readonly rules: ContentRules,
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly files: { open(path: FilePath): Promise<{ handle: Handle }> },
    private readonly outcomes: { find(request: RequestName, path: FilePath): Promise<unknown> },
  ) {}

  /** The rules for a change that makes a file. */
  rulesOf(intent: Intent): PathRules | undefined {
    return isNew(intent) ? this.rules.at(intent.path) : undefined;
  }

  /** Checks a new symlink, and the files that are reachable through it. */
  async checkLink(intent: Intent, target: Uint8Array, maker: LinkMaker): Promise<void> {
    if (!isNew(intent)) return;
    const checkFile = async (rules: PathRules, path: FilePath): Promise<void> => {
      if (rules.needsBytes) return await checkRead(rules, () => this.readLive(path), false, maker);
      rules.checkSize((await unless(["ENOENT"], this.volume.peek(path)))?.sizeBytes ?? 0);
    };
    await new LinkedContents(this.rules, this.volume, maker, checkFile).check(intent.path, target);
  }

  /**
   * Checks a content that the client has sent in full. This runs before the path is locked, so parsing blocks no
   * writer.
   */
  async checkSent(intent: Intent, operation: Operation): Promise<void> {
    const { path, source } = intent;
    if (source?.from !== "bytes" && source?.from !== "upload") return;
    const sizeBytes = source.from === "bytes" ? source.bytes.length : source.sizeBytes;
    const candidate = { sha256: source.sha256, sizeBytes, isStable: true, read: () => this.read(path, source) };
    try {
      await this.admitted(intent)?.check(candidate, operation);
    } catch (error) {
      if (operation.validateOnly) throw error;
      // The upload's file is gone, because another stream has resumed the upload. A later pipeline stage reports that.
      if (codeOf(error) === "ENOENT") return;
      if (!operation.isRepeatable || !(await this.isExcused(error, operation, path))) throw error;
    }
  }

  /**
   * Whether the rejection `error` must be ignored, because this request has already committed. That happens if a rule
   * was added between the request and its retry. The retry must get the original outcome (I5).
   */
  async isExcused(error: unknown, request: RequestName, path: FilePath): Promise<boolean> {
    return error instanceof ContentRejectedError && (await this.outcomes.find(request, path)) !== undefined;
  }

  /** Checks a staged file whose digest has been verified. */
  async checkStaged({ base, handle, content, readable = content }: StagedFile, asker: LinkMaker): Promise<void> {
    const { sha256, sizeBytes, link } = content;
    if (link) return await this.checkLink(base.intent, link, asker);
    const read = () => (handle ? readHandle(handle, 0, sizeBytes) : this.store.read(readable));
    await this.admitted(base.intent)?.check({ sha256, sizeBytes, isStable: true, read }, asker);
  }

  /**
   * For a dry run: computes the content that the change would produce from the current files, and checks it. Nothing is
   * locked, so the files may change meanwhile.
   */
  async checkExpected(
    intent: Intent,
    asker: LinkMaker = { identity: "", signal: new AbortController().signal },
  ): Promise<void> {
    const { path, source } = intent;
    if (!source || source.from === "bytes" || source.from === "upload") return;
    if (intent.inPlace && source.from === "append" && this.rulesOf(intent)?.needsOldBytes === false) {
      const oldBytes = (await unless(["ENOENT"], this.volume.peek(path)))?.sizeBytes ?? 0;
      return this.admitted(intent)?.checkAdded(source.bytes, oldBytes + source.bytes.length);
    }
    const link = isNew(intent) && this.rules.namesIn(path).length > 0 && (await expectedLink(this.volume, intent));
    if (link) return await this.checkLink(intent, link, asker);
    try {
      await this.checkMade(intent, () => this.read(path, source), source.from === "revision", asker);
    } catch (error) {
      if (!(error instanceof ContentCorruptError && "revision" in source)) throw error;
      throw new RevisionCorruptError({ path: source.path, revision: source.revision, where: error.where }, error);
    }
  }

  /** For the dry run of an import, whose contents no request has sent. */
  async checkUnsent(intent: Intent, asker: Asker): Promise<void> {
    const { path, source } = intent;
    if (source) await this.checkMade(intent, () => this.read(path, source), false, asker);
  }

  /** Checks a content that is not in a staged file. `isStable` says that `read` gives the same bytes each time. */
  async checkMade(intent: Intent, read: ContentToCheck["read"], isStable: boolean, asker: Asker): Promise<void> {
    const rules = this.admitted(intent);
    if (rules) await checkRead(rules, read, isStable, asker);
  }

  /** The rules for a change. Throws if they require a digest that the request lacks. */
  private admitted(intent: Intent): PathRules | undefined {
    const rules = this.rulesOf(intent);
    const bringsBytes = intent.kind === "WRITE" || intent.kind === "APPEND" || intent.kind === "PATCH";
    if (bringsBytes && !intent.hasDigest) rules?.checkWithoutDigest();
    return rules;
  }

  private async *read(path: FilePath, source: Source): AsyncGenerator<Uint8Array> {
    switch (source.from) {
      case "bytes":
        return yield source.bytes;
      case "upload": {
        await using handle = await this.volume.openRead(this.volume.control(uploadName(source.uploadId)));
        return yield* readHandle(handle, 0, source.sizeBytes);
      }
      case "revision":
        return yield* this.store.read(await source.find());
      case "base":
        return yield* this.readLive(path);
      case "append":
        try {
          yield* this.readLive(path);
        } catch (error) {
          if (!(error instanceof PathNotFoundError)) throw error;
        }
        return yield source.bytes;
      case "patch":
        return yield* edited(this.readLive(path), source.edits);
      case "path":
        return yield* this.readLive(source.path);
      case "copy": {
        const { content, read } = await source.open();
        if (!content) return yield* read();
        return yield* source.revision === 0 ? this.readLive(source.path) : this.store.read(content);
      }
      case "link":
        return;
      default:
        return unknownKind(source, "from");
    }
  }

  private async *readLive(path: FilePath): AsyncGenerator<Uint8Array> {
    await using handle = (await this.files.open(path)).handle;
    yield* readHandle(handle, 0, Number.MAX_SAFE_INTEGER);
  }
}

/**
 * Whether the content is new to its path. A path's own revisions are exempt from the rules, so that no rule blocks a
 * restore.
 */
const isNew = ({ path, source }: Intent): boolean =>
  source !== undefined && source.from !== "base" && (source.from !== "revision" || source.path !== path);

async function checkRead(
  rules: PathRules,
  read: ContentToCheck["read"],
  isStable: boolean,
  asker: Asker,
): Promise<void> {
  const digest = createHash("sha256");
  let sizeBytes = 0;
  for await (const chunk of read()) {
    asker.signal.throwIfAborted();
    sizeBytes += chunk.length;
    rules.checkSize(sizeBytes);
    digest.update(chunk);
  }
  await rules.check({ sha256: digest.digest(), sizeBytes, isStable, read }, asker);
}
