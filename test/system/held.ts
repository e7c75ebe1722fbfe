import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { until } from "../../services/model/async/waiting.js";
import type { Cleanup } from "../support/cleanup.js";
import { Guarded } from "./guarded.js";

/**
 * The promise is 50 ms. The rest is for the garbage collector and for slow machines; the faults took 300 ms to minutes.
 */
const HELD_MS_MAX = 150;
export const RULES = `permit (principal == Safefile::Identity::"token:a", action, resource);`;

/** A replica with policies, limits and an audit trail, which all read each request. */
export async function startHeld(cleanup: Cleanup) {
  const site = await Guarded.prepare(cleanup, RULES, { a: [] });
  const replica = await site.start({ callerBytesPerSecondMax: 1024 ** 3 }, "test/system/held-main.js");
  const ranges = () => replica.logs().split("held so far\n");
  /** The longest hold since the last call. */
  const heldMs = async (): Promise<number> => {
    const { length } = ranges();
    replica.signal("SIGUSR2");
    await until({ msMax: 60_000, pauseMs: 5 }, () => ranges().length > length);
    return Math.max(
      0,
      ...Array.from(
        ranges()
          .at(-2)
          ?.matchAll(/held (\d+) ms/g) ?? [],
        ([, ms]) => Number(ms),
      ),
    );
  };
  /** A test that fails if the event loop is held during `work`. */
  const sharing = (work: () => Promise<unknown>) => async (t: TestContext) => {
    await heldMs();
    await work();
    const ms = await heldMs();
    t.diagnostic(`held for ${ms} ms`);
    assert.ok(ms < HELD_MS_MAX, `the event loop was held for ${ms} ms`);
  };
  return { site, replica, caller: site.as(replica, "a"), sharing };
}

export const many = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
