import type { MessageInitShape } from "@bufbuild/protobuf";
import { VerifyProblem, type VerifyStoreResponseSchema } from "#gen/recovery_service_pb.js";
import { DrainingError, PathNotFoundError } from "../../errors/index.js";
import type { VerifyEvent } from "../../integrity/verify/verifier.js";
import type { ApiDependencies } from "../dependencies.js";
import { releasePathsOf } from "../deployed/history.js";
import { canonicalDirectory, checkPosition, checkVolume, refuse } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

export const verifyStore = (on: ApiDependencies): Handler<"verifyStore"> =>
  async function* (request, { signal }) {
    const { dryRun, resume } = request;
    checkVolume(request.volume, on.volumeName);
    const tree = canonicalDirectory(request.path);
    const bytesPerSecond = checkPosition(request.bytesPerSecond, "bytes_per_second");
    if (resume && (dryRun || tree !== "")) refuse("resume", "cannot go with path or dry_run");
    const startMs = performance.now();
    const runs = [tree, ...(await releasePathsOf(on, tree, signal))].map((each) =>
      on.verifier.verify({ tree: each, dryRun, resume, bytesPerSecond, signal }),
    );
    for await (const event of asOneRun(runs)) {
      // Fail if the path has nothing to verify. Otherwise a mistyped path would be reported as intact.
      if ("summary" in event && tree !== "" && event.summary.revisions + event.summary.findings === 0)
        throw new PathNotFoundError({ path: tree });
      yield toResponse(event, startMs);
    }
    if (signal.aborted) throw new DrainingError();
  };

const COUNTS = ["bytes", "revisions", "findings", "repaired", "damaged"] as const;

/** Runs verifications one after the other, and adds up their counts. Only the last one has a summary. */
async function* asOneRun(runs: readonly AsyncIterable<VerifyEvent>[]): AsyncGenerator<VerifyEvent> {
  const done = { bytes: 0, revisions: 0, findings: 0, repaired: 0, damaged: 0 };
  for (const run of runs) {
    let hasEnded = false;
    for await (const event of run)
      if ("summary" in event) {
        hasEnded = true;
        for (const count of COUNTS) done[count] += event.summary[count];
        if (run === runs.at(-1)) yield { summary: { ...event.summary, ...done } };
      } else if ("progress" in event) {
        const { bytes, bytesTotal, revisions } = event.progress;
        const sums = { bytes: done.bytes + bytes, bytesTotal: bytesTotal && done.bytes + bytesTotal };
        yield { progress: { ...event.progress, ...sums, revisions: done.revisions + revisions } };
      } else yield event;
    if (!hasEnded) return;
  }
}

function toResponse(event: VerifyEvent, startMs: number): MessageInitShape<typeof VerifyStoreResponseSchema> {
  if ("finding" in event) {
    const { problem, revision = 0, offset = 0, isWaiting: _, isSequel: _sequel, ...rest } = event.finding;
    const value = { ...rest, problem: VerifyProblem[problem], revision: BigInt(revision), offset: BigInt(offset) };
    return { event: { case: "finding", value } };
  }
  if ("progress" in event) {
    const { bytes, bytesTotal, revisions } = event.progress;
    const value = { bytesDone: BigInt(bytes), bytesTotal: BigInt(bytesTotal), revisionsDone: BigInt(revisions) };
    return { event: { case: "progress", value } };
  }
  const { bytes, revisions, findings, repaired, damaged, resumed } = event.summary;
  const value = {
    bytes: BigInt(bytes),
    revisions: BigInt(revisions),
    findings: BigInt(findings),
    repaired: BigInt(repaired),
    damaged: BigInt(damaged),
    resumed,
    duration: toDuration(performance.now() - startMs),
  };
  return { event: { case: "summary", value } };
}
