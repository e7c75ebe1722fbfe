import { status as Code } from "@grpc/grpc-js";
import { type FileWrite, type MutationResult, SafefileError } from "@safefile/client";
import type { LocalFile } from "@safefile/client/internal/sync/local-tree";
import type { CommandContext } from "../command-context.js";

/**
 * The status codes that count as a refusal: the service has rejected one file, and would do so again on a retry. Any
 * other error may concern the whole stream.
 */
const REFUSALS: ReadonlySet<Code> = new Set([
  Code.INVALID_ARGUMENT,
  Code.FAILED_PRECONDITION,
  Code.ALREADY_EXISTS,
  Code.PERMISSION_DENIED,
  Code.ABORTED,
]);

export interface Streamed {
  /**
   * Builds the write request for a file. Returns undefined if the file cannot go on the stream, for example because it
   * is too large.
   */
  writeOf(file: LocalFile): (FileWrite & { readonly requestId: string }) | undefined;
  written(file: LocalFile, result: MutationResult): Promise<void>;
  refused(file: LocalFile, error: SafefileError): Promise<void>;
  /** Called if the file may or may not have been written. Retrying with the same request id reveals which. */
  unknown(file: LocalFile, error: SafefileError): void;
}

/**
 * Writes small files on one WriteFiles stream, until something other than a refusal goes wrong. Returns the files that
 * were neither written nor refused.
 */
export async function putStream(
  { client, signal }: CommandContext,
  files: readonly LocalFile[],
  inFlight: number,
  on: Streamed,
): Promise<LocalFile[]> {
  const left = new Set(files);
  const sent = new Map<string, LocalFile>();
  let isTroubled = false;
  function* writes(): Generator<FileWrite> {
    for (const file of files) {
      if (isTroubled) return;
      const write = on.writeOf(file);
      if (write === undefined) continue;
      sent.set(write.requestId, file);
      yield write;
    }
  }
  try {
    for await (const { requestId, result, error } of client.writeMany(writes(), { inFlight, signal })) {
      const file = sent.get(requestId)!;
      sent.delete(requestId);
      if (error === undefined || REFUSALS.has(error.code)) {
        left.delete(file);
        await (error === undefined ? on.written(file, result) : on.refused(file, error));
        continue;
      }
      isTroubled = true;
      if (error.outcome !== "NOT_COMMITTED") on.unknown(file, error);
    }
  } catch (error) {
    // Ignore a failure of the stream. Before `writeMany` throws, it yields the same error for each pending write, so
    // the loop above has already handled those files.
    if (!(error instanceof SafefileError)) throw error;
  }
  return [...left];
}
