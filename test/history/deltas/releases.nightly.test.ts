/** Deltas against a base that a large transaction names, as each release of a deploy names the one before. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { deploy } from "@safefile/client";
import { Layouts } from "../../../services/history/store/layouts.js";
import type { LargeChange } from "../../../services/model/large-change.js";
import { plant } from "../../capture/engine/fixture.js";
import { served } from "../../clients/served.js";
import { tempDir } from "../../support/cli.js";
import { type Core, toWrite, USUAL, World } from "../../support/core.js";
import { filesWith, forgetAtOnce, numbersOf, purge } from "../forget/fixture.js";
import { prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { at, bytesIn, contentOf, readOf, spliced } from "./edits.js";

const SIZE_BYTES = 1024 * 1024;
const FIRST = noise("first", SIZE_BYTES);
const UNCONDITIONAL = { etag: undefined, ifRevision: undefined };

async function site(t: TestContext) {
  const world = await World.start(t);
  const core = await world.core({ config: { compactBytesPerSecond: 0 } });
  const { root } = world;
  const storedBytes = () => bytesIn(root, "history/packs/*") + bytesIn(root, "objects/*/*");
  return { root, core, storedBytes };
}

function commit({ submit }: Core, large: LargeChange) {
  return submit({ ...USUAL, intents: [], large });
}

function publish(core: Core, path: string, bytes: Buffer, base?: string, more: Partial<LargeChange> = {}) {
  const source = { from: "sent", offset: 0, sizeBytes: bytes.length, sha256: hash("sha256", bytes, "buffer") } as const;
  const intent = { ...toWrite(path, ""), source, deltaBasePath: base === undefined ? undefined : at(base) };
  const read: LargeChange["read"] = async function* ({ offset, sizeBytes }) {
    yield bytes.subarray(offset, offset + sizeBytes);
  };
  return commit(core, { intents: [intent], read, ...more });
}

const copy = (core: Core, path: string, target: string) => {
  const conditions = { precondition: UNCONDITIONAL, targetPrecondition: UNCONDITIONAL, overwrite: false };
  return commit(core, { intents: [], wholes: [{ action: "copy", path: at(path), target: at(target), ...conditions }] });
};

const drop = (core: Core, paths: readonly string[]) =>
  commit(core, {
    intents: [],
    wholes: paths.map((path) => ({ action: "delete", path: at(path), precondition: UNCONDITIONAL })),
  });

const assertHolds = async (core: Core, path: string, bytes: Buffer): Promise<void> =>
  assert(bytes.equals(await readOf(core, await contentOf(core, path, 1))), path);

async function hopsOf({ history, revisions }: Core, path: string): Promise<number> {
  const { operation } = await revisions.find(at(path), 1);
  const layouts = new Layouts(history.packs, history.manifests.known.manifest);
  return (await layouts.at({ operation, path: at(path), revision: 1 })).deltaBases.length;
}

for (const kind of ["changed", "unchanged"])
  test(`many releases of a file that is ${kind} keep short chains and one copy, also as the oldest go`, async (t) => {
    const { core, storedBytes } = await site(t);
    const releases = 40;
    const versions = [FIRST];
    await publish(core, "r/0", FIRST);
    for (let release = 1; release < releases; release++) {
      const [path, base, last] = [`r/${release}`, `r/${release - 1}`, versions.at(-1)!];
      versions.push(kind === "changed" ? spliced(last, 9000 * release, 500, noise(release, 500)) : last);
      await (kind === "changed" ? publish(core, path, versions[release]!, base) : copy(core, base, path));
      assert((await hopsOf(core, path)) <= 32, path);
    }
    assert(storedBytes() < 1.5 * SIZE_BYTES, `${storedBytes()} bytes`);
    await drop(core, ["r/0"]);
    await purge(core, "r/0");
    assert(storedBytes() < 1.5 * SIZE_BYTES, `${storedBytes()} bytes after a purge`);
    await drop(core, ["r/1", "r/2", "r/3", "r/20"]);
    await forgetAtOnce(core);
    for (const _twice of [1, 2]) await prune(core);
    assert.deepEqual(await numbersOf(core, "r/1"), []);
    assert(storedBytes() < 1.5 * SIZE_BYTES, `${storedBytes()} bytes after a prune`);
    for (let release = 4; release < releases; release++)
      if (release !== 20) await assertHolds(core, `r/${release}`, versions[release]!);
  });

