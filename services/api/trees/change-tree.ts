import { randomUUID } from "node:crypto";
import { crc32c } from "@node-rs/crc32";
import type { ChangeTreeRequest, TreeHeader, TreeOperation } from "#gen/tree_service_pb.js";
import type { Need } from "../../access/rpc-table.js";
import { ChecksumMismatchError, SafeOperationError } from "../../errors/index.js";
import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { type LargeChange, type Load, type SubtreeIntent, TREE_PATHS_MAX } from "../../model/large-change.js";
import { isConditional } from "../../model/operation-request.js";
import { ownedId } from "../../model/owned-id.js";
import { free } from "../../model/spent-buffers.js";
import { acrossMove } from "../../redis/moves.js";
import { pathLimitError } from "../../trees/loads.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
import type { KeptUpload } from "../../write/uploads/kept-upload.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { checkVolume, fromOptions, type Options, refuse } from "../grpc/fields.js";
import { nextMessage } from "../grpc/next-message.js";
import type { Handler } from "../grpc/services.js";
import { type Reporter, reporting, type TreeEvent } from "./reporting.js";
import { TreeOperations } from "./tree-operations.js";

/**
 * The gRPC statuses of transient errors. After one of these, the uploaded contents stay on the volume, so that a retry
 * need not send them again.
 */
const PASSING = new Set(["UNAVAILABLE", "CANCELLED", "DEADLINE_EXCEEDED", "UNAUTHENTICATED", "ABORTED"]);

const isFinal = (error: unknown): boolean =>
  error instanceof SafeOperationError && (!PASSING.has(error.status) || error.reason === "PRECONDITION_FAILED");

/**
 * One call of ChangeTree. It receives all contents before it submits the change, so a slow client never holds a lease.
 */
class TreeCall {
  /** A replica that drains ends the transfer at once, so that the client can resume it at another. */
  private readonly signal: AbortSignal;

  constructor(
    private readonly dependencies: ApiDependencies,
    private readonly messages: AsyncIterator<ChangeTreeRequest>,
    private readonly context: CallContext,
    private readonly reporter: Reporter,
  ) {
    this.signal = AbortSignal.any([context.signal, dependencies.mutations.uploads.leaving]);
  }

  async run(): Promise<TreeEvent> {
    const { mutations, large } = this.dependencies;
    mutations.enter();
    const first = await this.next();
    if (first?.case !== "header") refuse("header", "must be the first message");
    const options = this.checkHeader(first.value);
    const count = Number(first.value.operationCount);
    // Read the first operations before reserving resources. The header names no path, so the call is not authorized
    // until they arrive.
    const some = await this.nextOperations(0, count);
    const permit = this.context.rights.permit(this.context.caller);
    using load = large.loads.begin(permit);
    const operations = await this.list(some, count, load);
    this.reporter.progress = { stage: "validate", doneCount: 0, pathCount: 0 };
    const asked = ["TREE", operations.digest()];
    const submit = (read?: LargeChange["read"]) =>
      this.submit(operations, { load, ...(read && { read }) }, asked, options);
    const { identity } = this.context.caller;
    const request = { identity, requestId: options.requestId, isRepeatable: options.requestId !== "" };
    const isRepeated = () => acrossMove(options.lockWaitMs, this.signal, () => large.earlier(request));
    if (!options.validateOnly && (await isRepeated())) return await submit();
    const uncheckedWrites = await this.checkAnnounced(operations);
    if (options.validateOnly) return { case: "result", value: { ...(await submit()).value, uncheckedWrites } };
    if (operations.sizeBytes === 0) return await this.receive(undefined, 0).then(() => submit());
    const path = operations.intents[0]?.path ?? "";
    const uploadId = ownedId(identity, `${options.requestId || randomUUID()} ${asked[1]}`);
    const work = async (upload: KeptUpload): Promise<TreeEvent> => {
      // The upload is the concatenation of all files. It needs no digest, since each file is verified against its own
      // digest.
      upload.skipDigest();
      if (!request.isRepeatable) upload.drop();
      await this.receive(upload, operations.sizeBytes).catch((error: unknown) => {
        // If the volume is full, delete the partial upload instead of keeping it for a retry. It occupies the last free
        // space, so the client could not even fall back to writing the files one at a time.
        if (isFull(error)) upload.drop();
        throw error;
      });
      try {
        const result = await submit(({ offset, sizeBytes }) => upload.read(offset, offset + sizeBytes));
        upload.drop();
        return result;
      } catch (error) {
        if (isFinal(error)) upload.drop();
        throw error;
      }
    };
    return await mutations.uploads.resume(
      { volume: mutations.volumeName, path, uploadId },
      permit,
      this.signal,
      work,
      Infinity,
    );
  }

  private checkHeader(header: TreeHeader): Options {
    const { mutations } = this.dependencies;
    checkVolume(header.volume, mutations.volumeName);
    const options = fromOptions(header.options, mutations.limits);
    if (isConditional(options.precondition))
      refuse("options.precondition", "must be unset: each operation has its own");
    if (header.operationCount < 1n) refuse("header.operation_count", "must be at least 1");
    if (header.operationCount > TREE_PATHS_MAX) throw pathLimitError("header.operation_count");
    return options;
  }

