/** A program on one host of GlusterFS, and a replica on the other, whose caches hide the program's writes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import type { Intent } from "../../services/model/operation-request.js";
import { etagOf } from "../../services/storage/protocol/heads.js";
import { GlusterFs } from "../network/glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "../network/shared-volume.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { refusal, type Tamper, toRemove, toWrite, World } from "../support/core.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { revisionsOf, toChmod, watchKept } from "./programs.js";
import { Sqlite } from "./sqlite.js";

const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

test("I4: on GlusterFS a change keeps what a program on another host writes", { skip, timeout: 120_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [own, theirs] = await newDirectory((await mountOnTwoHosts(cleanup, GlusterFs.start)).volume);
  const tamper: Tamper = {};
  const core = await new World(cleanup, own, await startRedis({ cleanup })).core({
    tamper,
    config: { volumeKind: "network" },
  });
  const keptSince = watchKept(t, own, core);
  const append = (path: string) => fs.appendFileSync(`${theirs}/${path}`, " theirs");
  const changes: Record<string, (path: string) => Intent[]> = {
    write: (path) => [toWrite(path, "new")],
    transaction: (path) => [toWrite(path, "new"), toWrite("other", "new")],
    deletion: (path) => [toRemove(path)],
  };
  for (const [name, intentsOf] of Object.entries(changes)) {
    await core.write(`${name}-early`, "old");
    append(`${name}-early`);
    await core.changeAll(intentsOf(`${name}-early`));
    assert.ok((await revisionsOf(core, `${name}-early`)).includes("old theirs"), name);

    const path = `${name}-late`;
    await core.write(path, "old");
    tamper.rename = (real, source, target) => {
      if ([source, target].some(({ at }) => at.endsWith(`/${path}`))) append(path);
      return real.rename(source, target);
    };
    await core.changeAll(intentsOf(path));
    delete tamper.rename;
    await core.batons.kept.passAllOn();
    assert.deepEqual(keptSince(), ["old theirs"], name);
  }

  const etag = etagOf((await core.write("conditional", "old")).operation);
  append("conditional");
  assert.equal((await refusal(core.write("conditional", "new", "", { etag }))).reason, "PRECONDITION_FAILED");

  await core.write("open", "old");
  const fd = fs.openSync(`${theirs}/open`, "a");
  for (const mode of [0o600, 0o640]) await core.changeAll([toChmod("open", mode)]);
  fs.writeSync(fd, " later");
  fs.closeSync(fd);
  await core.write("open", "new");
  assert.equal((await revisionsOf(core, "open"))[1], "old later");
});

test("I4: on GlusterFS a restore leaves a database and a log to programs on another host", {
  skip: skip || Sqlite.whyNot,
  timeout: 180_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, theirs] = await newDirectory((await mountOnTwoHosts(cleanup, GlusterFs.start)).volume);
  const { address } = await startReplica({ cleanup, volume, redis: [(await startRedis({ cleanup })).url], uid: 0 });
  const run = (args: string[], stdin?: string) => safefile(args, { address, ...(stdin && { stdin }) });
  fs.mkdirSync(`${theirs}/app`);
  const database = await Sqlite.open(cleanup, `${theirs}/app/shop.db`, "wal");
  await database.insert();
  assert.equal((await run(["snapshot", "create", "app", "monday"])).code, 0);
  await database.insert();
  const { code, stderr } = await run(["restore", "app", "--snapshot", "monday"]);
  assert.equal(code, 7, stderr);
  assert.match(stderr, /holds a lock on app\/shop\.db/);
  await database.insert();
  assert.deepEqual(await database.end(), { integrity: "ok", inserts: 3 });

  assert.equal((await run(["put", "-", "app.log"], "old\n")).code, 0);
  const fd = fs.openSync(`${theirs}/app.log`, "a");
  assert.equal((await run(["append", "app.log"], "ours\n")).code, 0);
  fs.writeSync(fd, "later\n");
  fs.closeSync(fd);
  assert.equal((await run(["cat", "app.log"])).stdout, "old\nours\nlater\n");
});
