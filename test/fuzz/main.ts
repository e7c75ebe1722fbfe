/** `make fuzz`: TARGETS (all) at once, for MINUTES (10), with the seeds FROM (1) on. INPUTS=1 repeats one seed. */
import { fuzz, TARGETS } from "./fuzz.js";

const { env } = process;
const targets = env.TARGETS?.split(",") ?? Object.keys(TARGETS);
const run = {
  from: Number(env.FROM ?? 1),
  inputs: Number(env.INPUTS ?? 1e9),
  msMax: Number(env.MINUTES ?? 10) * 60_000,
};
await Promise.all(
  targets.map(async (target) => {
    try {
      if (!TARGETS[target]) throw new Error(`There is no target ${target}, only ${Object.keys(TARGETS).join(", ")}.`);
      console.log(`${target}: ${JSON.stringify(await fuzz({ ...run, target }))}`);
    } catch (error) {
      console.error((error as Error).message);
      process.exitCode = 1;
    }
  }),
);