test("the dependents of a removed base keep one copy of its bytes, although each has its own path and pack", async (t) => {
  const { core, storedBytes } = await site(t);
  await publish(core, "r/0", FIRST);
  // The names are not in the order of their age.
  const versions = [..."cadb"].map((name, at) => ({ name, bytes: spliced(FIRST, 9000 * at, 50, noise(at, 50)) }));
  for (const { name, bytes } of versions) await publish(core, `r/${name}`, bytes, "r/0");
  await copy(core, "r/0", "r/same");
  versions.push({ name: "same", bytes: FIRST });
  for (let gone = "0"; versions.length > 1; gone = versions.shift()!.name) {
    await drop(core, [`r/${gone}`]);
    await purge(core, `r/${gone}`);
    assert(storedBytes() < 1.2 * SIZE_BYTES, `${storedBytes()} bytes without r/${gone}`);
    for (const { name, bytes } of versions) await assertHolds(core, `r/${name}`, bytes);
  }
});

test("a base may be freshly written, and one that is missing or unlike changes nothing", async (t) => {
  const { core, storedBytes } = await site(t);
  const next = spliced(FIRST, 5000, 10, noise(1, 10));
  await core.write("uploaded", FIRST);
  await publish(core, "new/a", next, "uploaded");
  assert.equal(await hopsOf(core, "new/a"), 1);
  await core.history.compact();
  assert(storedBytes() < 1.1 * SIZE_BYTES);
  await assertHolds(core, "new/a", next);
  for (const [index, base] of ["missing", "new", "uploaded/below", "uploaded"].entries()) {
    const bytes = noise(index, 100_000);
    await publish(core, `other/${index}`, bytes, base);
    await assertHolds(core, `other/${index}`, bytes);
  }
});

test("a purge of a base removes the bytes that the next release lacks, and names that release", async (t) => {
  const { root, core } = await site(t);
  const secret = "password=correct-horse-battery";
  await publish(core, "r/1/dump", spliced(FIRST, 1000, 0, Buffer.from(secret)));
  await publish(core, "r/2/dump", FIRST, "r/1/dump");
  await drop(core, ["r/1"]);
  const { remaining } = await purge(core, "r/1/dump");
  assert.deepEqual(
    remaining.map(({ path, reason }) => `${path} ${reason}`),
    ["r/2/dump SHARED_BYTES"],
  );
  assert.deepEqual(await filesWith(core, root, secret), []);
  await assertHolds(core, "r/2/dump", FIRST);
});

test("a transaction whose base is purged before its commit stores its own bytes", async (t) => {
  const { core } = await site(t);
  const next = spliced(FIRST, 5000, 10, noise(1, 10));
  await publish(core, "old/a", FIRST);
  let commits = 0;
  t.mock.method(core.pauses, "before", async () => {
    if (commits++ > 0) return;
    await drop(core, ["old"]);
    await purge(core, "old/a");
  });
  await publish(core, "new/a", next, "old/a");
  assert.deepEqual([await numbersOf(core, "old/a"), await hopsOf(core, "new/a")], [[], 0]);
  await assertHolds(core, "new/a", next);
});

test("a deploy stores what differs from the release before", async (t) => {
  const { cleanup, client, volume } = await served(t);
  const local = await tempDir(cleanup);
  for (const release of [1, 2, 3]) {
    const bytes = spliced(FIRST, 9000 * release, 500, noise(release, 500));
    plant(local, { "model/weights": bytes });
    await deploy(client, local, "www", { keep: 2 });
    assert(bytes.equals((await client.readRevision(`www.releases/${release}/model/weights`, 1)).bytes));
  }
  assert(bytesIn(volume, "history/packs/*") < 1.2 * SIZE_BYTES);
});
