import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Tier } from "../../scripts/test/tiers.js";
import { Cleanup } from "../support/cleanup.js";
import { sampleOf } from "../support/seed.js";
import { describe as describeFault, isWanted, killsAt, OPERATION_MS_MAX } from "./fault.js";
import { chosen, OPERATIONS } from "./operations.js";
import { runPoint } from "./point.js";
import { Site, type Victim } from "./site.js";

const COUNTED = { at: Number.POSITIVE_INFINITY, do: "count" } as const;
/** A point spends most of its time on the start of a replica, and CI machines have two processors. */
const FAST_PATHS = 2;
const MISSED_MAX = 5;
/** Unless points are asked for, one in this many is run, with a different offset for each operation. */
const SAMPLE = 26;
const ON_FAST_PATH = ["overwrite", "create", "create only", "delete", "rollback", "append"];
const isSample = process.env.SAFEFILE_TEST_POINTS === undefined;

export function testKillPoints(tier: Tier): void {
  describe("killed at every call", { concurrency: FAST_PATHS, timeout: 4 * OPERATION_MS_MAX }, () => {
    for (const operation of chosen(tier)) {
      const at = OPERATIONS.indexOf(operation);
      test(`I1/I2/I4/I5/I7: ${operation.name}, killed before and after ${isSample ? "a sample of its calls" : "every call"} to the file system`, {
        timeout: OPERATION_MS_MAX,
      }, async (t) => {
        const cleanup = Cleanup.of(t);
        const site = await Site.start(cleanup);
        const start = (): Promise<Victim> => {
          const victim = site.victim();
          victim.catch(() => undefined); // the error reaches the code that awaits the victim
          cleanup.defer(() => victim.then((each) => each.end()).catch(() => undefined));
          return victim;
        };
        let next = start();
        const undisturbed = await next;
        const { calls } = await runPoint(site, undisturbed, "p0", operation, COUNTED, []);
        assert(calls.length > 10, `only ${calls.length} calls were seen`);
        const { onFastPath } = await undisturbed.disarm();
        const wanted = killsAt(calls).filter((fault) => isWanted(fault, calls));
        const faults = isSample ? sampleOf(wanted, SAMPLE, at) : wanted;
        assert(faults.length > 0, "there is no such point");
        if (isSample) for (const fault of faults) t.diagnostic(describeFault(fault, calls));
        next = start();
        await undisturbed.end();
        let missed = 0;
        const reported = { COMMITTED: 0, NOT_COMMITTED: 0, UNKNOWN: 0 };
        for (const [index, fault] of faults.entries()) {
          const victim = await next;
          // The next victim starts while this one is examined, and may clean up after it.
          if (index + 1 < faults.length) next = start();
          const result = await runPoint(site, victim, `p${index + 1}`, operation, fault, calls);
          if (result.hit) reported[result.told] += 1;
          else missed += 1;
          await victim.end();
        }
        // The first run creates directories for batons, so later runs make a few calls less and may end before the
        // kill.
        assert(missed <= MISSED_MAX, `${missed} of ${faults.length} kills did not happen`);
        assert(onFastPath > 0 || !ON_FAST_PATH.includes(operation.name), "the change did not go through the lane");
        t.diagnostic(
          `${calls.length} calls, ${faults.length - missed} kills, callers were told ${JSON.stringify(reported)}`,
        );
      });
    }
  });
}
