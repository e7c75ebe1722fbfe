import type { Logger } from "pino";
import type { Caller } from "../access/caller.js";
import type { Callers } from "../access/callers.js";
import type { Policies } from "../access/policy-set.js";
import type { Config } from "../config/config.js";
import { AccessDeniedError } from "../errors/index.js";
import { endedUnder } from "../locks/client-locks/ended.js";
import { leaseTrees } from "../locks/leases/tree-lease.js";
import { recording } from "../monitoring/audit/changes.js";
import type { Trail } from "../monitoring/audit/trail.js";
import { Outcomes } from "../read/query/outcomes.js";
import { Timeline } from "../read/query/timeline.js";
import type { Archives } from "../restore/archives.js";
import type { JobAction } from "../restore/dependencies.js";
import type { Job } from "../restore/job.js";
import { JobStore } from "../restore/job-store.js";
import { ManagedPaths } from "../restore/managed-paths.js";
import { Restores } from "../restore/restores.js";
import { assertPublished } from "../write/pipeline/published.js";
import type { Engine } from "./engine.js";

interface RestoreOptions {
  readonly trail: Trail | undefined;
  readonly policies: Policies | undefined;
  readonly callers: Callers | undefined;
  readonly aborting: AbortSignal;
  readonly log: Logger;
  readonly archives?: Archives;
}

/** Joins restore jobs to the engine, the policies and the audit trail. */
export function buildRestores(engine: Engine, config: Config, options: RestoreOptions): Restores {
  const { trail, policies, callers, aborting, log, archives } = options;
  const { volume, journals, heads, index, leases, revisions, clientLocks } = engine;
  const ofRestore = () => ({ method: "RecoveryService/StartRestore", paths: [] });
  const submit = trail ? recording(trail, engine.submit, ofRestore) : engine.submit;
  // The policies remember what they know of a caller by its object.
  const starters = new WeakMap<Job, Caller>();
  const decide = (job: Job, action: JobAction, path: string, isTree: boolean) => {
    const { identity, labels } = job.request;
    const starter = starters.get(job) ?? { identity, groups: job.groups };
    starters.set(job, starter);
    const caller = callers ? callers.remainsOf(starter) : starter;
    if (!caller || !policies) return { isAllowed: caller !== undefined, rules: [] };
    return isTree ? policies.decideTree(caller, action, path, labels) : policies.decide(caller, action, path, labels);
  };
  return new Restores({
    ...engine,
    jobs: new JobStore(volume),
    managed: new ManagedPaths(index, engine.tails, revisions),
    timeline: new Timeline(revisions, volume),
    outcomes: new Outcomes(index, journals, heads, revisions),
    limits: config,
    aborting,
    archives,
    submit: (wanted, onBegin) => submit(wanted, onBegin).then(assertPublished),
    claim: async ({ request: { priority, identity, lockId }, traceId }, tree, signal) => {
      const lock = lockId && (await clientLocks.using(lockId, tree, identity)).entry;
      const request = { waitMs: config.lockWaitMs, priority, traceId, signal, lock };
      return await leaseTrees(leases, [tree], request).catch((error: unknown) => {
        throw endedUnder(lockId, error, tree);
      });
    },
    checkLock: async ({ lockId, path, identity }) => lockId && (await clientLocks.assertLasts(lockId, path, identity)),
    allows: (job, action, path, isTree = false) => decide(job, action, path, isTree).isAllowed,
    demand: (job, action, path, isTree = false) => {
      const { isAllowed, rules } = decide(job, action, path, isTree);
      if (isAllowed) return;
      const { identity } = job.request;
      const error = new AccessDeniedError({ identity, action, path, isTree, rules });
      const refusal = { status: error.status, reason: error.reason, outcome: "NOT_COMMITTED" as const };
      const call = { ...ofRestore(), identity, paths: [path], traceId: job.traceId, note: `in job ${job.id}` };
      trail?.failures.add({ kind: "call", ...call, ...refusal, rule: rules.join(",") || undefined }, "");
      throw error;
    },
    warn: (what, restore, error) => log.warn({ restore, err: error }, what),
  });
}
