import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { runReplicasAsRoot, startReplica } from "../support/replica.js";
import { type AclEntry, hand, rightsAt, setAcl } from "../support/rights.js";
import { tempVolume } from "../support/volume.js";
import { connect, startWorld, type World } from "../support/world.js";

// Only root may give a file any owner and group.
runReplicasAsRoot();

const TEAM = 2000;
const SOMEBODY = 1234;
const options = { skip: process.getuid?.() !== 0 && "giving files to other groups needs root" };

const cleanup = Cleanup.of({ after });
let world: World;
before(async () => {
  process.umask(0o022);
  world = await startWorld(cleanup);
});

const bytes = Buffer.from("text");
const at = (name: string) => path.join(world.volume, name);

const NAMED: readonly AclEntry[] = [
  ["owner", 7],
  ["user", 6, SOMEBODY],
  ["group", 5],
  ["namedGroup", 7, TEAM + 1],
  ["mask", 7],
  ["others", 0],
];
const PLAIN: readonly AclEntry[] = [
  ["owner", 7],
  ["group", 7],
  ["others", 1],
];
const MASKED: readonly AclEntry[] = [
  ["owner", 6],
  ["group", 7],
  ["mask", 4],
  ["others", 5],
];

/** Kinds of directories in which the tests make files, once by hand and once through the service. */
const DIRECTORIES: Readonly<Record<string, (directory: string) => Promise<void>>> = {
  plain: async () => {},
  setgid: (directory) => hand(directory, TEAM, 0o2775),
  "of another group": (directory) => hand(directory, TEAM, 0o775),
  "with a default ACL": (directory) => setAcl(directory, "default", NAMED),
  "with a default ACL that permission bits can say": (directory) => setAcl(directory, "default", PLAIN),
  "setgid, with a strict mask": async (directory) => {
    await hand(directory, TEAM, 0o2770);
    await setAcl(directory, "default", MASKED);
  },
};

/** Every way to make the file or directory `made` through the service. */
const MADE: Readonly<Record<string, (client: SafefileClient, made: string) => Promise<unknown>>> = {
  written: (client, made) => client.write(made, bytes),
  appended: (client, made) => client.append(made, bytes),
  uploaded: (client, made) => client.upload(made, Buffer.alloc(100_000, "text")),
  transacted: (client, made) => client.transaction((tx) => tx.write(made, bytes).write(`${made}-too`, bytes)),
};

for (const [kind, prepare] of Object.entries(DIRECTORIES)) {
  test(`a file made in a directory ${kind} has the same rights as one made by hand`, options, async () => {
    const { client } = world;
    await mkdir(at(kind));
    await prepare(at(kind));
    await writeFile(at(`${kind}/by-hand`), "text");
    await mkdir(at(`${kind}/directory/by/hand`), { recursive: true });
    await writeFile(at(`${kind}/directory/by/hand/file`), "text");
    const file = await rightsAt(at(`${kind}/by-hand`));
    const directory = await rightsAt(at(`${kind}/directory`));
    for (const [way, make] of Object.entries(MADE)) {
      await make(client, `${kind}/${way}`);
      assert.deepEqual(await rightsAt(at(`${kind}/${way}`)), file, way);
      await make(client, `${kind}/in-${way}/by/service/file`);
      assert.deepEqual(
        await rightsAt(at(`${kind}/in-${way}/by/service/file`)),
        await rightsAt(at(`${kind}/directory/by/hand/file`)),
        `${way}, in new directories`,
      );
      for (const parent of ["", "/by", "/by/service"])
        assert.deepEqual(await rightsAt(at(`${kind}/in-${way}${parent}`)), directory, `the parents of one ${way}`);
    }
    await client.makeDirectory(`${kind}/made`);
    assert.deepEqual(await rightsAt(at(`${kind}/made`)), directory);
    await client.makeDirectory(`${kind}/deep/er`);
    for (const made of ["deep", "deep/er"]) assert.deepEqual(await rightsAt(at(`${kind}/${made}`)), directory, made);

    // A requested mode has the same effect as a chmod.
    await writeFile(at(`${kind}/chmod`), "text");
    await hand(at(`${kind}/chmod`), file.gid, 0o640);
    await client.write(`${kind}/asked`, bytes, { mode: 0o640 });
    assert.deepEqual(await rightsAt(at(`${kind}/asked`)), await rightsAt(at(`${kind}/chmod`)));
  });
}

