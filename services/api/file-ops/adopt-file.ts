import { isUtf8 } from "node:buffer";
import { create } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { MutationResult } from "#gen/common_pb.js";
import { type AdoptFileRequest, MoveFileRequestSchema } from "#gen/file_ops_service_pb.js";
import { AlreadyExistsError, EntryStaysError, PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { metadataOf } from "../../model/attributes/file-metadata.js";
import { sameBytes } from "../../model/content.js";
import { sameTarget } from "../../model/link.js";
import { type Intent, isConditional, type Lease, type Source } from "../../model/operation-request.js";
import { type FilePath, isReserved, problemOfPath } from "../../model/paths/path.js";
import { NAME_BYTES_MAX, spelled } from "../../model/paths/spelling.js";
import type { Revisions } from "../../read/query/revisions.js";
import { digestOf } from "../../storage/objects/store.js";
import { isUnwritten } from "../../volume/unchanged.js";
import type { UnnamedEntry } from "../../volume/unnamed-entry.js";
import { codeOf, type Name, NotPlainError, type Stat, unless } from "../../volume/volume.js";
import { requestSha256 } from "../../write/pipeline/request-digest.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { canonicalDirectory, canonicalPath, checkVolume, fromOptions, type Options, refuse } from "../grpc/fields.js";
import { toResult } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { type Mutations, UNCONDITIONAL } from "../mutations.js";
import { copiedFrom } from "./copies.js";
import { moveFile } from "./move-file.js";

/** A directory entry that has no history because its name is not a valid path, and the valid path to rename it to. */
interface Adoption {
  /** The entry's escaped path, which may exceed the length limit. It is used for errors and for locking. */
  readonly shown: FilePath;
  readonly target: FilePath;
  readonly entry: UnnamedEntry;
  /** The request's arguments as JSON. Their digest is stored with the change, so that a retry can be recognized. */
  readonly asked: unknown;
}

/**
 * Renames an entry whose name needs escaping (such as invalid UTF-8), or whose path is too long. If the escaped path is
 * valid, this is an ordinary move.
 *
 * Otherwise no record can hold the old name. An operation then creates the file or directory at the new path, which
 * must not exist. The old name is removed only after the commit, so the data is always reachable. After a crash in
 * between, both names exist, and the next call for the entry removes the old name.
 */
export class AdoptFile {
  constructor(
    private readonly mutations: Mutations,
    private readonly revisions: Revisions,
    private readonly move: Handler<"moveFile">,
  ) {}

  async run(request: AdoptFileRequest, context: CallContext) {
    checkVolume(request.volume, this.mutations.volumeName);
    const directory = canonicalDirectory(request.directory, "directory");
    const target = targetOf(directory, request);
    const options = fromOptions(request.options, this.mutations.limits);
    if (isConditional(options.precondition))
      refuse("options.precondition", "must be unset: an entry without a path has no etag and no revision");
    const shown = inDirectory(directory, spelled(request.name)) as FilePath;
    if (problemOfPath(shown) === undefined) {
      const move = { volume: request.volume, path: shown, targetPath: target, options: request.options };
      return { result: (await this.move(create(MoveFileRequestSchema, move), context)).result };
    }
    const asked = ["ADOPT", directory, Buffer.from(request.name).toString("hex"), target];
    await using entry = await this.locate(directory, request.name, shown);
    const result = await this.mutations.inTrees([target, shown], options, context, (standing) =>
      this.adopt({ shown, target, entry, asked }, standing, options, context),
    );
    return { result };
  }

  private async locate(directory: FilePath | "", name: Uint8Array, shown: FilePath): Promise<UnnamedEntry> {
    const located = unless(["ENOENT", "ENOTDIR"], this.mutations.uploads.entry(directory, name));
    const entry = await located.catch((error: unknown) => {
      if (error instanceof NotPlainError) throw new PathNotPlainError({ path: directory, what: error.what });
      throw error;
    });
    if (!entry) throw new PathNotFoundError({ path: shown });
    return entry;
  }

  private async adopt(
    adoption: Adoption,
    standing: Lease | undefined,
    options: Options,
    context: CallContext,
  ): Promise<MutationResult> {
    const { shown, target, entry, asked } = adoption;
    const found = await entry.stat();
    if (found?.type === "other") throw new PathNotPlainError({ path: shown, what: found.type });
    const make = async (
      intent: Pick<Intent, "kind" | "source" | "mode" | "mtimeNs" | "owner">,
    ): Promise<MutationResult> => {
      const intents = [{ ...intent, path: target, createOnly: true, precondition: UNCONDITIONAL, isAdopted: true }];
      try {
        return await this.mutations.runAbout(target, { intents, asked, standing }, options, context);
      } catch (error) {
        const begun = found && error instanceof AlreadyExistsError && (await this.begun(adoption, options, context));
        if (!begun) throw error;
        return begun;
      }
    };
    if (!found) {
      // The entry is gone, so this may be a retry of a call that succeeded. Submit a copy from a source that always
      // fails. For a known request id, the write pipeline returns the earlier result without opening the source. Any
      // other request fails with PATH_NOT_FOUND.
      const source = { from: "copy" as const, path: shown, revision: 0, ...nothingAt(shown) };
      return await make({ kind: "COPY", source, mode: undefined }).catch((error: unknown) => {
        throw error instanceof AlreadyExistsError ? new PathNotFoundError({ path: shown }) : error;
      });
    }
    if (found.type === "directory") {
      const result = await make({ kind: "MAKE_DIRECTORY", source: undefined, mode: found.mode });
      if (!result.validatedOnly) await this.moveDirectory(adoption);
      return result;
    }
    if (found.type === "symlink") {
      const attributes = await entry.extended();
      const source = { from: "link" as const, target: await linkOf(entry, shown), origin: shown, attributes };
      const result = await make({ kind: "COPY", source, mode: undefined, mtimeNs: found.mtimeNs, owner: found.owner });
      if (!result.validatedOnly) await this.removeFile(adoption, found, result);
      return result;
    }
    return await entry.held(async (held) => {
      const source = { from: "copy" as const, path: shown, revision: 0, ...this.copyOf(entry, held) };
      const result = await make({ kind: "COPY", source, mode: undefined, mtimeNs: found.mtimeNs });
      if (!result.validatedOnly) await this.removeFile(adoption, found, result);
      return result;
    });
  }

  /**
   * Detects an interrupted adoption: an earlier call created the target, but its replica died before removing the old
   * name. Returns the result of that call, even if it had another request id. Undefined if the target has another
   * origin.
   */
  private async begun(
    { target, asked, entry }: Adoption,
    { requestId, validateOnly }: Options,
    context: CallContext,
  ): Promise<MutationResult | undefined> {
    const head = validateOnly ? undefined : await this.revisions.head(target);
    if (!head || !sameBytes(head.record.requestSha256, requestSha256([], [], asked))) return undefined;
    const { record } = head;
    if (record.identity !== context.caller.identity) return undefined;
    const receipt = { operation: record.operation, requestId: requestId || record.requestId, record, replayed: true };
    const result = toResult(this.mutations.volumeName, context.traceId, { receipt, timings: [] }, target);
    const isSame = head.change.content === undefined || (await this.isCopy(entry, result));
    return isSame ? result : undefined;
  }

  private copyOf({ volume }: UnnamedEntry, held: Name): Pick<Source & { from: "copy" }, "check" | "open"> {
    const open = async () => {
      const handle = await volume.openRead(held);
      return await copiedFrom(handle, async () => metadataOf(await handle.stat(), await volume.extended(held)));
    };
    return { check: async () => undefined, open };
  }

  /** Renames the directory, with all that is in it, over the empty one that the operation created. */
  private async moveDirectory({ shown, target, entry }: Adoption): Promise<void> {
    await using live = await entry.volume.locate(target);
    try {
      // Fails when another program has put something into the new directory.
      await entry.rename(live);
    } catch (error) {
      throw new EntryStaysError({ path: target, entry: shown, problem: codeOf(error) ?? "" }, error);
    }
  }

  /** Removes the old name of a copied file, unless another program has written to the file since. */
  private async removeFile({ shown, target, entry }: Adoption, copied: Stat, result: MutationResult): Promise<void> {
    const now = await entry.stat();
    if (!now) return;
    const isCopied = result.replayed ? await this.isCopy(entry, result) : isUnwritten(copied, now);
    if (!isCopied) throw new EntryStaysError({ path: target, entry: shown, problem: "another program has changed it" });
    try {
      await entry.unlink();
    } catch (error) {
      throw new EntryStaysError({ path: target, entry: shown, problem: codeOf(error) ?? "" }, error);
    }
  }

  /** Whether the entry still is the file that an earlier call copied to the revision of `result`. */
  private async isCopy(entry: UnnamedEntry, { revision }: MutationResult): Promise<boolean> {
    const found = await entry.stat();
    if (found?.type === "symlink") return sameTarget(await entry.readLink(), revision?.linkTarget ?? new Uint8Array());
    if (found?.type !== "file" || !revision?.updateTime) return false;
    const isSame =
      BigInt(found.sizeBytes) === revision.sizeBytes &&
      found.mode === revision.mode &&
      isSameTime(found.mtimeNs, revision.updateTime);
    if (!isSame) return false;
    return await entry.held(async (held) => {
      await using handle = await entry.volume.openRead(held);
      return sameBytes(await digestOf(handle, found.sizeBytes), revision.sha256);
    });
  }
}

async function linkOf(entry: UnnamedEntry, shown: FilePath): Promise<Uint8Array> {
  const target = await entry.readLink();
  if (!target) throw new PathNotFoundError({ path: shown });
  return target;
}

/** Whether the times are the same, within the microsecond that some clients round to. */
function isSameTime(ns: bigint, { seconds, nanos }: Timestamp): boolean {
  const apart = ns - (seconds * 1_000_000_000n + BigInt(nanos));
  return apart > -2_000n && apart < 2_000n;
}

const inDirectory = (directory: string, name: string): string => (directory === "" ? name : `${directory}/${name}`);

/** A copy source that always fails with PATH_NOT_FOUND. */
function nothingAt(path: FilePath) {
  const fail = async (): Promise<never> => {
    throw new PathNotFoundError({ path });
  };
  return { check: fail, open: fail };
}

/** The new path of the entry. Throws INVALID_ARGUMENT when the entry needs no new name, or must keep its own. */
function targetOf(directory: FilePath | "", { name, targetName }: AdoptFileRequest): FilePath {
  const text = Buffer.from(name).toString();
  if (name.length === 0 || name.length > NAME_BYTES_MAX || /[/\0]/.test(text) || [".", ".."].includes(text))
    refuse("name", `must be the name of one entry of the directory, 1 to ${NAME_BYTES_MAX} bytes`);
  if (isReserved(text)) refuse("name", "belongs to the file system or to Safefile, and keeps its name");
  if (spelled(name) === text && !problemOfPath(inDirectory(directory, text)))
    refuse("name", "is a valid name already; use MoveFile");
  if (targetName.includes("/")) refuse("target_name", "must be a name in the same directory, without /");
  if (targetName !== "") return canonicalPath(inDirectory(directory, targetName), "target_name");
  if (!isUtf8(name)) refuse("target_name", "must be given, because the present name is not UTF-8");
  const nfc = inDirectory(directory, text.normalize("NFC"));
  const left = problemOfPath(nfc);
  if (left !== undefined) refuse("target_name", `must be given, because the present name in NFC ${left}`);
  return nfc as FilePath;
}

export const adoptFile = (dependencies: ApiDependencies): Handler<"adoptFile"> => {
  const { mutations, revisions } = dependencies;
  const adoptions = new AdoptFile(mutations, revisions, moveFile(dependencies));
  return (request, context) => adoptions.run(request, context);
};
