/** Two hosts on the fake disk. test/network/stale-names.ts shows the same on real file servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileCalls } from "../../services/volume/calls.js";
import { withCurrentSize } from "../../services/volume/network/glusterfs.js";
import { readWhole, untilFresh, withoutStaleNames } from "../../services/volume/network/stale-names.js";
import { pool } from "../../services/volume/pool.js";
import { FakeDisk, failure } from "../sim/fake-disk.js";
import { FakeVolume } from "../sim/fake-volume.js";
import { UNDISTURBED } from "../sim/interference.js";

/** `meanwhile` runs once, on the other host, before the reader's first call of the kind `before`. */
async function site(code: string, before: string, meanwhile: (other: FakeVolume) => Promise<void>) {
  const disk = new FakeDisk("ordered", Date.now);
  const other = new FakeVolume(disk, "network", "other");
  await other.createWith(other.control("note"), "old", false);
  let isDue = true;
  const turn = async (call: string): Promise<void> => {
    if (call !== before || !isDue) return;
    isDue = false;
    await meanwhile(other);
  };
  const interference = { ...UNDISTURBED, turn, dropsOpenFile: () => code };
  const volume = withoutStaleNames(new FakeVolume(disk, "network", "reader", interference));
  return { volume, name: volume.control("note") };
}

async function replace(other: FakeVolume): Promise<void> {
  await other.createWith(other.control("draft"), "the new one", false);
  await other.rename(other.control("draft"), other.control("note"));
}

const remove = (other: FakeVolume): Promise<void> => other.unlink(other.control("note"));

for (const code of ["ESTALE", "ENOENT"]) {
  test(`a reader gets the whole new file when the one that it has opened answers ${code}`, async () => {
    for (const before of ["fstat", "read"]) {
      const { volume, name } = await site(code, before, replace);
      assert.equal((await readWhole(volume, name))?.toString(), "the new one");
    }
    const { volume, name } = await site(code, "read", replace);
    assert.equal(await volume.readSmall(name), "the new one");
  });

  test(`an open file that answers ${code} is missing only if it was removed`, async () => {
    for (const [meanwhile, wanted] of [
      [remove, "ENOENT"],
      [replace, "ESTALE"],
    ] as const) {
      const { volume, name } = await site(code, "read", meanwhile);
      await using handle = await volume.openRead(name);
      await assert.rejects(handle.read(Buffer.alloc(3), 0), { code: wanted });
    }
  });
}

test("a mount that stays stale is no missing file, and repeats within repeats do not multiply", async () => {
  let opens = 0;
  const turn = async (): Promise<void> => {
    opens += 1;
    throw failure("ESTALE", "open");
  };
  const disk = new FakeDisk("ordered", Date.now);
  const volume = withoutStaleNames(new FakeVolume(disk, "network", "reader", { ...UNDISTURBED, turn }));
  await assert.rejects(withoutStaleNames(volume).readSmall(volume.control("note")), { code: "ESTALE" });
  assert.equal(opens, 65);
});

test("an open that only the server refuses is repeated, and is never taken for a file that is gone", async () => {
  let refusalsLeft = 2;
  const refusing: FileCalls = {
    ...pool,
    read: () => (refusalsLeft-- > 0 ? Promise.reject(failure("EACCES", "read")) : Promise.resolve(1)),
  };
  const read = async () => await withCurrentSize(refusing, "pack").read(-1, Buffer.alloc(1), 0);
  assert.equal(await untilFresh(read), 1);
  refusalsLeft = Number.POSITIVE_INFINITY;
  await assert.rejects(read(), { code: "EACCES" });
  await assert.rejects(untilFresh(read), { code: "EACCES" });
});

test("a stale name that each retry keeps in the cache is left alone until it has expired", async () => {
  let askedMs = Number.POSITIVE_INFINITY;
  const read = async (): Promise<string> => {
    if (performance.now() - askedMs > 1_000) return "new";
    askedMs = performance.now();
    throw failure("ESTALE", "fsync");
  };
  assert.equal(await untilFresh(read), "new");
});

test("a file that is replaced during every pause is read by a repeat that follows at once", async () => {
  let calls = 0;
  let isCurrent = false;
  const read = async (): Promise<string> => {
    // The first calls lose their race against the other host.
    if (++calls > 20 && isCurrent) return "read";
    isCurrent = true;
    setImmediate(() => (isCurrent = false));
    throw failure("ESTALE", "fsync");
  };
  assert.equal(await untilFresh(read), "read");
});
