/** A replay on a volume that has too little space for all acknowledged changes. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { UnfinishedReplayError } from "../../../services/storage/recovery/unfinished.js";
import { ioError, type Tamper, toRemove, toWrite } from "../../support/core.js";
import { beforeCut } from "./after-cut.js";

const LARGE = "large ".repeat(5_000);

/** A volume that has space for small files only, until `empty` is called. */
function fullVolume(): { tamper: Tamper; empty(): void } {
  let spaceBytes = 1_000;
  return {
    empty: () => {
      spaceBytes = Number.POSITIVE_INFINITY;
    },
    tamper: {
      create: async (real, name) => {
        const handle = await real.create(name);
        const fillReal = handle.fill.bind(handle);
        handle.fill = async (bytes, attributes) => {
          if (bytes.length > spaceBytes) throw ioError("ENOSPC");
          return await fillReal(bytes, attributes);
        };
        return handle;
      },
    },
  };
}

const unfinished = async (replay: Promise<unknown>): Promise<UnfinishedReplayError> => {
  const error: unknown = await replay.then(
    () => assert.fail("the replay ended"),
    (failure: unknown) => failure,
  );
  assert(error instanceof UnfinishedReplayError, String(error));
  return error;
};

test("I1/I11: on a full volume, a replay repairs what there is room for, and the rest once there is more room", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  for (const name of ["large", "small", "here"]) await core.write(name, "old");
  disk.sync();
  await core.write("large", LARGE);
  await core.write("small", "new");
  await core.changeAll([toWrite("there", LARGE), toRemove("here")]);
  const root = await disk.cut();
  const read = (name: string): string => readFileSync(path.join(root, name), "utf8");
  const volume = fullVolume();
  const next = await found(root, volume);

  const { code, paths, message } = await unfinished(next.replay.runIfNeeded());
  assert.deepEqual([code, paths.toSorted()], ["ENOSPC", ["here", "large", "there"]]);
  assert.match(message, /is full \(ENOSPC\): free space on it, so that "\w+" and 2 more can be brought back/);
  assert.deepEqual([read("small"), read("large")], ["new", "old"]);
  assert.equal(read("here"), "old", "a file is at one of its names while it cannot be moved");
  assert.deepEqual(readdirSync(path.join(root, ".safefile/staging", next.incarnation.id)), []);

  // Another program changes a file while the volume is full.
  writeFileSync(path.join(root, "small"), "outside");
  assert.equal((await unfinished(next.replay.runIfNeeded())).paths.length, 3);
  volume.empty();
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 4, republished: 4, leftOut: 0 });
  assert.deepEqual([read("large"), read("there"), read("small")], [LARGE, LARGE, "outside"]);
  assert(!readdirSync(root).includes("here"));
  assert.equal(await next.replay.runIfNeeded(), undefined);
  assert.equal((await next.write("large", "newer")).record?.changes[0]?.revision, 3);
});

test("I1/I11: a replay frees the unused space of dead replicas' journals, but none of their records", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  await core.write("file", "old");
  disk.sync();
  const zeros = Buffer.alloc(3_000);
  await core.write("file", zeros);
  const root = await disk.cut();
  const journal = path.join(root, ".safefile/journal", core.incarnation.id, "00000001.log");
  const beforeBytes = statSync(journal).size;
  const next = await found(root, fullVolume());
  assert.deepEqual((await unfinished(next.replay.runIfNeeded())).paths, ["file"]);
  assert(beforeBytes - statSync(journal).size > 200_000, `${beforeBytes} bytes, and then ${statSync(journal).size}`);

  const last = await found(root);
  assert.equal((await last.replay.runIfNeeded())?.republished, 1);
  assert.deepEqual(readFileSync(path.join(root, "file")), zeros);
  assert.equal((await last.rebuild.run()).revisions, 2);
});
