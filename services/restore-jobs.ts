import type { Logger } from "pino";
import type { Policies } from "./access/policy-set.js";
import { recording } from "./audit/changes.js";
import type { Trail } from "./audit/trail.js";
import type { Config } from "./config/config.js";
import type { Engine } from "./engine.js";
import { leaseTrees } from "./leases/tree-lease.js";
import type { Intent, Lease } from "./model/operation-request.js";
import type { FilePath } from "./model/path.js";
import { Timeline } from "./query/timeline.js";
import type { RestoreJob } from "./restore/job.js";
import { ManagedPaths } from "./restore/managed-paths.js";
import { Restores } from "./restore/restores.js";

interface Around {
  readonly trail: Trail | undefined;
  readonly policies: Policies | undefined;
  readonly aborting: AbortSignal;
  readonly log: Logger;
}

/** Joins restore jobs to the engine, the policies and the audit trail. */
export function buildRestores(engine: Engine, config: Config, { trail, aborting }: Around): Restores {
  const { incarnation, journals, index, leases, files, listing, revisions } = engine;
  const { lockWaitMs } = config;
  const ofRestore = () => ({ method: "RecoveryService/StartRestore", paths: [] });
  const restore = trail ? recording(trail, engine.submit, ofRestore) : engine.submit;
  const change = async (intent: Intent, { request, traceId }: RestoreJob, requestId: string, standing?: Lease) => {
    const { identity, priority, labels } = request;
    const wanted = { intents: [intent], requestId, identity, priority, labels, traceId, standing };
    return (await restore({ ...wanted, validateOnly: false, lockWaitMs, signal: aborting })).receipt;
  };
  const claim = (tree: FilePath | "", { request: { priority }, traceId }: RestoreJob) =>
    leaseTrees(leases, [tree], { waitMs: lockWaitMs, priority, traceId, signal: aborting });
  const managed = new ManagedPaths(index, engine.tails, revisions);
  const timeline = new Timeline(revisions, engine.volume);
  return new Restores(
    incarnation,
    journals,
    managed,
    files,
    listing,
    revisions,
    timeline,
    change,
    claim,
    config,
    engine.contents,
  );
}
