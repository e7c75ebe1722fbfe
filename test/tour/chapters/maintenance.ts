import assert from "node:assert/strict";
import type { Chapter } from "../step-context.js";
import { file } from "../tree.js";
import { assertHealthy } from "./monitoring.js";

/** Runs after the writers have stopped, because it stops all replicas. */
export const maintenance: Chapter = {
  "the replicas are drained, the volume is recovered and repaired, and they start again": async (context) => {
    const { stage, run, admin, server, client, shell, shows } = context;
    await run("put - last-words", { stdin: "before\n" });
    for (const [host, replica] of stage.replicas.entries()) {
      await (await client("admin", host)).drain(replica.incarnation, "maintenance");
      assert.equal((await replica.exited).code, 0);
    }
    const last = stage.hostCount - 1;
    try {
      await server(["recover", ...stage.rootWords(0)], { host: 0 });
      await shell(`rm '${stage.root(last)}/.safefile/format'`);
      assert.match((await server(["repair", ...stage.rootWords(last)], { host: last })).stdout, /is repaired/);
      const move = ["move-history", stage.root(last), "--history", stage.historyRoot(last)];
      const ways = stage.cell.historyMounts ? [["--back"], []] : [[], ["--back"]];
      for (const way of ways) await server([...move, ...way], { host: last });
    } finally {
      await stage.startReplicas();
    }
    await run("append last-words --if-revision 1", { stdin: "after\n" });
    await shows("last-words", file("before\nafter\n"));
    await run("snapshot create last-words after-the-repair");
    await admin("mirror wait");
    assert.equal((await admin("verify --json")).last.damaged, 0);
  },

  // The first replica after a repair rebuilds the index.
  "the service is healthy after its restart": (context) => assertHealthy(context, ["index"]),
};
