import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { tempVolume } from "../../support/volume.js";
import { server, siteOf } from "./site.js";

const wipe = (directory: string): unknown =>
  execFileSync("sh", ["-c", 'find "$0" -mindepth 1 -delete; true', directory]);

/** Runs the command that a refused start names. */
async function follow(start: Promise<unknown>) {
  const refusal = await start.then(() => "it has started", String);
  const [, words = assert.fail(refusal)] = /`safefile-server (rebuild [^`]+)`/.exec(refusal) ?? [];
  return await server(...words.split(" "));
}

test("I22: after the loss of the tree, its history root or both, the start names the way back", {
  timeout: 300_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await siteOf(cleanup);
  const { volume, historyRoot } = site;
  const mirrorUrl = `file://${await tempVolume(cleanup)}`;
  const start = () => site.start({ config: { mirrorUrl, mirrorMs: 3_600_000 } });
  const idOf = (): string => JSON.parse(fs.readFileSync(`${volume}/.safefile/format`, "utf8")).volumeId;
  let served = await start();
  await served.client.write("d/a", Buffer.from("one"));
  await served.run("capture d --every 1h");
  await served.run("mirror wait");
  const id = idOf();
  const assertBack = async (): Promise<void> => {
    served = await start();
    assert.equal(fs.readFileSync(`${volume}/d/a`, "utf8"), "one");
    assert.equal(await served.run("cat d/a --revision 1"), "one");
    assert.match(await served.run("schedules"), /every 1h/);
    await served.client.append("log", Buffer.from("more"));
    for (const line of ["mirror wait", "verify", "audit verify"]) await served.run(line);
    assert.equal(idOf(), id);
  };

  await t.test("a history root in use is not taken", async () => {
    const other = await tempVolume(cleanup);
    assert.match((await server("rebuild", other, "--history", historyRoot, "--from", mirrorUrl)).said, /is not empty/);
    assert.match((await server("rebuild", other, "--history", historyRoot, "--in-place")).said, /serves another copy/);
  });

  await t.test("the tree: the last change is named, and its content is kept", async () => {
    await served.client.write("late", Buffer.alloc(900_000, 1));
    // The audit trail must have the change, and no pack: a drain would pack it.
    await eventually(async () => assert.match(await served.run("audit"), /late/));
    await served.replica.kill();
    assert.match((await server("rebuild", volume, "--history", historyRoot, "--in-place")).said, /no older/);
    wipe(volume);
    const { code, said } = await follow(start());
    assert.equal(code, 1, said);
    assert.deepEqual(said.match(/^lost.*?".*"/gm), ['lost: FileOpsService/WriteFile of "late"']);
    assert.equal(fs.readdirSync(`${historyRoot}/found`).length, 1);
    await assertBack();
  });

  await t.test("the history root, under a running replica", async () => {
    wipe(historyRoot);
    assert.equal((await served.replica.exited).code, 70);
    assert.match(served.replica.logs(), /files in the history root.*--from/);
    assert.match((await follow(start())).said, /is rebuilt/);
    await assertBack();
  });

  await t.test("both", async () => {
    await served.replica.stop();
    for (const each of [volume, historyRoot]) wipe(each);
    assert.match((await follow(start())).said, /is rebuilt/);
    await assertBack();
  });

  await t.test("a second volume gets a history root of its own", async () => {
    const other = await siteOf(cleanup);
    assert.equal((await server("rebuild", other.volume, "--history", other.historyRoot, "--from", mirrorUrl)).code, 0);
    assert.equal(await (await other.start()).run("cat d/a --revision 1"), "one");
  });
});
