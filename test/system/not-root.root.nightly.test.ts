import assert from "node:assert/strict";
import { chmod, chown, mkdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { CaptureState } from "@safefile/client";
import { run } from "../restore/jobs.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { type AclEntry, hand, rightsAt, setAcl } from "../support/rights.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

const SERVICE = 1234;
const TEAM = 2000;
const ENTRIES: readonly AclEntry[] = [
  ["owner", 6],
  ["user", 6, SERVICE],
  ["group", 4],
  ["mask", 6],
  ["others", 4],
];

test("a replica that cannot give files to other owners reports the actual owner, and keeps all other rights", {
  skip: process.getuid?.() !== 0 && "starting a replica as another user needs root",
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  await chown(volume, SERVICE, SERVICE);
  await mkdir(path.join(volume, "team"));
  await hand(path.join(volume, "team"), TEAM, 0o2777);
  const file = path.join(volume, "team/file");
  await writeFile(file, "text");
  await chmod(file, 0o664);
  await setAcl(file, "access", ENTRIES);
  const before = await rightsAt(file);
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], uid: SERVICE });
  const { client } = connect(cleanup, replica);

  const over = await client.write("team/file", Buffer.from("more"));
  const made = await client.write("team/new", Buffer.from("new"));
  const directory = await client.makeDirectory("team/made");
  const given = { uid: SERVICE, gid: SERVICE };
  assert.deepEqual(await rightsAt(file), { ...before, ...given });
  // The mode must not have the setgid bit, which would give later files the replica's group instead of the team's.
  assert.equal((await rightsAt(path.join(volume, "team/made"))).mode, "755");
  for (const result of [over, made, directory]) {
    const { path: name = "", uid, gid } = result.file ?? {};
    assert.deepEqual({ uid, gid }, given, name);
    const found = await client.stat(name);
    assert.deepEqual([found.uid, found.gid, found.externallyChanged], [SERVICE, SERVICE, false], name);
    const { uid: owner, gid: group } = await rightsAt(path.join(volume, name));
    assert.deepEqual({ uid: owner, gid: group }, given, name);
  }

  await symlink("file", path.join(volume, "team/link"));
  await client.remove("team/link");
  assert.equal((await client.undelete("team/link")).file?.uid, SERVICE);
  // A directory that is closed gets its mode after its files. One of another user fails alone.
  await client.write("team/made/in", Buffer.from("in"));
  await chmod(path.join(volume, "team/made"), 0o555);
  await client.snapshots.create("team", "closed");
  await chmod(path.join(volume, "team/made"), 0o755);
  await client.remove("team/made/in");
  await chmod(path.join(volume, "team"), 0o777);
  const { lines } = await run(client, { path: "team", tree: true, point: { case: "asOfSnapshot", value: "closed" } });
  const changed = lines.filter((line) => !line.startsWith("UNCHANGED"));
  assert.deepEqual(changed, ["FAILED team", "RESTORED team/made", "RESTORED team/made/in"]);
  assert.equal((await rightsAt(path.join(volume, "team/made"))).mode, "555");

  await chown(path.join(volume, "team/made"), 0, 0);
  await chmod(path.join(volume, "team/made"), 0o700);
  const locked = await client.history.download("team/made/in", { snapshot: "closed" });
  assert.equal(String(Buffer.from(await locked.bytes(2))), "in", "a snapshot does not need the live tree");
  // A capture stores what the replica may read, names the rest, and takes nothing for deleted that it cannot see.
  const at = (name: string): string => path.join(volume, "root", name);
  await mkdir(at("closed"), { recursive: true });
  for (const name of ["open", "closed/in"]) await writeFile(at(name), "text");
  await writeFile(at("secret"), "text", { mode: 0o600 });
  await client.captures.run("root");
  await chmod(at("closed"), 0o700);
  const { progress, problems } = await client.captures.run("root");
  const unread = new Set(problems.filter(({ reason }) => reason.includes("EACCES")).map((each) => each.path));
  assert.deepEqual([[...unread].sort(), progress?.entriesDeleted], [["root/closed", "root/secret"], 0n]);
  assert.equal(progress?.state, CaptureState.PARTIALLY_FAILED);
  for (const name of ["open", "closed/in"])
    assert.equal(Buffer.from((await client.readRevision(`root/${name}`, 1)).bytes).toString(), "text");
});
