/** The wrapper on a local directory. `make test-nfs` shows the same with the NFS client that it is for. */
import assert from "node:assert/strict";
import { readFile, rename, stat, writeFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { FilePath } from "../../services/model/paths/path.js";
import { NameGates } from "../../services/volume/network/name-gates.js";
import { withoutSillyRenames } from "../../services/volume/network/silly-renames.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { ioError } from "../support/core.js";
import { tempVolume } from "../support/volume.js";

async function site(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const real = await PosixVolume.open(root, "network", assert.fail);
  const live = await real.locate("f" as FilePath);
  cleanup.defer(() => Promise.all([live[Symbol.asyncDispose](), real.close()]));
  await writeFile(`${root}/f`, "old");
  await real.createWith(real.control("new"), "new", false);
  return { root, real, live, volume: withoutSillyRenames(real) };
}

test("I2: a file that is open is closed before it is replaced", async (t) => {
  const { volume, live } = await site(t);
  await using handle = await volume.openRead(live);
  assert.equal(await handle.read(Buffer.alloc(9), 0), 3);
  await volume.rename(volume.control("new"), live);
  await assert.rejects(handle.read(Buffer.alloc(9), 0), { code: "ESTALE" });
});

test("I2: a file that a failed rename has hidden gets its name back", async (t) => {
  const { root, real, volume, live } = await site(t);
  const { ino } = await stat(`${root}/f`, { bigint: true });
  await writeFile(`${root}/.nfs${"0".repeat(24)}`, "of another file");
  real.rename = async () => {
    await rename(`${root}/f`, `${root}/.nfs${ino.toString(16).padStart(16, "0")}00000007`);
    throw ioError("ENOENT");
  };
  await assert.rejects(volume.rename(volume.control("new"), live), { code: "ENOENT" });
  assert.equal(await readFile(`${root}/f`, "utf8"), "old");
});

test("I2: a file is not replaced while a link to it is being made", async (t) => {
  const { real, volume, live } = await site(t);
  const order: string[] = [];
  const linked = Promise.withResolvers<void>();
  real.link = () => linked.promise.then(() => void order.push("link"));
  real.rename = async () => void order.push("rename");
  real.peek = async () => undefined;
  const both = [volume.link(live, volume.control("held")), volume.rename(volume.control("new"), live)];
  await setImmediate();
  linked.resolve();
  await Promise.all(both);
  assert.deepEqual(order, ["link", "rename"]);
});

test("a change of a name waits for earlier calls, and holds up later ones of that name alone", async () => {
  const gates = new NameGates();
  const order: string[] = [];
  const note = (what: string) => async () => void order.push(what);
  const slow = Promise.withResolvers<void>();
  const all = [
    gates.use("a", () => slow.promise.then(note("earlier"))),
    gates.change("a", note("change")),
    gates.use("a", note("later")),
  ];
  await gates.change("b", note("elsewhere"));
  slow.resolve();
  await Promise.all(all);
  assert.deepEqual(order, ["elsewhere", "earlier", "change", "later"]);
});
