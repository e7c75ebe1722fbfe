import { randomUUID } from "node:crypto";
import { type Duration, durationMs } from "@bufbuild/protobuf/wkt";
import type { CreateSnapshotRequest } from "#gen/snapshot_service_pb.js";
import { DrainingError } from "../../errors/index.js";
import type { SnapshotSpec } from "../../history/snapshots/snapshots.js";
import { waitFor } from "../../model/async/waiting.js";
import type { Snapshot } from "../../model/snapshot.js";
import { currentTask } from "../../scheduler/task.js";
import type { ApiDependencies } from "../dependencies.js";
import {
  canonicalDirectory,
  checkLabels,
  checkRequestId,
  checkVolume,
  readExcludes,
  readLockId,
  refuse,
} from "../grpc/fields.js";
import { checkSnapshotName } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";
import { linkWarnings } from "./link-warnings.js";
import { suspectsFor, toSnapshot } from "./messages.js";
import { SnapshotRun } from "./snapshot-run.js";

const PROGRESS_MS = 1_000;
const LIFETIME_MS_MIN = 1_000;
const LIFETIME_MS_MAX = 36_525 * 86_400_000;

export const createSnapshot = (dependencies: ApiDependencies): Handler<"createSnapshot"> =>
  async function* (request, context) {
    const { mutations, history } = dependencies;
    checkVolume(request.volume, mutations.volumeName);
    const asked = await readSpec(request, context.caller.identity);
    const spec = { ...asked, exclude: await dependencies.schedules.withStored(asked.path, asked.exclude) };
    const underLock = readLockId(request.lockId, "lock_id");
    const ofExcludes = await dependencies.excludeCheck.warningsOfText(asked.path, asked.exclude);
    mutations.enter();
    const permit = context.rights.permit(context.caller);
    const shown = async (made: Snapshot) => ({
      snapshot: toSnapshot(made, context.rights, await suspectsFor(dependencies, context.rights, [made])),
      warnings: [...(await linkWarnings(dependencies, made, context.rights)), ...ofExcludes],
    });
    const earlier = await history.snapshotting.earlier(spec, permit);
    if (earlier) context.audit?.repeats();
    if (earlier) return yield { ...(await shown(earlier)), replayed: true };
    await dependencies.clientLocks.assertLasts({ underLock, identity: spec.identity }, spec.path);
    const run = new SnapshotRun(dependencies, spec, permit);
    const { progress, leftOut } = run;
    const stop = new AbortController();
    const signal = AbortSignal.any([context.signal, stop.signal]);
    const making = run.run({ signal, traceId: context.traceId });
    try {
      while (!(await waitFor(making, PROGRESS_MS))) {
        // The replica is shutting down. Scanning the tree for the snapshot may take long, so abort instead of delaying
        // the shutdown. The client retries at another replica.
        if (mutations.isDraining) throw new DrainingError();
        yield { progress: { ...progress, awaitedIncarnation: currentTask()?.obstacle?.incarnation ?? "" } };
      }
      const snapshot = await making;
      yield { progress, ...(await shown(snapshot)), leftOut, unsteadyPaths: run.summary?.unsteady.first };
    } finally {
      stop.abort(new DrainingError());
    }
  };

async function readSpec(request: CreateSnapshotRequest, identity: string): Promise<SnapshotSpec> {
  return {
    path: canonicalDirectory(request.path),
    name: checkSnapshotName(request.name, "name"),
    exclude: await readExcludes(request.exclude),
    lifetimeMs: request.lifetime && readLifetime(request.lifetime),
    hasCapture: !request.skipCapture,
    ...(Object.keys(request.labels).length > 0 && { labels: checkLabels(request.labels, "labels") }),
    identity,
    requestId: checkRequestId(request.requestId, "request_id") || randomUUID(),
  };
}

function readLifetime(lifetime: Duration): number {
  const ms = durationMs(lifetime);
  return ms >= LIFETIME_MS_MIN && ms <= LIFETIME_MS_MAX ? ms : refuse("lifetime", "must be from a second to 100 years");
}
