import { type At, CHANGE, need, nothing } from "./needs.js";
import type { RpcRow } from "./row.js";

export const SNAPSHOT_RPCS = {
  CreateSnapshot: {
    // Needs the same rights as a capture, since it creates revisions and protects them from retention.
    needs: ({ path }: At) => [need("read", path, "path", "tree"), need("write", path, "path", "tree")],
    uses: CHANGE,
    quotas: ["calls"],
    traffic: "plain",
    audit: "change",
    note: ({ name }: { name: string }) => `snapshot ${name}`,
    isInConsole: false,
    servedWhile: "healthy",
    task: "snapshot",
    deployed: "release",
  },
  GetSnapshot: {
    needs: nothing,
    uses: {},
    quotas: ["calls"],
    traffic: "plain",
    audit: "read",
    note: ({ name }: { name: string }) => `snapshot ${name}`,
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
  },
  ListSnapshots: {
    needs: nothing,
    uses: { path: "filter", page_token: "position" },
    quotas: ["calls"],
    traffic: "plain",
    audit: "read",
    isInConsole: true,
    servedWhile: "healthy",
    task: undefined,
    deployed: "releases",
  },
  DeleteSnapshot: {
    // The request does not name the snapshot's tree, so the handler checks `delete` on that tree.
    needs: nothing,
    uses: { snapshot_id: "filter" },
    quotas: ["calls"],
    traffic: "plain",
    audit: "change",
    note: ({ name }: { name: string }) => `snapshot ${name}`,
    isInConsole: false,
    servedWhile: "healthy",
    task: undefined,
    deployed: "none",
  },
} as const satisfies Record<string, RpcRow>;
