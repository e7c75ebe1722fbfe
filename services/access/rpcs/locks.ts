import { type At, administer, NEEDS_MAX, need, nothing, SUBTREE } from "./needs.js";
import type { Need, RpcRow } from "./row.js";

/** The longest turn that the clients ask for. */
const TURN_MS_MAX = 10_000;
/** The protobuf value LOCK_MODE_SHARED, repeated here for the same reason as SUBTREE. */
const SHARED = 2;

export interface WantedLock {
  readonly targets: readonly (At & { readonly scope: number; readonly mode: number })[];
  readonly ttl?: { readonly seconds: bigint; readonly nanos: number } | undefined;
  readonly firstTtl?: object | undefined;
}

/**
 * Whether a request is for the turn of an update: a short exclusive lock of one path. A first term announces a renewal,
 * which needs `lock`. So a program that wants to hold a lock learns of the missing right before it blocks anybody.
 */
function isTurn({ targets, ttl, firstTtl }: WantedLock): boolean {
  const ttlMs = ttl ? Number(ttl.seconds) * 1_000 + ttl.nanos / 1e6 : 0;
  const isOfOnePath = targets.length === 1 && targets.every(({ scope, mode }) => scope !== SUBTREE && mode !== SHARED);
  return isOfOnePath && !firstTtl && ttlMs > 0 && ttlMs <= TURN_MS_MAX;
}

function acquire(request: WantedLock): Need[] {
  const needs = request.targets
    .slice(0, NEEDS_MAX + 1)
    .map(({ path, scope }, index) => need("lock", path, `targets[${index}].path`, scope === SUBTREE ? "tree" : "path"));
  return isTurn(request) ? needs.map((each) => ({ ...each, alternative: "write" })) : needs;
}

export const LOCK_RPCS = {
  AcquireLock: {
    needs: acquire,
    uses: { request_id: "own" },
    quotas: ["calls", "lockWaiters"],
    traffic: "plain",
    audit: "change",
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "name",
    isDirect: true,
  },
  RenewLock: {
    // For a renewal, the handler checks `lock` on the lock's paths. Releasing one's own lock needs no permission.
    needs: nothing,
    uses: { lock_id: "own" },
    quotas: ["lockCalls"],
    traffic: "upkeep",
    audit: "renewal",
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
    isDirect: true,
  },
  ReleaseLock: {
    needs: nothing,
    uses: { lock_id: "own", acquire_request_id: "own" },
    quotas: ["lockCalls"],
    traffic: "upkeep",
    audit: "change",
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
    isDirect: true,
  },
  ListLocks: {
    needs: nothing,
    uses: { path: "filter", page_token: "position" },
    quotas: ["calls"],
    traffic: "plain",
    audit: "read",
    isInConsole: true,
    servedWhile: "healthy",
    task: undefined,
    deployed: "name",
    isPolled: true,
  },
  GetWaitGraph: {
    needs: nothing,
    uses: {},
    quotas: ["calls"],
    traffic: "plain",
    audit: "read",
    isInConsole: true,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
    isPolled: true,
  },
  BreakLock: {
    needs: administer,
    uses: {},
    quotas: ["calls"],
    traffic: "plain",
    audit: "change",
    isInConsole: true,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
  },
  WatchLocks: {
    needs: nothing,
    uses: { path: "filter", resume_token: "position" },
    quotas: ["calls", "lockWatches"],
    traffic: "watch",
    audit: "read",
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "name",
  },
} as const satisfies Record<string, RpcRow>;
