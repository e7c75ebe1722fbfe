import type { Logger } from "pino";
import type { Policies } from "../access/policy-set.js";
import type { Config } from "../config/config.js";
import { AccessDeniedError } from "../errors/index.js";
import { leaseTrees } from "../locks/leases/tree-lease.js";
import { recording } from "../monitoring/audit/changes.js";
import type { Trail } from "../monitoring/audit/trail.js";
import { Outcomes } from "../read/query/outcomes.js";
import { Timeline } from "../read/query/timeline.js";
import type { Archives } from "../restore/archives.js";
import { JobStore } from "../restore/job-store.js";
import { ManagedPaths } from "../restore/managed-paths.js";
import { Restores } from "../restore/restores.js";
import { assertPublished } from "../write/pipeline/published.js";
import type { Engine } from "./engine.js";

interface RestoreOptions {
  readonly trail: Trail | undefined;
  readonly policies: Policies | undefined;
  readonly aborting: AbortSignal;
  readonly log: Logger;
  readonly archives?: Archives;
}

/** Joins restore jobs to the engine, the policies and the audit trail. */
export function buildRestores(engine: Engine, config: Config, options: RestoreOptions): Restores {
  const { trail, policies, aborting, log, archives } = options;
  const { volume, journals, heads, index, leases, revisions } = engine;
  const ofRestore = () => ({ method: "RecoveryService/StartRestore", paths: [] });
  const submit = trail ? recording(trail, engine.submit, ofRestore) : engine.submit;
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
    claim: ({ request: { priority }, traceId }, tree, signal) =>
      leaseTrees(leases, [tree], { waitMs: config.lockWaitMs, priority, traceId, signal }),
    demand: ({ request: { identity, labels }, groups }, action, path) => {
      if (!policies) return;
      const { isAllowed, rules } = policies.decide({ identity, groups }, action, path, labels);
      if (!isAllowed) throw new AccessDeniedError({ identity, action, path, isTree: false, rules });
    },
    warn: (what, restore, error) => log.warn({ restore, err: error }, what),
  });
}
