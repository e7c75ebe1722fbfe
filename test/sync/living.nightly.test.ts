/** `sync`, `deploy` and `put -r` beside programs that change the local tree, or the one on the volume. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { runHere } from "../clients/in-process.js";
import { Relay } from "./relay.js";
import { plant, startSite, stateOf } from "./site.js";

const { dir, volume, client, replica, cleanup, json } = await startSite();
const textOf = (path: string): string => readFileSync(`${volume}/${path}`, "utf8");

/** A file of long ago is not kept in memory, so the command reads it again to send it. */
function writeOld(path: string, text: string): void {
  writeFileSync(path, text);
  utimesSync(path, 9, 9);
}

/** Runs a command, and `act` between its comparison and its transactions: the first `times` of them. */
async function meanwhile(act: () => void, args: string[], times = 1) {
  const relay = await Relay.start(cleanup, replica.address);
  let left = times;
  const arm = (): void =>
    relay.before("ChangeTree", () => {
      act();
      if (--left > 0) arm();
    });
  arm();
  return await runHere(args, { SAFEFILE_ADDRESS: relay.address });
}

for (const command of [["sync"], ["deploy"], ["put", "-r"]])
  test(`${command.join(" ")} sends a growing file as far as it was read, and a young one as it was`, async () => {
    const name = command[0]!;
    const local = plant(`${dir}/${name}`, { status: "1", "lost+found/": "", ".nfs000000000000000100000001": "" });
    writeFileSync(`${local}/log`, "x".repeat(5 * 1024 * 1024));
    const live = (): void => {
      appendFileSync(`${local}/log`, "line\n");
      writeFileSync(`${local}/status`, "2");
    };
    const { code, stderr } = await meanwhile(live, [...command, local, name]);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /lost\+found: skipped.*log: it has grown/s);
    assert.doesNotMatch(stderr, /read again|by itself/);
    assert.deepEqual([textOf(`${name}/log`).length, textOf(`${name}/status`)], [5 * 1024 * 1024, "1"]);
  });

test("put -r reads a rewritten file again, and stays one transaction", async () => {
  const local = plant(`${dir}/again`, { index: "page" });
  writeOld(`${local}/file`, "first");
  const { code, stderr } = await meanwhile(() => writeOld(`${local}/file`, "other"), ["put", "-r", local, "again"]);
  assert.deepEqual([code, textOf("again/file")], [0, "other"], stderr);
  assert.equal((await client.stat("again/file")).operationId, (await client.stat("again/index")).operationId);
});

test("sync reads the tree again when a file vanishes, shrinks or is rewritten, and names one that never rests", async () => {
  const local = plant(`${dir}/a`, { index: "page" });
  const file = `${local}/file`;
  const changes = [() => writeOld(file, "other"), () => writeOld(file, "s"), () => rmSync(file)];
  for (const [at, change] of changes.entries()) {
    writeOld(file, `${at}`.repeat(5));
    const { code, stderr } = await meanwhile(change, ["sync", local, "a", "--delete"]);
    assert.deepEqual([code, /a\/file has changed meanwhile/.test(stderr)], [0, true], stderr);
    assert.deepEqual(await stateOf(`${volume}/a`), await stateOf(local));
  }
  let count = 0;
  writeOld(file, "x");
  const { code, stderr } = await meanwhile(() => writeOld(file, `${count++}`), ["sync", local, "a"], 3);
  assert.deepEqual([code, existsSync(`${volume}/a/file`)], [1, false]);
  assert(stderr.includes(`${file} changed or went away while it was read. Nothing was changed; --exclude it`), stderr);
});

test("a directory of the volume that becomes a file or a link during a sync is a conflict", async () => {
  const local = plant(`${dir}/b`, { "d/new": "1" });
  for (const replace of [(at: string) => writeFileSync(at, ""), (at: string) => symlinkSync(".", at)]) {
    rmSync(`${volume}/b`, { recursive: true, force: true });
    plant(`${volume}/b`, { "d/": "" });
    const act = (): void => {
      rmSync(`${volume}/b/d`, { recursive: true });
      replace(`${volume}/b/d`);
    };
    const { code, stderr } = await meanwhile(act, ["sync", local, "b"]);
    assert.deepEqual([code, /changed since the comparison/.test(stderr)], [4, true], stderr);
  }
});

test("no command calls a file equal that was rewritten with its size and time right after its own write", async () => {
  const local = plant(`${dir}/c`, {});
  const commands = [
    ["sync", local, "c"],
    ["put", "-r", "-t", "--if-changed", local, "c"],
    ["put", "-t", "--if-changed", `${local}/f`, "c/f"],
  ];
  for (const [at, command] of commands.entries()) {
    for (const text of ["aaa", "bbb"]) {
      writeOld(`${local}/f`, `${text}${at}`);
      await json("sync", local, "c");
    }
    writeOld(`${volume}/c/f`, `ccc${at}`);
    // The service now presumes that it is the revision.
    await json("ls", "c");
    assert.equal((await runHere(command, { SAFEFILE_ADDRESS: replica.address })).code, 0);
    assert.equal(textOf("c/f"), `bbb${at}`);
  }
});
