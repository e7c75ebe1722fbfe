import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import net from "node:net";
import path from "node:path";
import { test } from "node:test";
import { byBytes, type FilePath } from "../../../services/model/paths/path.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import { setXattr } from "../../../services/volume/native.js";
import { isCold, retire } from "../../history/cold/fixture.js";
import { ioError, World } from "../../support/core.js";
import { all, bytesOf, capture, headOf, historyOf, packsIn, plant, SCANNERS, settle, statusOf } from "./fixture.js";

async function tag(file: string, value: string): Promise<void> {
  const fd = fs.openSync(file, "r");
  await setXattr(fd, "user.tag", Buffer.from(value)).finally(() => fs.closeSync(fd));
}

/** Writes other bytes of the same size into a file, and puts its modification time back. */
function forge(file: string, text: string): void {
  fs.writeFileSync(file, text, { flag: "r+" });
  fs.utimesSync(file, 1e9, 1e9);
}

for (const [how, options] of SCANNERS) {
  test(`a capture ${how} gives each difference one revision, and status names the same`, async (t) => {
    const world = await World.start(t);
    const at = (name: string): string => path.join(world.root, name);
    const core = await world.core(options);
    const large = randomBytes(1_500_000);
    plant(world.root, { "a/same": "1", "a/forged": "old", "a/gone": "1", "a/mode": "1", "a/tag": "1", "a.txt": "" });
    plant(world.root, {
      "a/touched": "1",
      "d/e/f": "1",
      file: "1",
      large,
      "twin/large": large,
      "é/😀": "1",
      "é/\uff21": "1",
    });
    fs.utimesSync(at("a/forged"), 1e9, 1e9);
    fs.symlinkSync("/etc", at("link"));
    fs.symlinkSync("nowhere", at("relinked"));
    const status = await statusOf(core);
    const paths = status.map((line) => line.slice("new ".length));
    assert.deepEqual(paths, paths.toSorted(byBytes));
    assert.equal(paths.length, 20);
    assert.deepEqual(packsIn(world.root), [], "status stores nothing");
    assert((await core.captures.estimate({ tree: "" })).sizeBytes > 2 * large.length);
    assert.deepEqual(await capture(core), status.toSorted());
    assert.deepEqual([await capture(core), await statusOf(core)], [[], []]);
    assert.deepEqual(await bytesOf(core, "twin/large"), large);
    assert((await core.history.sizes()).logicalBytes > 2 * large.length);
    assert.equal(Buffer.from((await headOf(core, "link")).content!.link!).toString(), "/etc");
    assert(await isCold(core, "a/same"));

    forge(at("a/forged"), "new");
    fs.rmSync(at("a/gone"));
    fs.chmodSync(at("a/mode"), 0o600);
    await tag(at("a/tag"), "x");
    await tag(at("é"), "y");
    fs.utimesSync(at("a/touched"), 5, 5);
    fs.chmodSync(at("twin"), 0o1755);
    fs.rmSync(at("d"), { recursive: true });
    fs.symlinkSync("a", at("d"));
    fs.rmSync(at("file"));
    plant(world.root, { "file/inner": "2" });
    fs.rmSync(at("relinked"));
    fs.writeFileSync(at("relinked"), "nowhere");
    const changed = ["a/forged", "a/mode", "a/tag", "d", "file", "relinked", "twin", "é"].map(
      (each) => `changed ${each}`,
    );
    const expected = [...changed, "deleted a/gone", "deleted d/e", "deleted d/e/f", "new file/inner"];
    assert.deepEqual((await statusOf(core)).sort(), expected);
    assert.deepEqual(await capture(core), expected);
    assert.deepEqual([await capture(core), await statusOf(core)], [[], []]);
    assert.deepEqual(await historyOf(core, "a/forged"), ["EXTERNAL old", "EXTERNAL new"]);
    assert.deepEqual(await historyOf(core, "a/gone"), ["EXTERNAL 1", "EXTERNAL_DELETE"]);
    assert.deepEqual(await historyOf(core, "d/e"), ["MAKE_DIRECTORY", "REMOVE_DIRECTORY"]);
    assert.deepEqual(await historyOf(core, "file"), ["EXTERNAL 1", "MAKE_DIRECTORY"]);
    assert.equal((await headOf(core, "a/mode")).content?.mode, 0o600);
    assert.equal((await headOf(core, "twin")).directoryRights?.sticky, true);
    assert.equal(String(Buffer.from((await headOf(core, "é")).directoryRights!.xattrs!.tag!)), "y");

    // The service builds on a captured revision, and does not store it again.
    assert.equal((await core.files.stat("a/same" as FilePath)).revision, 1);
    await core.write("a/same", "2");
    await core.write("a/touched", "2");
    assert.deepEqual(await historyOf(core, "a/same"), ["EXTERNAL 1", "WRITE 2"]);
    // Its new time has got a minor revision.
    assert.deepEqual(await historyOf(core, "a/touched"), ["EXTERNAL 1", "EXTERNAL 1", "WRITE 2"]);
    forge(at("a/forged"), "bad");
    await core.write("a/forged", "3");
    assert.deepEqual((await historyOf(core, "a/forged")).slice(2), ["EXTERNAL bad", "WRITE 3"]);
    await core.history.compact({ mergeAll: true });
    await core.history.buildHeads();
    assert.deepEqual([await capture(core), await bytesOf(core, "large"), core.logged], [[], large, []]);
  });

  test(`a capture ${how} records hot paths, and names what it leaves out`, async (t) => {
    const world = await World.start(t);
    const at = (name: string): string => path.join(world.root, name);
    const core = await world.core(options);
    for (const name of ["same", "changed", "gone", "grown", "removed"]) await core.write(`t/${name}`, "1");
    await core.remove("t/removed");
    const grown = randomBytes(200_000);
    plant(world.root, { "t/changed": "2", "t/grown": grown, "t/removed": "2", "t/e\u0301": "", "t/.nfs0001": "" });
    fs.writeFileSync(Buffer.concat([Buffer.from(at("t/")), Buffer.of(0xe9)]), "");
    fs.rmSync(at("t/gone"));
    const socket = net.createServer().listen(at("t/socket"));
    t.after(() => socket.close());
    const leftOut = ["reserved t/.nfs0001", "special t/socket"];
    const expected = [
      "changed t/changed",
      "changed t/grown",
      "deleted t/gone",
      ...leftOut,
      "new t",
      "new t/e�CC81�",
      "new t/removed",
      "new t/�E9�",
    ].sort();
    const before = fs.statSync(at("t/changed"), { bigint: true });
    assert.deepEqual((await statusOf(core, "t")).sort(), expected);
    assert.deepEqual(await capture(core, "t"), expected);
    assert.deepEqual(
      { ...fs.statSync(at("t/changed"), { bigint: true }), atimeNs: 0, atimeMs: 0 },
      { ...before, atimeNs: 0, atimeMs: 0 },
    );
    assert.deepEqual(await capture(core, "t"), leftOut);
    await core.write("t/changed", "3");
    await retire(core);
    assert(await isCold(core, "t/gone"));
    assert.deepEqual(await historyOf(core, "t/changed"), ["WRITE 1", "EXTERNAL 2", "WRITE 3"]);
    assert.deepEqual(await historyOf(core, "t/gone"), ["WRITE 1", "EXTERNAL_DELETE"]);
    assert.deepEqual([await bytesOf(core, "t/grown"), await capture(core, "t"), core.logged], [grown, leftOut, []]);
    for (const each of ["committed", "fenced"]) assert.deepEqual(fs.readdirSync(at(`.safefile/${each}`)), []);
  });
}

