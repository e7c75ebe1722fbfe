import type { Caller } from "../access/caller.js";
import type { Callers } from "../access/callers.js";
import type { Policies } from "../access/policy-set.js";
import { AccessDeniedError } from "../errors/index.js";
import type { LinkRights } from "../model/operation-request.js";
import type { CallEntry } from "../monitoring/audit/entry.js";
import type { Trail } from "../monitoring/audit/trail.js";
import type { Job, JobRequest } from "./job.js";
import type { StoredError } from "./stored-error.js";

export type JobAction = "read" | "write" | "delete" | "restore" | "administer";

export interface JobAccess {
  readonly trail: Trail | undefined;
  readonly policies: Policies | undefined;
  readonly callers: Callers | undefined;
}

/**
 * How many failures of one job are remembered, to avoid duplicate audit entries. The same failure can arrive three
 * times: when a batch of changes fails, when the change is retried alone, and when the job records the result.
 */
const RECORDED_MAX = 10_000;

/**
 * Checks the current permissions of the caller who started a job. `isTree` extends a check to everything below `path`.
 */
export interface JobRights {
  allows(job: Job, action: JobAction, path: string, isTree?: boolean): boolean;
  /** If the action is not allowed, records the refusal in the audit trail and throws PERMISSION_DENIED. */
  demand(job: Job, action: JobAction, path: string, isTree?: boolean): void;
  /**
   * Records a failure in the audit trail: that of the job's step at `path`, or without `path` that of the whole job.
   */
  failed(job: Job, error: StoredError, path?: string): void;
}

/** Creates the `JobRights` for one kind of job. `callOf` returns the RPC that started a job, for its audit entries. */
export function jobRights<Request extends JobRequest>(
  { trail, policies, callers }: JobAccess,
  callOf: (request: Request) => Pick<CallEntry, "method" | "dryRun">,
): JobRights {
  const recorded = new WeakMap<Job, Set<string>>();
  const failed = (job: Job, { status, reason, facts }: StoredError, step = job.request.path, rule?: string): void => {
    if (!trail) return;
    const path = String(facts.metadata?.path ?? step);
    const known = recorded.get(job) ?? new Set();
    if (known.has(`${reason} ${path}`)) return;
    if (known.size >= RECORDED_MAX) known.clear();
    recorded.set(job, known.add(`${reason} ${path}`));
    const { traceId, request } = job;
    const { outcome = "NOT_COMMITTED" } = facts;
    const call = { ...callOf(request as Request), identity: request.identity, traceId, note: `in job ${job.id}` };
    const paths = [...new Set([path, step])];
    const entry: CallEntry = { kind: "call", ...call, paths, status, reason, outcome, rule };
    if (outcome === "NOT_COMMITTED") trail.failures.add(entry, "");
    else trail.record(entry);
  };
  // Caches one `Caller` object per job. `Policies` keys its cache of decisions by that object's identity, so a new
  // object for each check would defeat that cache.
  const starters = new WeakMap<Job, Caller>();
  const decide = (job: Job, action: JobAction, path: string, isTree: boolean) => {
    const { identity, labels } = job.request;
    const starter = starters.get(job) ?? { identity, groups: job.groups };
    starters.set(job, starter);
    const caller = callers ? callers.remainsOf(starter) : starter;
    if (!caller || !policies) return { isAllowed: caller !== undefined, rules: [] };
    return isTree ? policies.decideTree(caller, action, path, labels) : policies.decide(caller, action, path, labels);
  };
  return {
    allows: (job, action, path, isTree = false) => decide(job, action, path, isTree).isAllowed,
    demand: (job, action, path, isTree = false) => {
      const { isAllowed, rules } = decide(job, action, path, isTree);
      if (isAllowed) return;
      const error = new AccessDeniedError({ identity: job.request.identity, action, path, isTree, rules });
      failed(job, error, path, rules.join(",") || undefined);
      throw error;
    },
    failed,
  };
}

/** Adapts the permissions of a job to the interface with which the write pipeline checks symbolic links. */
export const linkRightsOf = (rights: JobRights, job: Job): LinkRights => ({
  mayAdminister: () => rights.allows(job, "administer", ""),
  mayReadAll: (path) => rights.allows(job, "read", path, true),
  demandTree: (action, path) => rights.demand(job, action, path, true),
});
