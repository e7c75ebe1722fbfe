import assert from "node:assert/strict";
import { test } from "node:test";
import { waitGraph } from "../../../services/locks/deadlocks/graph.js";
import type { LockRow } from "../../../services/locks/leases/server.js";

test("the search ends in a long queue whose sessions each wait many times", () => {
  const targets = [{ path: "a", scope: "path", mode: "exclusive" }];
  const lines = Array.from({ length: 250 }, (_, rank) => {
    const owner = { party: `session-${rank % 7}`, priority: 0, sinceMs: rank };
    return { state: rank === 0 ? "holding" : "waiting", entry: { id: `r.${rank}`, targets, rank, under: "", owner } };
  });
  assert(waitGraph(lines as unknown as LockRow[]).cycles.length > 0);
});