test("a capture leaves no trace on live entries, and reads a file only until its change time proves it", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true, config: { reserveBytes: 2 * 1024 * 1024 } });
  const large = randomBytes(1_200_000);
  plant(world.root, { "d/small": "1", "d/large": large });
  await core.write("d/own", "1");
  await retire(core);
  fs.linkSync(path.join(world.root, "d/small"), path.join(world.root, "d/second"));
  const names = ["d", "d/small", "d/large", "d/own"].map((name) => path.join(world.root, name));
  // With so old an access time, every ordinary read sets a new one.
  for (const name of names) fs.utimesSync(name, 1, 1e9);
  await settle(world.root);
  const before = names.map((name) => fs.statSync(name, { bigint: true }));
  assert.deepEqual(await capture(core, "d"), ["new d", "new d/large", "new d/second", "new d/small"]);
  assert.deepEqual(
    names.map((name) => fs.statSync(name, { bigint: true })),
    before,
  );
  assert.deepEqual(await bytesOf(core, "d/large"), large);
  await retire(core);

  const opened: string[] = [];
  const other = await world.core({
    tamper: { isBare: (real, name) => real.isBare!(name).finally(() => opened.push(path.basename(name.at))) },
  });
  const generation = await other.journals.packed.refresh();
  assert.deepEqual(await capture(other), []);
  assert.deepEqual([opened, await other.journals.packed.refresh()], [[], generation]);
  assert.equal((await other.captures.estimate({ tree: "" })).entries, 0);
});

