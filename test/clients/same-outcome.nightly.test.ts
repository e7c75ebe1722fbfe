/** The service has the rules about safety, so each scenario ends the same through every interface. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { after, test } from "node:test";
import { deploy } from "@safefile/client";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { plant } from "../sync/site.js";
import { agentAt } from "./agent.js";
import { command, type Interface, library, mcp, stubs } from "./interfaces.js";

const cleanup = Cleanup.of({ after });
const [volume, dir, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
const replica = await startReplica({
  cleanup,
  volume,
  redis: [redis.url],
  config: { heartbeatMs: 200, alarmFilesMin: 20 },
});
const { address } = replica;
const { client, raw } = connect(cleanup, replica);
/** An agent takes back only its own changes. */
const own = { labels: { agent: "test" } };
const data = Buffer.from("own");
const textAt = (path: string): string => readFileSync(`${volume}/${path}`, "utf8");

const INTERFACES = {
  command: command(address),
  library: library(client),
  stubs: stubs(raw),
  mcp: mcp(await agentAt({ cleanup, address }, ["--agent", own.labels.agent])),
};

const SCENARIOS: Record<string, (by: Interface, tree: string) => Promise<void>> = {
  async "deployed path"(by, tree) {
    const publish = (index: string) => deploy(client, plant(`${dir}/${tree}-${index}`, { index }), tree, { keep: 2 });
    await publish("good");
    assert.equal(await by.read(`${tree}/index`), "good");
    const snapshot = await by.snapshot(tree, tree);
    plant(`${volume}/${tree}.releases/1`, { index: "ruined" });
    assert.equal(await by.restore(tree, snapshot), true);
    assert.equal(textAt(`${tree}/index`), "good");
    for (const index of ["second", "third"]) await publish(index);
    assert.equal(await by.restore(tree, snapshot), true);
    assert.deepEqual([readlinkSync(`${volume}/${tree}`), textAt(`${tree}/index`)], [`${tree}.releases/1`, "good"]);
  },

  async "deleted directory"(by, tree) {
    for (const name of ["in/kept", "earlier"]) await client.write(`${tree}/${name}`, data);
    await client.remove(`${tree}/earlier`);
    await client.remove(tree, { ...own, recursive: true });
    assert.equal(await by.restoreDeleted(tree), true);
    assert.deepEqual(readdirSync(`${volume}/${tree}`, { recursive: true }).sort(), ["in", "in/kept"]);
  },

  async "incomplete undo"(by, tree) {
    const paths = [`${tree}/a`, `${tree}/b`] as const;
    for (const path of paths) await client.write(path, Buffer.from("old"));
    const { result } = await client.changeTree(
      paths.map((path) => ({ action: "write" as const, path, data })),
      own,
    );
    await client.write(paths[1], Buffer.from("later"));
    assert.equal(await by.undo(result.operationId, paths[0]), false);
    assert.deepEqual(paths.map(textAt), ["old", "later"]);
  },

  async "alarm and cure"(by, tree) {
    const fill = (text: string) =>
      plant(`${volume}/${tree}`, Object.fromEntries(Array.from({ length: 30 }, (_, at) => [at, `${text} ${at}`])));
    fill("good");
    await by.snapshot(tree, `${tree}-early`);
    fill("encrypted");
    const damaged = await by.snapshot(tree, `${tree}-late`);
    const { alarm, incidentId } = (await all(client.incidents())).find((each) => each.alarm && each.path === tree)!;
    assert.deepEqual(await by.suspects(tree), [damaged]);
    if (by.isSafe) assert.equal(await by.isSafe(tree), false);
    assert.equal(await by.restore(tree, alarm!.snapshot), true);
    assert.equal(textAt(`${tree}/7`), "good 7");
    await client.closeIncident(incidentId);
    await by.snapshot(tree, `${tree}-cured`);
    assert.deepEqual(await by.suspects(tree), [damaged], "the mark outlasts its alarm");
    if (by.isSafe) assert.equal(await by.isSafe(tree), true);
  },
};

for (const [scenario, run] of Object.entries(SCENARIOS))
  for (const [name, by] of Object.entries(INTERFACES))
    test(`${scenario}: ${name}`, () => run(by, `${scenario.replaceAll(" ", "-")}-${name}`));
