/** What other programs do within `.safefile`, short of destroying it. */

import assert from "node:assert/strict";
import * as fs from "node:fs";
import test from "node:test";
import { findingsOf, mirrored, Origin } from "../mirror/rebuild/origin.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { stdoutOf } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { type Served, Site } from "./repair/site.js";

const QUICK = { heartbeatMs: 50 };
const ALONE = { ...QUICK, mirrorUrl: undefined };

const cli = ({ address }: Served, line: string) => stdoutOf(line, { address });

/** For each incident with such a message, whether it is open or over. */
const statesOf = async ({ client }: Served, text: RegExp): Promise<string> =>
  (await all(client.incidents()))
    .flatMap(({ message, resolveTime }) => (text.test(message) ? (resolveTime ? "over" : "open") : []))
    .join(" ");
const untilStates = (served: Served, text: RegExp, states: RegExp) =>
  eventually(async () => assert.match(await statesOf(served, text), states));
const repair = ({ root, url }: Origin) => new Site(root, "redis://127.0.0.1:1", { mirrorUrl: url }).repair();

test("foreign names in every directory of the store are passed over and reported", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  const store = `${origin.root}/.safefile`;
  const entries = () => fs.readdirSync(store, { recursive: true, encoding: "utf8" }).map((name) => `${store}/${name}`);
  const work = async (served: Served, round: number): Promise<void> => {
    await cli(served, "prune");
    await served.client.write("tree/a", Buffer.alloc(5_000, round));
    await cli(served, `snapshot create tree s${round}`);
    await cli(served, `cp -r tree copy${round}`);
    await mirrored(served.client);
    await served.client.write("tree/a", Buffer.alloc(6_000, round));
    assert.deepEqual(await findingsOf(served.client), []);
  };
  {
    await using served = await origin.serve(origin.root, QUICK);
    await work(served, 1);
    assert.equal(await statesOf(served, /Another program/), "");
    for (const directory of [store, ...entries()]) {
      if (!fs.statSync(directory, { throwIfNoEntry: false })?.isDirectory()) continue;
      for (const name of [".DS_Store", "1 README.txt"]) fs.writeFileSync(`${directory}/${name}`, "pay");
      fs.mkdirSync(`${directory}/@eaDir/thumbnails`, { recursive: true });
    }
    await work(served, 2);
    await untilStates(served, /Another program has put/, /^open$/);
  }
  assert.deepEqual(fs.globSync(`${store}/incarnations/0*`), [], "the replica has closed its incarnation");
  const { steps, losses } = await repair(origin);
  assert.deepEqual([steps, losses], [[], []]);
  await using served = await origin.serve(origin.root, QUICK);
  await work(served, 3);
  await untilStates(served, /Another program has put/, /^open open$/);
  for (const name of entries()) if (/DS_Store$|README.txt$|@eaDir$/.test(name)) fs.rmSync(name, { recursive: true });
  await untilStates(served, /Another program has put/, /^over over$/);
});

test("a lost schedule is an incident, and comes back from the mirror; a removed one is neither", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  const files = () => fs.globSync(`${origin.root}/.safefile/captures/schedules/${"?".repeat(64)}`);
  {
    await using served = await origin.serve();
    await served.client.write("share/a", Buffer.from("1"));
    await cli(served, "capture share --every 1h");
    await eventually(async () => assert.match(await cli(served, "--json schedules"), /succeeded/i));
    await mirrored(served.client);
  }
  const [file] = files() as [string];
  const text = fs.readFileSync(file, "utf8");
  fs.rmSync(file);
  {
    await using served = await origin.serve(origin.root, ALONE);
    await untilStates(served, /schedule of share is lost/, /^open$/);
  }
  assert.deepEqual((await repair(origin)).steps, ['fetch the schedule of "share" from the mirror']);
  await using served = await origin.serve(origin.root, QUICK);
  await untilStates(served, /schedule of share is lost/, /^over$/);
  for (const harm of [() => fs.rmSync(file), () => fs.writeFileSync(file, "encrypted")]) {
    harm();
    await mirrored(served.client);
    assert.equal(fs.readFileSync(file, "utf8"), text);
  }
  await served.client.captures.unschedule("share");
  await mirrored(served.client);
  assert.deepEqual([files(), (await origin.rebuild()).schedules], [[], 0]);
  await untilStates(served, /schedule of share is lost/, /^(over ?)+$/);
});

test("a stop resolves no incident, and the next replica does once the cause is gone", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  {
    await using served = await origin.serve(origin.root, ALONE);
    await served.client.write("share/a", Buffer.from("1"));
    await cli(served, "capture share --every 1h");
    await eventually(async () => assert.match(await cli(served, "--json schedules"), /succeeded/i));
    fs.rmSync(`${origin.root}/share`, { recursive: true });
    await served.client.captures.schedule("share", 7_200_000);
    await untilStates(served, /scheduled capture/, /^open$/);
    fs.renameSync(`${origin.root}/.safefile/format`, `${origin.root}/format`);
    await untilStates(served, /format is damaged or missing/, /^open$/);
  }
  fs.renameSync(`${origin.root}/format`, `${origin.root}/.safefile/format`);
  await using served = await origin.serve(origin.root, ALONE);
  await untilStates(served, /format is damaged or missing/, /^over$/);
  assert.equal(await statesOf(served, /scheduled capture/), "open");
  await served.client.write("share/a", Buffer.from("2"));
  await cli(served, "capture share --every 1h");
  await untilStates(served, /scheduled capture/, /^over$/);
});
