/** Cases that also run on a local directory that is served as a network volume. The tests of real ones repeat them. */
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { BUDGET_CASES } from "./budgets.js";
import { runCase } from "./cases.js";
import { LATE_LINK_CASES } from "./late-links.js";

for (const [title, run] of Object.entries({ ...BUDGET_CASES, ...LATE_LINK_CASES }))
  test(title, async (t) => {
    const directory = await tempVolume(Cleanup.of(t));
    await runCase({ mounts: [directory, directory] }, run);
  });

for (const [title, run] of Object.entries(LATE_LINK_CASES))
  test(`${title}, if the other replica runs on the file server`, async (t) => {
    const directory = await tempVolume(Cleanup.of(t));
    await runCase({ mounts: [directory, directory] }, run, "local");
  });