test("files below the root inherit its group and ACL, but the service's own files do not", options, async (t) => {
  const own = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(own), startRedis({ cleanup: own })]);
  await hand(volume, TEAM, 0o2775);
  await setAcl(volume, "default", NAMED);
  // Directories as an earlier version made them, which did not care about inherited rights.
  await mkdir(path.join(volume, ".safefile/staging"), { recursive: true });
  await mkdir(path.join(volume, "plain"));
  await hand(path.join(volume, "plain"), 0, 0o755);
  await setAcl(path.join(volume, "plain"), "default", []);
  const { client } = connect(own, await startReplica({ cleanup: own, volume, redis: [redis.url] }));
  for (const directory of [".", "plain"]) {
    await writeFile(path.join(volume, directory, "by-hand"), "text");
    const byHand = await rightsAt(path.join(volume, directory, "by-hand"));
    for (const [way, make] of Object.entries(MADE)) {
      const made = path.join(directory, way);
      await make(client, made);
      assert.deepEqual(await rightsAt(path.join(volume, made)), byHand, made);
    }
  }
});

/** Every way to change `file` that must keep its owner, group, permission bits, ACL and extended attributes. */
const CHANGES: Readonly<Record<string, (client: SafefileClient, file: string) => Promise<unknown>>> = {
  write: (client, file) => client.write(file, Buffer.from("more")),
  append: (client, file) => client.append(file, bytes),
  patch: (client, file) => client.patch(file, [{ offset: 0, data: bytes }]),
  upload: (client, file) => client.upload(file, Buffer.alloc(100_000, "more")),
  "change of attributes": (client, file) => client.setAttributes(file, { setXattrs: { more: bytes } }),
  transaction: (client, file) => client.transaction((tx) => tx.write(file, bytes).write(`${file}-too`, bytes)),
  rollback: (client, file) => client.rollback(file, 2),
};

test("a change keeps the owner, group, permission bits, ACL and user attributes of a file", options, async () => {
  const { client, volume } = world;
  for (const [kind, change] of Object.entries(CHANGES)) {
    const file = `kept-${kind}`;
    await writeFile(path.join(volume, file), "text");
    await hand(at(file), TEAM, 0o660);
    await setAcl(at(file), "access", NAMED);
    await client.setAttributes(file, { setXattrs: { note: bytes } });
    const before = await rightsAt(at(file));
    await change(client, file);
    assert.deepEqual(await rightsAt(at(file)), before, kind);
    assert.deepEqual(Buffer.from((await client.stat(file)).xattrs.note as Uint8Array), bytes, kind);
    assert.equal((await client.stat(file)).externallyChanged, false, kind);

    // Rights that are set from outside are kept by later changes.
    await setAcl(at(file), "access", MASKED);
    assert.equal((await client.stat(file)).externallyChanged, true, kind);
    const after = await rightsAt(at(file));
    await client.write(file, Buffer.from("last"));
    assert.deepEqual(await rightsAt(at(file)), after, kind);
  }
});

test("a moved tree keeps the owners and rights of its directories", options, async () => {
  const { client } = world;
  await mkdir(at("tree/below"), { recursive: true });
  await hand(at("tree"), TEAM, 0o2770);
  await setAcl(at("tree/below"), "default", NAMED);
  await client.write("tree/file", bytes);
  const before = [await rightsAt(at("tree")), await rightsAt(at("tree/below")), await rightsAt(at("tree/file"))];
  await client.move("tree", "moved");
  const moved = [await rightsAt(at("moved")), await rightsAt(at("moved/below")), await rightsAt(at("moved/file"))];
  assert.deepEqual(moved, before);
});
