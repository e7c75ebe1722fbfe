import { create } from "@bufbuild/protobuf";
import type { MutationResult } from "#gen/common_pb.js";
import {
  type WriteFileRequest,
  type WriteFilesRequest,
  type WriteFilesResponse,
  WriteFilesResponseSchema,
} from "#gen/file_ops_service_pb.js";
import type { Config } from "../../config/config.js";
import { figures } from "../../monitoring/telemetry/figures.js";
import { isRefusal } from "../../monitoring/telemetry/reason.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { shownError, withoutUnread } from "../grpc/shown.js";
import { toSafeOperationError, toStatus } from "../grpc/status.js";
import { writeFile } from "./write-file.js";

/**
 * The most write results in one response message. This many fit even with the longest paths and the most extended
 * attributes.
 */
const ANSWERS_MAX = 32;

function* writesIn({ write, writes }: WriteFilesRequest): Generator<WriteFileRequest | undefined> {
  if (writes.length === 0) return yield write;
  // Copy each write's data. Decoded bytes are a view into the whole request message, so caching one write's record
  // would otherwise keep that whole message in memory (I14).
  for (const each of write ? [write, ...writes] : writes) yield { ...each, data: Buffer.from(each.data) };
}

const shortened = ({ file, replayed, validatedOnly }: MutationResult) => ({
  ...(file && { file: { revision: file.revision, etag: file.etag } }),
  replayed,
  validatedOnly,
});

/** Many independent writes on one stream, a bounded number at a time, each answered as it commits. */
export class WriteFiles {
  constructor(
    private readonly write: Handler<"writeFile">,
    private readonly limits: Config,
    /**
     * Aborted when the time for draining is over, and the replica cancels the changes that are not yet in the journal.
     */
    private readonly aborting: AbortSignal,
  ) {}

  async *run(requests: AsyncIterable<WriteFilesRequest>, context: CallContext): AsyncGenerator<WriteFilesResponse> {
    /**
     * The writes in flight, by request id. On a server with authentication or policies, each has its own abort
     * controller, so that a single write can be stopped when the caller loses the right to make it.
     */
    const inFlight = new Map<string, AbortController | undefined>();
    const answers: WriteFilesResponse[] = [];
    let wake = Promise.withResolvers<void>();
    let freed = Promise.withResolvers<void>();
    let failure: unknown;
    let isOpen = true;
    let isGrouped = false;
    const { caller, reauthorization, traceId, spanId } = context;
    const signal = AbortSignal.any([context.signal, this.aborting]);
    const stopAll = (): void => {
      for (const stopped of inFlight.values()) stopped?.abort(signal.reason);
    };
    signal.addEventListener("abort", stopAll, { once: true });

    const answer = async (write: WriteFileRequest, requestId: string, isShort: boolean): Promise<void> => {
      const rights = context.rights.forOneOfMany();
      const audit = context.audit?.forOneOfMany(rights);
      const stopped = reauthorization && !signal.aborted ? new AbortController() : undefined;
      inFlight.set(requestId, stopped);
      const call = { caller, rights, reauthorization, audit, traceId, spanId, signal: stopped?.signal ?? signal };
      answers.push(await this.answer(write, requestId, call, isShort, (reason) => stopped?.abort(reason)));
      reauthorization?.release(rights);
      inFlight.delete(requestId);
      wake.resolve();
    };
    const begin = async (write: WriteFileRequest | undefined, isShort: boolean): Promise<void> => {
      const requestId = write?.options?.requestId ?? "";
      if (!write || requestId === "") refuse("write.options.request_id", "must be set: the answer names it");
      if (inFlight.has(requestId)) refuse("write.options.request_id", `${requestId} is in flight already`);
      answer(write, requestId, isShort).catch((error: unknown) => {
        failure = error;
        wake.resolve();
      });
      // Backpressure: unsent answers count too, so that a client that never reads cannot exhaust memory (I14).
      while (inFlight.size + answers.length >= this.limits.writesInFlightMax) {
        freed = Promise.withResolvers();
        await freed.promise;
      }
    };
    const read = async (): Promise<void> => {
      // Iterate by hand. An exception in a `for await` loop would destroy the stream before the error status is sent.
      const messages = requests[Symbol.asyncIterator]();
      for (let next = await messages.next(); !next.done; next = await messages.next()) {
        isGrouped ||= next.value.groupedAnswers;
        for (const write of writesIn(next.value)) await begin(write, next.value.shortAnswers);
      }
    };
    read()
      .catch((error: unknown) => {
        failure = error;
      })
      .finally(() => {
        isOpen = false;
        wake.resolve();
      });

    while (isOpen || inFlight.size > 0 || answers.length > 0) {
      if (answers.length > 0) {
        // The writes of one group commit finish in the same event loop turn. Wait for the end of the turn, so that
        // their answers share a message.
        if (isGrouped && inFlight.size > 0) await new Promise(setImmediate);
        const ready = answers.splice(0, isGrouped ? ANSWERS_MAX : 1);
        yield isGrouped ? create(WriteFilesResponseSchema, { answers: ready }) : (ready[0] as WriteFilesResponse);
        freed.resolve();
      } else {
        wake = Promise.withResolvers();
        await wake.promise;
      }
    }
    signal.removeEventListener("abort", stopAll);
    if (failure) throw failure;
  }

  private async answer(
    write: WriteFileRequest,
    requestId: string,
    call: Omit<CallContext, "facts">,
    isShort: boolean,
    stop: (reason: unknown) => void,
  ): Promise<WriteFilesResponse> {
    const facts = new Map([["trace_id", call.traceId]]);
    try {
      call.audit?.note({ write });
      call.reauthorization?.hold(call.rights, stop);
      call.rights.admit({ write });
      const { result } = withoutUnread(await this.write(write, { ...call, facts }), call.rights);
      call.audit?.succeeded({ result });
      return create(WriteFilesResponseSchema, {
        requestId,
        answer: { case: "result", value: isShort ? shortened(result as MutationResult) : (result as MutationResult) },
      });
    } catch (error) {
      const failure = toSafeOperationError(error);
      call.audit?.failed(failure, facts);
      if (isRefusal(failure)) figures.callers.refuse(call.caller.identity, failure.reason);
      const status = toStatus(shownError(failure, call.rights), facts);
      return create(WriteFilesResponseSchema, { requestId, answer: { case: "error", value: status } });
    }
  }
}

export const writeFiles = (on: ApiDependencies): Handler<"writeFiles"> => {
  const writes = new WriteFiles(writeFile(on), on.limits, on.aborting);
  return (requests, context) => writes.run(requests, context);
};
