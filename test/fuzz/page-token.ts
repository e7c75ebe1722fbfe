import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { DescMethod } from "@bufbuild/protobuf";
import { history } from "../past/calls.js";
import { ask } from "../support/raw.js";
import { startWorld } from "../support/world.js";
import { admin, file, locking, recovery } from "../system/bad-case.js";
import { type FuzzTarget, mutated } from "./target.js";

const WORDS = [
  ...' /.:,-019"{}[]\0',
  "..",
  "1e999",
  "99999999999999999999",
  ".safefile",
  "\ufffd",
  "null",
  "__proto__",
];
const LISTS: readonly (readonly [DescMethod, object])[] = [
  [file.listFiles, { path: "d", recursive: true }],
  [recovery.listRevisions, { path: "d/a" }],
  [
    history.listPast,
    {
      path: "d",
      recursive: true,
      point: { kind: { case: "time", value: { seconds: BigInt(Math.ceil(Date.now() / 1000) + 50) } } },
    },
  ],
  [history.listOperations, { path: "d" }],
  [recovery.listRestores, {}],
  [recovery.listIncidents, {}],
  [locking.listLocks, {}],
  [admin.listAuditEvents, {}],
];

/** Sends changed page tokens to each call of a real replica that has pages. */
export const pageTokenTarget: FuzzTarget = async (cleanup) => {
  const { client, raw, volume } = await startWorld(cleanup, { SAFEFILE_AUDIT: "on" });
  for (const name of "ab") {
    await client.write(`d/${name}`, Buffer.from("one"));
    // A change from outside is an incident.
    writeFileSync(`${volume}/d/${name}`, "from outside");
    await client.write(`d/${name}`, Buffer.from("two"));
    await client.startRestore("d", { asOf: new Date(), tree: true, dryRun: true });
    await client.locks.acquire({ path: `locked/${name}` }, { ttlMs: 60_000 });
  }
  const send = ([method, fields]: (typeof LISTS)[number], pageToken: string) =>
    raw.send(ask(method, { ...fields, pageSize: 1, pageToken }));
  const tokens: string[] = [];
  for (const list of LISTS) {
    let token = "";
    // Incidents and audit entries are written in the background.
    for (let look = 0; token === ""; look++) {
      assert(look < 600, `${list[0].name} has no second page`);
      if (look > 0) await sleep(50);
      token = ((await send(list, "")).messages[0] as { nextPageToken?: string } | undefined)?.nextPageToken ?? "";
    }
    tokens.push(token);
  }
  return async (rng) => {
    const at = rng.below(LISTS.length);
    const sound = rng.chance(0.95) ? (tokens[at] as string) : rng.of(tokens);
    const token = rng.chance(0.9)
      ? mutated(rng, Buffer.from(sound, "base64url"), WORDS).toString("base64url")
      : String(mutated(rng, Buffer.from(sound)));
    const list = LISTS[at] as (typeof LISTS)[number];
    const { code, message } = await send(list, token);
    assert.match(code, /^(OK|INVALID_ARGUMENT)$/, `${list[0].name} with ${JSON.stringify(token)}: ${code} ${message}`);
    return code === "OK" ? "taken" : "refused";
  };
};
