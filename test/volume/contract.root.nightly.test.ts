import { test } from "node:test";
import { Disk, whyNoDisk } from "../faults/disk.js";
import { Cleanup } from "../support/cleanup.js";
import { RULES } from "./contract.js";
import { realEnvironment } from "./real-environment.js";

const why = whyNoDisk("ext4");
test("volume contract, on a new ext4", { skip: why ?? false }, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = Disk.make(cleanup, "ext4");
  for (const [rule, check] of Object.entries(RULES))
    await t.test(rule, async () => check(await realEnvironment(cleanup, disk.live)));
});
