import assert from "node:assert/strict";
import { test } from "node:test";
import { SafefileError } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { RUN_SEED } from "../support/seed.js";
import type { Call, Fault } from "./fault.js";
import { chosen, type Operation } from "./operations.js";
import { runPoint } from "./point.js";
import { Site, type Victim } from "./site.js";

/** What file calls answer while a file server is away, as Node says it: ESTALE, ESHUTDOWN and EHOSTDOWN by number. */
const CODES = [
  ...["Unknown system error -116", "Unknown system error -108", "Unknown system error -112"],
  ...["ETIMEDOUT", "ENOTCONN", "ECONNRESET", "EHOSTUNREACH"],
];
/** One of each shape: decided by a rename, by a link, and by the rename of a directory. */
const CHANGES = ["overwrite", "create only", "upload", "delete", "a transaction"];
/** How many calls one outage begins after another. */
const STEP = 7;

/** A write to the journal. If it fails, the replica leaves, because the record may be there (I10). */
const isRecord = ({ name, at }: Call): boolean => name === "writev" && at.includes("/journal/");

test("I5/I6: a change that meets an outage before it is journaled is not committed, and its caller gets VOLUME_UNAVAILABLE", {
  timeout: 300_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Site.start(cleanup);
  let victim: Victim | undefined;
  cleanup.defer(() => victim?.end());
  let points = 0;
  const reasons: (string | undefined)[] = [];
  const run = async (operation: Operation, fault: Fault, calls: readonly Call[]) => {
    victim ??= await site.victim({ volumeKind: "network", baseSettleMs: 0 });
    points += 1;
    const act: Operation["act"] = async (...given) => {
      try {
        return await operation.act(...given);
      } catch (error) {
        if (error instanceof SafefileError) reasons.push(error.reason);
        throw error;
      }
    };
    const result = await runPoint(site, victim, `o${points}`, { ...operation, act }, fault, calls);
    if (!result.lives) {
      await victim.end();
      victim = undefined;
    }
    return result;
  };
  let outages = 0;
  for (const operation of chosen().filter(({ name }) => CHANGES.includes(name))) {
    const counted = { at: Number.POSITIVE_INFINITY, do: "count" } as const;
    await run(operation, counted, []);
    const { calls } = await run(operation, counted, []);
    const journaled = calls.findIndex(isRecord);
    assert(journaled > 0, `${operation.name} was not journaled`);
    for (let at = 1 + (RUN_SEED % STEP); at <= journaled; at += STEP) {
      const code = CODES[outages % CODES.length] as string;
      reasons.length = 0;
      const result = await run(operation, { do: "fail", at, code, carriedOut: false, lasting: true }, calls);
      // The number of calls differs a little, so the outage may have come with the record, or after it.
      if (!result.hit || !result.lives || result.calls.some(isRecord)) continue;
      outages += 1;
      const about = `${operation.name}, ${code} from call ${at} of ${calls.length}`;
      assert.deepEqual([result.told, reasons[0]], ["NOT_COMMITTED", "VOLUME_UNAVAILABLE"], about);
    }
  }
  t.diagnostic(`${outages} outages`);
  assert(outages > 10, "hardly a change met an outage");
});