test("what is excluded or cannot be listed is not deleted, and a capture goes on behind any position", async (t) => {
  const world = await World.start(t);
  let closed = "";
  const core = await world.core({
    tamper: {
      listLive: (real, name) => (name === closed && name ? Promise.reject(ioError("EACCES")) : real.listLive(name)),
    },
  });
  plant(world.root, { "t/a/x": "1", "t/a/y/z": "1", "t/a-b/x": "1", "t/a.tmp": "1", "t/b/x": "1", "t.old": "1" });
  const found = await all(core.captures.differences({ tree: "t" as FilePath }));
  for (const [at, { position }] of found.entries())
    assert.deepEqual(
      await statusOf(core, "t", { after: position }),
      found.slice(at + 1).map((each) => `new ${each.path}`),
    );
  assert.deepEqual(await capture(core, "t", { after: "t/a/y" }), ["new t/a/y/z", "new t/b", "new t/b/x"]);
  assert.deepEqual(await capture(core, "t", { exclude: ["*.tmp", "a-b", "a/*"] }), ["new t", "new t/a"]);
  await capture(core, "t");
  for (const name of ["t/a/y/z", "t/b/x", "t/a-b/x"]) fs.rmSync(path.join(world.root, name));
  closed = "t/a";
  assert.deepEqual(await capture(core, "t", { exclude: ["b"] }), ["deleted t/a-b/x", "unreadable t/a/"]);
  assert.deepEqual(await capture(core, "t.old"), ["new t.old"]);
  await assert.rejects(capture(core, "nowhere"), { reason: "PATH_NOT_FOUND" });
  await assert.rejects(capture(core, "t", { exclude: ["a//b"] }), { reason: "ARGUMENT_INVALID" });
  await assert.rejects(capture(core, "t", { signal: AbortSignal.abort() }), { name: "AbortError" });
});

test("a captured revision counts from its change time, or from the move of its directory", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const point = async () => {
    await settle(world.root);
    const timeMs = Date.now();
    await settle(world.root);
    return timeMs;
  };
  const timeline = new Timeline(core.revisions);
  const kindAt = async (file: string, timeMs: number) =>
    (await timeline.at(file as FilePath, { timeMs, askedMs: Date.now() })).revision?.kind;
  plant(world.root, { "t/old/f": "1" });
  const beforeCapture = await point();
  await capture(core);
  const beforeMove = await point();
  fs.renameSync(path.join(world.root, "t/old"), path.join(world.root, "t/new"));
  const afterMove = await point();
  await capture(core);
  const kinds = async (file: string) =>
    await Promise.all([beforeCapture, beforeMove, afterMove].map((each) => kindAt(file, each)));
  assert.deepEqual(await kinds("t/old/f"), ["EXTERNAL", "EXTERNAL", "EXTERNAL_DELETE"]);
  assert.deepEqual(await kinds("t/new/f"), [undefined, undefined, "EXTERNAL"]);
});
