import type { Logger } from "pino";
import type { Config } from "../../config/config.js";
import { jobLease } from "../../jobs/job-lease.js";
import { type JobAccess, jobRights } from "../../jobs/job-rights.js";
import { recording } from "../../monitoring/audit/changes.js";
import type { Archives } from "../../restore/archives.js";
import type { RestoreJob, RestoreView } from "../../restore/job.js";
import type { RestoreRequest } from "../../restore/request.js";
import { RestoreStore } from "../../restore/restore-store.js";
import { Restores } from "../../restore/restores.js";
import type { Drop } from "../../restore/step.js";
import { assertPublished } from "../../write/pipeline/published.js";
import type { Engine } from "./engine.js";

interface RestoreOptions extends JobAccess {
  readonly aborting: AbortSignal;
  readonly log: Logger;
  readonly archives?: Archives;
  readonly onEnded?: (view: RestoreView) => void;
}

const methodOf = (isImport: boolean): string => `RecoveryService/${isImport ? "ImportTree" : "StartRestore"}`;

/** Builds the runner of restore and import jobs, with access checks and audit entries for their changes. */
export function buildRestores(engine: Engine, config: Config, options: RestoreOptions): Restores {
  const { trail, aborting, log, archives } = options;
  const { volume, clientLocks } = engine;
  const submit = trail
    ? recording(trail, engine.submit, ({ isImport = false }) => ({
        method: methodOf(isImport),
        paths: [],
        readTrees: [],
      }))
    : engine.submit;
  const auditDrops = async (
    { id, traceId, request: { identity } }: RestoreJob,
    drops: readonly Drop[],
  ): Promise<void> => {
    const paths = [...new Set(drops.map(({ path }) => path))];
    const note = `dropped to make room, in job ${id}`;
    trail?.record({ kind: "call", method: methodOf(false), identity, traceId, paths, note, outcome: "COMMITTED" });
    // Ignore a failure: the audit trail reports it, and retries the write by itself.
    await trail?.flush(true).catch(() => undefined);
  };
  return new Restores({
    ...engine,
    jobs: new RestoreStore(volume, auditDrops),
    limits: config,
    aborting,
    archives,
    onEnded: (view) => options.onEnded?.(view),
    submit: (wanted, onBegin) => submit(wanted, onBegin).then(assertPublished),
    claim: (job, tree, signal, passing) => jobLease({ ...engine, limits: config }, job, [tree], signal, passing),
    checkLock: ({ lockId, path, identity }) => clientLocks.assertLasts({ underLock: lockId, identity }, path),
    rights: jobRights(options, ({ archive, dryRun }: RestoreRequest) => ({
      method: methodOf(archive !== undefined),
      dryRun: dryRun || undefined,
    })),
    warn: (what, restore, error) => log.warn({ restore, err: error }, what),
  });
}
