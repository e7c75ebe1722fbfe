import { createHash, hash } from "node:crypto";
import { create, toJson } from "@bufbuild/protobuf";
import { crc32c } from "@node-rs/crc32";
import { type ImportHeader, type ImportTreeRequest, StartRestoreRequestSchema } from "#gen/recovery_service_pb.js";
import { drawFor } from "../../admission/call-memory.js";
import { ChecksumMismatchError } from "../../errors/index.js";
import { volumeUser } from "../../volume/user.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import {
  canonicalDirectory,
  checkLabels,
  checkPriority,
  checkRequestId,
  checkSha256,
  checkVolume,
  readFencingLocks,
  readLockId,
  readUmask,
  refuse,
} from "../grpc/fields.js";
import { nextMessage } from "../grpc/next-message.js";
import type { Handler } from "../grpc/services.js";
import { toRestore } from "./messages.js";
import { readOverwrite } from "./start-restore.js";

export function importTree(dependencies: ApiDependencies): Handler<"importTree"> {
  return async (requests, context) => {
    const stream = new ImportStream(requests[Symbol.asyncIterator](), dependencies.limits.uploadIdleMs);
    return await start(dependencies, await stream.header(), stream, context);
  };
}

async function start(
  { mutations, imports, restores }: ApiDependencies,
  header: ImportHeader,
  stream: ImportStream,
  context: CallContext,
) {
  const { caller, rights, signal, traceId, facts } = context;
  const { stripComponents, allowIncomplete, keepOwners, overwritePolicy } = header;
  checkVolume(header.volume, mutations.volumeName);
  const path = canonicalDirectory(header.path, "header.path");
  const requestId = checkRequestId(header.requestId, "header.request_id");
  const overwrite = readOverwrite(overwritePolicy, "header.overwrite_policy");
  const priority = checkPriority(header.priority, "header.priority");
  const labels = checkLabels(header.labels, "header.labels");
  const lockId = readLockId(header.lockId, "header.lock_id");
  const umask = readUmask(header.umask, "header.umask");
  if (keepOwners && volumeUser().uid !== 0) refuse("header.keep_owners", "needs a service that runs as root");
  if (requestId) facts.set("request_id", requestId);
  const fencingLocks = readFencingLocks(header.fencingLockIds, "header.fencing_lock_ids");
  const releasableLocks = readFencingLocks(header.releasableLockIds, "header.releasable_lock_ids");
  mutations.enter();
  const live = path === "" ? undefined : await mutations.files.peekAnyway(path);
  if (live && live.type !== "directory") refuse("header.path", "must be a directory, or not exist");

  using drawn = drawFor(rights.permit(caller), "imports");
  const wanted = { path, stripComponents, allowIncomplete, onSize: drawn.resize };
  const { name, warnings, linkWarnings, topMode } = await imports.receive(wanted, stream.chunks(), signal);
  drawn.resize(0);
  let isNeeded = false;
  try {
    // A call that reuses a request id counts as a retry only if this digest is the same. So the digest must cover
    // `stripComponents` and `allowIncomplete` as well as the archive. Those two options affect the result, but appear
    // nowhere else in the job's request.
    const sha256 = hash("sha256", JSON.stringify([stream.sha256, stripComponents, allowIncomplete]));
    const shown = { path, tree: true, keepTimes: true, dryRun: header.dryRun, priority, labels };
    const asked = create(StartRestoreRequestSchema, { ...shown, overwritePolicy, volume: mutations.volumeName });
    const unused = { asOfMs: 0, include: [], exclude: [], deleteExtra: false, target: undefined };
    const request = {
      ...shown,
      ...unused,
      overwrite,
      archive: { name, sha256, keepOwners, topMode },
      identity: caller.identity,
      lockId,
      fencingLocks,
      releasableLocks,
      umask,
    };
    rights.confirm();
    mutations.enter();
    signal.throwIfAborted();
    const view = await restores.start(
      {
        request,
        asked: toJson(StartRestoreRequestSchema, asked),
        requestId,
        traceId,
        groups: caller.groups,
      },
      rights.permit(caller),
      () => mutations.assertLocksOfJob({ lockId, fencingLocks, releasableLocks }, context),
    );
    context.audit?.starts(view);
    const { job } = view;
    isNeeded = job.request.archive?.name === name;
    const restore = await toRestore(view, restores, rights);
    return { restoreId: job.id, restore, requestId: job.requestId || job.id, warnings, linkWarnings };
  } finally {
    if (!isNeeded) await imports.discard(name);
  }
}

/** Checks the order and the digests of the messages of one import. */
class ImportStream {
  private verified: string | undefined;

  constructor(
    private readonly messages: AsyncIterator<ImportTreeRequest>,
    private readonly idleMsMax: number,
  ) {}

  /** The digest of all chunks, once the trailer has confirmed it. */
  get sha256(): string {
    return this.verified ?? refuse("trailer", "is missing, so the archive may be cut off");
  }

  async header(): Promise<ImportHeader> {
    const part = await this.next();
    return part?.case === "header" ? part.value : refuse("header", "must be the first message");
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    const path = "the archive";
    const digest = createHash("sha256");
    let sizeBytes = 0n;
    let part = await this.next();
    for (; part?.case === "chunk"; part = await this.next()) {
      const { data, offset, crc32c: sum } = part.value;
      if (offset !== sizeBytes) refuse("chunk.offset", `must be ${sizeBytes}, the bytes before it`);
      if (sum !== undefined && sum !== crc32c(data)) throw new ChecksumMismatchError({ field: "chunk.crc32c", path });
      digest.update(data);
      sizeBytes += BigInt(data.length);
      yield data;
    }
    if (part?.case !== "trailer") refuse("trailer", "must follow the chunks");
    const sha256 = digest.digest();
    if (part.value.sha256.length !== sha256.length) refuse("trailer.sha256", "must be 32 bytes");
    checkSha256(part.value.sha256, sha256, path, "trailer.sha256");
    if (part.value.sizeBytes !== sizeBytes) throw new ChecksumMismatchError({ field: "trailer.size_bytes", path });
    if (await this.next()) refuse("trailer", "must be the last message");
    this.verified = sha256.toString("hex");
  }

  /**
   * Returns the next message, or undefined at the end of the stream. Throws after `idleMsMax`, so that a stalled import
   * ends.
   */
  private async next(): Promise<ImportTreeRequest["part"] | undefined> {
    return (await nextMessage(this.messages, this.idleMsMax))?.part;
  }
}
