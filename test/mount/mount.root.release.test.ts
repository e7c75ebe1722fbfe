import assert from "node:assert/strict";
import { test } from "node:test";
import { FILES_USUAL, RealTree } from "../../bench/trees/real-tree.js";
import { Cleanup } from "../support/cleanup.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { Host, whyNoMount } from "./host.js";

const PROGRAMS = `
  find tree -name '*.json' -exec chmod 440 {} + -o -name '*.mjs' -exec chmod 755 {} +
  git init -q repository; cp -r tree/0/[a-d]* repository; cd repository
  commit() { git add -A; git -c user.name=a -c user.email=a@example.com commit -qm "$1"; }
  commit first; git gc -q; date >later; commit second; cd ..
  sqlite3 base.db 'create table t as select value as id, hex(randomblob(100)) as text from generate_series(1, 50000);
    create index texts on t (text)'`;
const QUERY = "pragma integrity_check; select count(*), max(text) from t";

test("a real tree in the mount", { skip: whyNoMount("rsync", "git", "sqlite3"), timeout: 1_500_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  new RealTree().write(`${volume}/tree`, FILES_USUAL);
  giveToOrdinaryUser(volume);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url] });
  const killed = await start();
  const frozen = await start();
  const last = await start();
  const host = await Host.start(cleanup, {
    SAFEFILE_ADDRESS: [killed, frozen, last].map((each) => each.address).join(),
  });
  await host.run(`cd ${volume}; ${PROGRAMS}; ln -s .. tree/up`);
  const { snapshots } = connect(cleanup, last).client;
  await snapshots.create("", "s");
  const past = "past/snapshots/s";
  const mounted = async (work: (mount: Awaited<ReturnType<Host["mount"]>>) => Promise<void>): Promise<void> => {
    const mount = await host.mount();
    await work(mount).finally(() => host.run("fusermount -uz past"));
    assert.equal((await mount.ended).stderr.trimEnd().split("\n").length, 1, mount.stderr);
  };

  await t.test("diff finds no difference, rsync gets the same modes and times, and git and sqlite3 read", () =>
    mounted(async () => {
      assert.equal(await host.run(`diff -r --no-dereference ${volume}/tree ${past}/tree`), "");
      await host.run(`rsync -a ${past}/tree/ copy`);
      assert.equal(await host.describe("copy"), await host.describe(`${volume}/tree`));
      assert.equal(
        await host.run(`cd ${past}/repository; git fsck --full --strict; git log --format=%s`),
        "second\nfirst\n",
      );
      const query = (directory: string) => host.run(`sqlite3 ${directory}/base.db '${QUERY}'`);
      assert.match(await query(past), /^ok\n50000\|/);
      assert.equal(await query(past), await query(volume));
    }),
  );

  await t.test("a file of five times the cache passes through a bounded memory", async () => {
    await host.run(`cd ${volume}; mkdir large; truncate -s 640M large/file; echo end >>large/file`);
    await snapshots.create("large", "large");
    await mounted(async (mount) => {
      await host.run(`cmp ${volume}/large/file past/snapshots/large/large/file`);
      t.diagnostic(`the mount's peak of memory: ${mount.count("status", "VmHWM") >> 10} MiB`);
      assert.ok(mount.count("status", "VmHWM") < 400 * 1024);
    });
  });

  const grep = (top: string) => `cd ${top}; grep -rc --line-buffered function tree`;
  const sorted = (lines: string) => lines.split("\n").sort();
  // A host that dies closes no connection, and neither does a frozen process.
  for (const [replica, signal] of [
    [killed, "SIGKILL"],
    [frozen, "SIGSTOP"],
  ] as const)
    await t.test(`grep has the same result when its replica gets ${signal} meanwhile`, () =>
      mounted(async () => {
        const search = await host.start("sh", "-c", grep(past)).prints(/(.*\n){500}/y);
        replica.signal(signal);
        assert.ok(sorted(search.stdout).length < 4_000);
        const { code, stdout, stderr } = await search.ended;
        assert.deepEqual([code, stderr], [0, ""]);
        assert.deepEqual(sorted(stdout), sorted(await host.run(grep(volume))));
      }),
    );
});