  private async nextOperations(received: number, count: number): Promise<TreeOperation[]> {
    const part = await this.next();
    const more = part?.case === "operations" ? part.value.operations : [];
    if (more.length === 0 || received + more.length > count)
      refuse("operations", `must follow the header, as many as its operation_count of ${count}`);
    return more;
  }

  private async list(first: TreeOperation[], count: number, load: Load): Promise<TreeOperations> {
    const operations = new TreeOperations(this.dependencies, load);
    while (operations.count < count) {
      // `splice` empties `first`. `run` still references that array, and would otherwise keep its operations in memory
      // until the call ends.
      const more = first.length > 0 ? first.splice(0) : await this.nextOperations(operations.count, count);
      await forEachInSlices(more, (operation) => operations.add(operation));
    }
    const { intents, wholes } = operations;
    if (intents.length + wholes.length === 0) refuse("operations", "must contain at least one change");
    return operations;
  }

  /**
   * Checks the declared sizes and digests against the content rules, to reject a change before its bytes are sent.
   * Returns the positions of the writes whose rules also need the bytes.
   */
  private async checkAnnounced({ intents }: TreeOperations): Promise<number[]> {
    const { contents } = this.dependencies.mutations;
    const unchecked: number[] = [];
    let position = 0;
    for (const { path, source } of contents ? intents : []) {
      await yieldIfDue();
      if (source?.from !== "sent") continue;
      const rules = contents?.rules.at(path);
      rules?.checkSize(source.sizeBytes);
      rules?.checkDigest(source.sha256);
      if (rules?.needsBytes) unchecked.push(position);
      position += 1;
    }
    return unchecked;
  }

  /**
   * Tells the client from which offset to send the contents, and receives them. Returns when the `commit` message
   * arrives.
   */
  private async receive(upload: KeptUpload | undefined, sizeBytes: number): Promise<void> {
    const { reporter } = this;
    const { writeBytesMax } = this.dependencies.mutations.limits;
    reporter.progress = undefined;
    reporter.send({ case: "ready", value: { offset: BigInt(upload?.sizeBytes ?? 0) } });
    for (;;) {
      const part = await this.next();
      const due = upload?.sizeBytes ?? 0;
      if (part?.case === "commit" && due === sizeBytes) break;
      if (part?.case === "commit") refuse("commit", `came after ${due} bytes, but the writes have ${sizeBytes}`);
      if (part?.case !== "chunk") refuse("commit", "must follow the chunks");
      const { data, offset } = part.value;
      if (data.length > writeBytesMax) refuse("chunk.data", `must be at most ${writeBytesMax} bytes`);
      if (offset !== BigInt(due)) refuse("chunk.offset", `is ${offset}, but the next chunk must begin at ${due}`);
      if (due + data.length > sizeBytes)
        refuse("chunk.data", `goes beyond the ${sizeBytes} bytes that the writes have`);
      if (part.value.crc32c !== undefined && part.value.crc32c !== crc32c(data))
        throw new ChecksumMismatchError({ field: "chunk.crc32c", path: "" });
      await upload?.write(data, due);
      if (upload?.isInFile) free(data);
    }
    reporter.progress = { stage: "validate", doneCount: 0, pathCount: 0 };
  }

  private async submit(
    { intents, wholes, checks }: TreeOperations,
    more: Pick<LargeChange, "load" | "read">,
    asked: unknown,
    options: Options,
  ) {
    const { mutations } = this.dependencies;
    const { context, reporter } = this;
    const large: LargeChange = {
      ...{ intents, wholes, checks, ...more },
      onDirectory: (whole) => context.rights.admitMore(needsOf(whole)),
      onProgress: (progress) => {
        reporter.progress = progress;
      },
    };
    const finished = await mutations.finish({ intents: [], large, asked }, options, context);
    const result = await mutations.resultOf(undefined, finished, context);
    if (result.replayed) context.audit?.repeats(result.operationId);
    return {
      case: "result" as const,
      value: { result, changedCount: BigInt(finished.receipt.record?.large?.changeCount ?? 0) },
    };
  }

  private async next(): Promise<ChangeTreeRequest["part"] | undefined> {
    return (await nextMessage(this.messages, this.dependencies.limits.uploadIdleMs, this.signal))?.part;
  }
}

/** The subtree rights that are required to delete, copy or move a directory. */
function needsOf(whole: SubtreeIntent): Need[] {
  const need = (action: Need["action"], path: string): Need => ({ action, path, field: "path", extent: "tree" });
  if (whole.action === "delete") return [need("delete", whole.path)];
  const copy = [need("read", whole.path), need("write", whole.target)];
  return whole.action === "move" ? [...copy, need("delete", whole.path)] : copy;
}

export const changeTree =
  (dependencies: ApiDependencies): Handler<"changeTree"> =>
  (requests, context) =>
    reporting((reporter) => new TreeCall(dependencies, requests[Symbol.asyncIterator](), context, reporter).run());
