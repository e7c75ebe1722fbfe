import { createHash, randomUUID } from "node:crypto";
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import { type Channel, cancelled, failed, isServiceError } from "./channel.js";
import { chunksOf, type UploadSource } from "./chunks.js";
import { copyMsOf } from "./copy-time.js";
import {
  ImportTreeRequestSchema,
  type ImportTreeResponse,
  RecoveryService,
} from "./gen/safefile/v1/recovery_service_pb.js";
import { IdleTimer } from "./idle-timer.js";
import { checkDryRun, guard } from "./refusal.js";
import { policyOf, type RestoreOptions } from "./restore.js";
import { SafefileError } from "./safefile-error.js";

export interface ImportOptions
  extends CallOptions,
    Pick<RestoreOptions, "overwrite" | "dryRun" | "lockId" | "requestId" | "priority" | "labels"> {
  /** Remove this many leading names from each entry's path. */
  readonly stripComponents?: number;
  /** Give entries the numeric owners that the archive names. Only for administrators. */
  readonly keepOwners?: boolean;
  /** Leave out what cannot be imported, such as sockets and pipes. The answer's `warnings` list it. */
  readonly allowIncomplete?: boolean;
}

export interface ImportSettings {
  readonly channel: Channel;
  readonly volume: string;
  readonly chunkBytes: number;
  /** How long the server may go without accepting data. */
  readonly idleMsMax: number;
  /** How long the answer may take after the last byte, beside the time to flush the archive. */
  readonly answerMsMax: number;
}

type Part = NonNullable<MessageInitShape<typeof ImportTreeRequestSchema>["part"]>;

const encode = (part: Part): Buffer =>
  Buffer.from(toBinary(ImportTreeRequestSchema, create(ImportTreeRequestSchema, { part })));

/**
 * Streams an archive to the server, with backpressure. The server starts the import job only on the last message (the
 * trailer), so an earlier failure changes nothing.
 */
export async function importTree(
  path: string,
  archive: UploadSource,
  options: ImportOptions,
  settings: ImportSettings,
): Promise<ImportTreeResponse> {
  checkDryRun(options, "dryRun");
  const requestId = guard("request_id", options.requestId) ?? randomUUID();
  const { signal, overwrite, stripComponents, keepOwners, allowIncomplete } = options;
  const { channel, volume, chunkBytes, idleMsMax, answerMsMax } = settings;
  const overwritePolicy = policyOf(overwrite);
  const job = {
    overwritePolicy,
    dryRun: options.dryRun,
    requestId,
    lockId: guard("lock_id", options.lockId),
    fencingLockIds: channel.locks.fencingLockIds,
    umask: channel.umask,
    priority: options.priority,
    labels: options.labels,
  };
  const header = { volume, path, stripComponents, keepOwners, allowIncomplete, ...job };

  const { call, response } = channel.clientStream(RecoveryService.method.importTree, encode);
  const cancel = (): void => call.cancel();
  const idle = new IdleTimer(idleMsMax, cancel);
  let isAnswered = false;
  let hasAsked = false;
  let sentBytes = 0;
  let wake = (): void => undefined;
  const answered = (): void => {
    isAnswered = true;
    wake();
  };
  /** Waits for `step`, or until the server answers. An answer before the end of the archive is always a rejection. */
  const unlessAnswered = <T>(step: Promise<T>): Promise<T | undefined> =>
    new Promise((resolve, reject) => {
      wake = () => resolve(undefined);
      if (isAnswered) wake();
      step.then(resolve, reject);
    });
  response.then(answered, answered);
  call.on("error", () => undefined);
  signal?.addEventListener("abort", cancel, { once: true });
  if (signal?.aborted) cancel();
  const parts = partsOf({ case: "header", value: header }, chunksOf(archive, chunkBytes));
  try {
    while (!isAnswered) {
      const part = (await unlessAnswered(parts.next()))?.value;
      if (!part) break;
      hasAsked = part.case === "trailer";
      if (part.case === "chunk") sentBytes += part.value.data?.length ?? 0;
      await idle.during(unlessAnswered(new Promise((resolve) => call.write(part, resolve))));
    }
    call.end();
    return await idle.during(response, answerMsMax + copyMsOf(sentBytes));
  } catch (failure) {
    if (failure instanceof SafefileError || !isServiceError(failure)) throw failure;
    const outcome = hasAsked ? "UNKNOWN" : "NOT_COMMITTED";
    if (signal?.aborted) throw cancelled(signal, requestId, outcome);
    if (!idle.expired) throw channel.locks.noticed(failed(failure, requestId, outcome));
    const facts = { outcome, metadata: { request_id: requestId } } as const;
    throw new SafefileError(Code.DEADLINE_EXCEEDED, "The server took too long for the import.", facts);
  } finally {
    signal?.removeEventListener("abort", cancel);
    cancel();
    // Close the source without awaiting it, so that a source that hangs cannot delay the answer.
    parts.return().catch(() => undefined);
  }
}

async function* partsOf(header: Part, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Part, void> {
  yield header;
  const digest = createHash("sha256");
  let offset = 0n;
  for await (const data of chunks) {
    digest.update(data);
    yield { case: "chunk", value: { data, offset } };
    offset += BigInt(data.length);
  }
  yield { case: "trailer", value: { sha256: digest.digest(), sizeBytes: offset } };
}
