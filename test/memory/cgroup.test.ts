import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { Budget } from "../../services/memory/budget.js";
import { cgroupLimitBytes } from "../../services/memory/cgroup.js";
import { budgetBytesOf, governorOf } from "../../services/memory/governor.js";
import { heapLimitFor } from "../../services/node-arguments.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

test("the limits of all parent cgroups count, and reservations do not", async (t) => {
  const cleanup = Cleanup.of(t);
  const limitOf = async (own: string, files: Record<string, string | number>) => {
    const root = await tempDir(cleanup);
    const all = Object.entries(files).map(([name, text]) => [`sys/fs/cgroup/${name}`, text]);
    for (const [name, text] of [["proc/self/cgroup", own], ...all]) {
      mkdirSync(dirname(`${root}/${name}`), { recursive: true });
      writeFileSync(`${root}/${name}`, `${text}\n`);
    }
    return cgroupLimitBytes(root);
  };
  assert.equal(await limitOf("0::/", { "memory.max": "max" }), Infinity);
  assert.equal(await limitOf("0::/a/b", { "a/memory.max": 640, "a/b/memory.max": 900, "a/b/memory.low": 1 }), 640);
  const version1 = { "memory/memory.limit_in_bytes": 900, "memory/memory.soft_limit_in_bytes": 1 };
  assert.equal(await limitOf("4:memory:/docker/a\n0::/", version1), 900);
  assert.equal(await limitOf("4:memory:/", { ...version1, "memory/memory.stat": "hierarchical_memory_limit 7" }), 7);
});

test("a replica gets a heap that holds its budget, and admits no more work than a smaller heap holds", () => {
  const memoryBytesMax = 16 * 2 ** 30;
  const asked = [...heapLimitFor({ memoryBytesMax }), "-p", "String(v8.getHeapStatistics().heap_size_limit)"];
  assert(Number(execFileSync(process.execPath, asked)) >= budgetBytesOf(memoryBytesMax));
  const budget = new Budget(0);
  governorOf(budget, memoryBytesMax, () => undefined);
  assert(budget.availableBytes < budget.heapBytesMax && Number.isFinite(budget.heapBytesMax));
});
