import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Tier } from "../../scripts/test/tiers.js";
import { Cleanup } from "../support/cleanup.js";
import { sampleOf } from "../support/seed.js";
import { describe as describeFault, errorsAt, type Fault, isEverything, isWanted, OPERATION_MS_MAX } from "./fault.js";
import { chosen, OPERATIONS } from "./operations.js";
import { runPoint } from "./point.js";
import { Site, type Victim } from "./site.js";

const COUNTED = { at: Number.POSITIVE_INFINITY, do: "count" } as const;
/** One in this many points is run. A prime number, so that the sample meets every call and every error of the table. */
const SAMPLE = 29;
const FAST_PATHS = 2;
const ROUNDS_MAX = 5;

export function testErrorPoints(tier: Tier): void {
  describe("an error at every call", { concurrency: FAST_PATHS, timeout: 4 * OPERATION_MS_MAX }, () => {
    for (const operation of chosen(tier)) {
      const at = OPERATIONS.indexOf(operation);
      test(`I5/I6/I10/I11: ${operation.name}, with each error at ${isEverything ? "every one" : "a sample"} of its file-system calls`, {
        timeout: OPERATION_MS_MAX,
      }, async (t) => {
        const cleanup = Cleanup.of(t);
        const site = await Site.start(cleanup);
        let victim: Victim | undefined;
        cleanup.defer(() => victim?.end());
        let points = 0;
        const run = async (fault: Fault, calls: Parameters<typeof runPoint>[5]) => {
          victim ??= await site.victim();
          points += 1;
          const result = await runPoint(site, victim, `p${points}`, operation, fault, calls);
          if (!result.lives) {
            await victim.end();
            victim = undefined;
          }
          return result;
        };
        // The first change creates directories, and makes calls for that which no later change makes.
        await run(COUNTED, []);
        for (let round = 1; ; round++) {
          const { calls } = await run(COUNTED, []);
          const faults = isEverything
            ? errorsAt(calls).filter((fault) => isWanted(fault, calls))
            : sampleOf(errorsAt(calls), SAMPLE, at);
          assert(faults.length > 0, "there is no such point");
          if (!isEverything) for (const fault of faults) t.diagnostic(describeFault(fault, calls));
          const reported = { COMMITTED: 0, NOT_COMMITTED: 0, UNKNOWN: 0 };
          let missed = 0;
          let left = 0;
          for (const fault of faults) {
            const result = await run(fault, calls);
            if (!result.hit) missed += 1;
            else {
              reported[result.told] += 1;
              if (!result.lives) left += 1;
            }
          }
          const counts = `${faults.length - missed} errors, callers were told ${JSON.stringify(reported)}`;
          t.diagnostic(`${calls.length} calls, ${counts}, ${left} times the replica left`);
          // Some calls are made by some changes only: for the directory of an object, or for the next zeros of the
          // journal.
          if (missed * 4 <= faults.length) return;
          // Background work that ran beside the counted change has shifted the numbers of its calls, so they are
          // counted again.
          assert(round < ROUNDS_MAX, `${missed} of ${faults.length} errors did not happen, in each of ${round} rounds`);
        }
      });
    }
  });
}
