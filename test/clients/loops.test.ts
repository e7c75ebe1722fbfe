/** What the conformance cases cannot show of `lead` and `follow`: the log, a standby's handler, and wrapped errors. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { SafefileClient, type Trouble } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client: other, replica } = await startWorld(cleanup);

function withIssuer() {
  const issuer = { isDown: false, refusals: 0 };
  const token = (): string => {
    if (!issuer.isDown) return "any";
    issuer.refusals++;
    throw new Error("the issuer is down");
  };
  const address = [replica.address, replica.address];
  const client = cleanup.closing(new SafefileClient({ address, token, retry: { backoffMsMin: 5, backoffMsMax: 20 } }));
  return { client, issuer };
}

test("without a handler, lasting trouble is logged once, and so is its end", async (t) => {
  const lines: string[] = [];
  t.mock.method(console, "warn", (line: string) => lines.push(line));
  const { client, issuer } = withIssuer();
  issuer.isDown = true;
  const states = client.follow("logged");
  const first = states.next();
  await until(() => issuer.refusals > 4);
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 10_000);
  issuer.refusals = 0;
  await until(() => issuer.refusals > 8);
  issuer.isDown = false;
  await first;
  const second = states.next();
  await until(() => lines.length > 1);
  assert.match(lines.join("\n"), /^safefile: follow of "logged" has been failing since .* is down\n.* works again.$/);
  client.close();
  await assert.rejects(second, { status: "CANCELLED" });
});

test("a standby learns that its trouble is over while another program still leads", async () => {
  const { client, issuer } = withIssuer();
  const held = await other.locks.hold("standby");
  const told: (Trouble | undefined)[] = [];
  const start = new Date();
  issuer.isDown = true;
  const led = client.lead("standby", () => "led", { onTrouble: (trouble) => told.push(trouble) });
  await until(() => issuer.refusals > 4);
  assert.equal(told.length, 1);
  assert.ok(told[0]!.since >= start);
  issuer.isDown = false;
  await until(() => told.at(-1) === undefined);
  await held.release();
  assert.equal(await led, "led");
});

test("a leader stands again after a wrapped outage, but not while it is cancelled", async (t) => {
  const warn = t.mock.method(console, "warn", () => undefined);
  const { client, issuer } = withIssuer();
  const stop = new AbortController();
  let terms = 0;
  const work = async (): Promise<void> => {
    if (++terms === 2) stop.abort();
    issuer.isDown = true;
    const cause = await client.write("checkpoint", "x").catch((error: unknown) => error);
    issuer.isDown = false;
    throw new Error(`term ${terms} is not saved`, { cause });
  };
  await assert.rejects(client.lead("wrapped", work, { signal: stop.signal }), /term 2 is not saved/);
  assert.match(`${warn.mock.calls[0]?.arguments[0]}`, /lead of "wrapped" .* the issuer is down/);
});
