import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { type SafefileClient, SafefileError } from "@safefile/client";
import { errnoName, meaningOf } from "../../services/errors/index.js";
import { contentOf } from "../crash/content.js";
import { Cleanup } from "../support/cleanup.js";
import { RUN_SEED } from "../support/seed.js";
import type { Call, Fault } from "./fault.js";
import { chosen } from "./operations.js";
import { runPoint } from "./point.js";
import { Site, type Victim } from "./site.js";

const KNOWN = new Set(Object.keys(constants.errno));
/** Every errno in the form in which Node reports it: by name, or by number where libuv has no name. */
const CODES = Array.from({ length: 133 }, (_, at) => `Unknown system error -${at + 1}`)
  .filter((code) => errnoName(code) !== code)
  .map((code) =>
    KNOWN.has(errnoName(code)) && !["EDQUOT", "ESTALE"].includes(errnoName(code)) ? errnoName(code) : code,
  );

const failing = (code: string, at: number, lasting: boolean): Fault => ({
  do: "fail",
  at,
  code,
  carriedOut: false,
  lasting,
});

const READS: Readonly<Record<string, (client: SafefileClient) => Promise<unknown>>> = {
  stat: (client) => client.stat("read/large"),
  read: (client) => client.read("read/large"),
  "read a small file": (client) => client.read("read/small"),
  "read a revision": (client) => client.readRevision("read/large", 1),
  list: async (client) => {
    for await (const _ of client.list("read"));
  },
};

test("a read that fails with any errno reports it, is never INTERNAL, and never says that the file may be changed", {
  timeout: 300_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Site.start(cleanup);
  await site.survivor.write("read/large", contentOf("large", 300_000));
  await site.survivor.write("read/small", contentOf("small", 300));
  const victim = await site.victim();
  cleanup.defer(() => victim.end());
  const reasons = new Map<string, number>();
  for (const code of CODES)
    for (const [name, read] of Object.entries(READS)) {
      await victim.arm(failing(code, 1, true));
      const failure = await read(victim.client).then(
        () => undefined,
        (error: unknown) => error,
      );
      await victim.disarm();
      if (!failure) continue; // the answer came from memory
      const about = `${name}, ${errnoName(code)}: ${String(failure)}`;
      assert(failure instanceof SafefileError, about);
      assert(failure.reason && failure.reason !== "INTERNAL", about);
      assert.equal(failure.outcome ?? "NOT_COMMITTED", "NOT_COMMITTED", about);
      assert.doesNotMatch(failure.message, /not known|may be changed/, about);
      reasons.set(failure.reason, (reasons.get(failure.reason) ?? 0) + 1);
    }
  t.diagnostic(JSON.stringify(Object.fromEntries(reasons)));
  assert((reasons.get("VOLUME_UNAVAILABLE") ?? 0) > 100, "hardly a read failed");
  for (const read of Object.values(READS)) await read(victim.client);
});

/**
 * From these errors the protocol concludes that a name exists, is gone, or is something else, so they are not injected.
 */
const isFact = (code: string): boolean => meaningOf(code) === "changed" || errnoName(code) === "ENXIO";
/** One change of each kind: committed by a rename, by a link, and by the rename of a directory. */
const CHANGES = ["overwrite", "create only", "delete", "a transaction", "make a directory", "delete a directory"];
/** Has no common factor with most numbers of calls, so that the faults meet all stages. */
const STEP = 7;

test("I5/I6: any errno at any stage leaves a change completely made or not made, and is never INTERNAL", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Site.start(cleanup);
  let victim: Victim | undefined;
  cleanup.defer(() => victim?.end());
  const operations = chosen().filter(({ name }) => CHANGES.includes(name));
  const calls = new Map<string, readonly Call[]>();
  const reported = { COMMITTED: 0, NOT_COMMITTED: 0, UNKNOWN: 0 };
  let points = 0;
  const run = async (operation: (typeof operations)[number], fault: Fault) => {
    victim ??= await site.victim();
    points += 1;
    const result = await runPoint(site, victim, `e${points}`, operation, fault, calls.get(operation.name) ?? []);
    if (!result.lives) {
      await victim.end();
      victim = undefined;
    }
    return result;
  };
  for (const operation of operations)
    for (let n = 0; n < 2; n++)
      calls.set(operation.name, (await run(operation, { at: Number.POSITIVE_INFINITY, do: "count" })).calls);
  for (const [at, code] of CODES.filter((each) => !isFact(each)).entries()) {
    const operation = operations[at % operations.length] as (typeof operations)[number];
    const { length } = calls.get(operation.name) ?? [];
    const result = await run(operation, failing(code, 1 + ((RUN_SEED + at * STEP) % length), false));
    if (result.hit) reported[result.told] += 1;
  }
  t.diagnostic(`callers were told ${JSON.stringify(reported)}`);
  assert(reported.NOT_COMMITTED > 20 && reported.COMMITTED > 5, "too few of them happened");
});
