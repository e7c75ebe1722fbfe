import { type At, administer, NEEDS_MAX, need, nothing, SUBTREE } from "./needs.js";
import type { RpcRow } from "./row.js";

export const LOCK_RPCS = {
  AcquireLock: {
    needs: ({ targets }: { readonly targets: readonly (At & { readonly scope: number })[] }) =>
      targets
        .slice(0, NEEDS_MAX + 1)
        .map(({ path, scope }, index) =>
          need("lock", path, `targets[${index}].path`, scope === SUBTREE ? "tree" : "path"),
        ),
    uses: { request_id: "own" },
    quotas: ["calls", "lockWaiters"],
    traffic: "plain",
    audit: "change",
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "name",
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
  },
  ReleaseLock: {
    needs: nothing,
    uses: { lock_id: "own" },
    quotas: ["lockCalls"],
    traffic: "upkeep",
    audit: "change",
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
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
