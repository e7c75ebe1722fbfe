import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chownSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { Guarded } from "../system/guarded.js";
import { GO_SCRIPT, Host, whyNoMount } from "./host.js";

const RULES = `
permit (principal in Safefile::Group::"all", action, resource);
permit (principal in Safefile::Group::"web", action, resource in Safefile::Path::"teams/web");`;

const TREE = String.raw`
  mkdir -p teams/web/empty teams/web/$'d\xfc' teams/db; cd teams; echo secret >db/key; cd web
  echo one >index.html; : >nothing; printf '#!/bin/sh\necho ran' >run; chmod 750 run; setfattr -n user.tag -v blue run
  for name in $'Fe\xcc\x81vrier' Février $'gr\xfcn' $'Icon\r' $'a\nb' $'\xef\xbf\xbdE9\xef\xbf\xbd' $'d\xfc/in'; do echo "$name" >"$name"; done
  ln -s $'gr\xfcn' link; ln -s /nowhere dangling; echo both >first; ln first empty/../$'d\xfc'/second
  head -c 20000000 /dev/urandom >large; touch -d '1960-01-01 00:00:00.123456789' nothing; chmod 500 empty`;

const MiB = 2 ** 20;

test("the past as a directory", { skip: whyNoMount("rsync", "setfattr"), timeout: 900_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, RULES, { all: ["all"], web: ["web"] });
  const { volume } = guarded;
  const first = await guarded.start();
  const second = await guarded.start();
  const client = cleanup.closing(new SafefileClient({ address: second.address, token: "all" }));
  const host = await Host.start(cleanup, { SAFEFILE_ADDRESS: `${first.address},${second.address}`, TZ: "Asia/Tokyo" });
  await host.run(`echo all >all; echo web >web; cd ${volume}; ${TREE}`);
  chownSync(`${volume}/teams/web/first`, 12, 34);
  const source = await host.describe(`${volume}/teams/web`);
  await client.snapshots.create("", "whole");
  await client.snapshots.create("teams/web", "web", { labels: { branch: "fix/a", run: "7" } });
  const then = new Date();
  await host.run(`cp -a ${volume}/teams/web source`);
  await client.write("teams/web/index.html", "two\n");
  await client.remove("teams/web/nothing");
  let mount = await host.mount("--token-file", "all");
  const web = "past/snapshots/web/teams/web";

  await t.test("a read in the middle of a large file fetches that range", async () => {
    const before = mount.count("io", "rchar");
    const part = "bs=1000 skip=9000 count=3 status=none";
    await host.run(`cmp <(dd if=${web}/large ${part}) <(dd if=source/large ${part})`);
    assert.ok(mount.count("io", "rchar") - before < 2 * MiB);
  });

  await t.test("odd names are found without a listing, by their own bytes only", async () => {
    assert.equal(await host.run(String.raw`cat ${web}/$'d\xfc/in'`), "d\xfc/in\n");
    assert.equal(
      await host.run(String.raw`cat past/snapshots/whole/teams/web/$'Fe\xcc\x81vrier'`),
      "Fe\xcc\x81vrier\n",
    );
    assert.match(await host.fails(`cat ${web}/gr\ufffdFC\ufffdn`), /No such file/);
  });

  await t.test("a file and a directory can be flushed", async () => {
    await host.run(`sync ${web}/index.html ${web}`);
  });

  await t.test("a directory that is named after a label has the snapshots with that label", async () => {
    assert.equal(
      await host.run("cd past/snapshots; echo run=7/* run=7/branch=fix%2Fa/*; ls run=8"),
      "run=7/web run=7/branch=fix%2Fa/web\n",
    );
    assert.equal(await host.run(`cat past/snapshots/run=7/web/teams/web/index.html ${web}/index.html`), "one\none\n");
    assert.match(await host.fails("ls past/snapshots/run=7/whole"), /No such file/);
  });

  await t.test("snapshots, captures and times have the tree as it was", async () => {
    assert.equal(await host.run("ls past past/at"), "past:\nat\ncaptures\nsnapshots\n\npast/at:\n");
    assert.equal(await host.run("cd past/snapshots; ls . web/teams"), ".:\nweb\nwhole\n\nweb/teams:\nweb\n");
    const [capture] = (await host.run("ls past/captures")).split("\n");
    const inTokyo = new Date(then.getTime() + 9 * 3_600_000).toISOString().slice(11, -1);
    for (const point of ["snapshots/web", `captures/${capture}`, `at/${then.toISOString()}`, `at/${inTokyo}`]) {
      assert.equal(await host.describe(`past/${point}/teams/web`), source, point);
      await host.run(`diff -r --no-dereference source past/${point}/teams/web`);
    }
    assert.equal(await host.run("cat past/at/0s/teams/web/index.html"), "two\n");
    for (const name of ["soon", "tomorrow"]) assert.match(await host.fails(`ls past/at/${name}`), /No such file/);
    await mount.prints(/at\/soon: That is no time.*at\/tomorrow: That time lies in the future/s);
  });

  await t.test("copies get hard links and extended attributes, programs run, and nothing can be changed", async () => {
    await host.run(`rsync -aHX ${web}/ copy; test copy/first -ef copy/d?/second`);
    assert.equal(await host.run(`getfattr --only-values -n user.tag copy/run; ${web}/run`), "blueran\n");
    for (const change of ["touch new", "echo >>index.html", "rm run", "chmod 0 run", "mkdir new"])
      assert.match(await host.fails(`cd ${web}; ${change}`), /Read-only file system/);
  });

  await t.test("a new snapshot appears, and one that takes the name of another is not mixed with it", async () => {
    await host.fails("ls past/snapshots/new");
    await client.snapshots.create("teams", "new");
    const inside = host.start("sh", "-c", "cd past/snapshots/new/teams; echo in; read _; cat web/index.html");
    await inside.prints(/in/);
    await client.snapshots.delete("new");
    await client.write("teams/web/index.html", "three\n");
    await client.snapshots.create("teams", "new");
    inside.child.stdin?.end("\n");
    assert.match((await inside.ended).stderr, /Stale file handle/);
    assert.equal(
      await host.run("ls past/snapshots >/dev/null; cat past/snapshots/new/teams/web/index.html"),
      "three\n",
    );
  });

  await t.test("what a capture has left out gives errors and lines in the log, and the rest is there", async () => {
    await host.run(`mkdir ${volume}/part; echo fine >${volume}/part/open`);
    await host.run(`mkdir -m 700 ${volume}/part/taken; echo old >${volume}/part/taken/old`);
    await client.snapshots.create("part", "earlier");
    chownSync(`${volume}/part/taken`, 0, 0);
    writeFileSync(`${volume}/part/closed`, "root's", { mode: 0o600 });
    mkdirSync(`${volume}/part/locked`, { mode: 0o700 });
    await client.snapshots.create("part", "part");
    const part = "past/snapshots/part/part";
    assert.match(await host.fails(`cat ${part}/closed`), /Input\/output error/);
    assert.match(await host.fails(`ls ${part}/locked`), /Input\/output error/);
    const { stdout, stderr } = await host.try(`ls ${part}/taken`);
    assert.equal(stdout, "old\n");
    assert.match(stderr, /reading directory.*Input\/output error/);
    assert.match(await host.fails(`cat ${part}/locked/any`), /Input\/output error/);
    assert.match(await host.fails(`cp -r ${part} .`), /closed.*Input\/output error/);
    assert.equal(await host.run("cat part/open; test ! -e part/closed"), "fine\n");
    await mount.prints(/snapshots\/part\/part\/closed: .*captured/);
  });

  await t.test("a damaged file gives an error and a line in the log", async () => {
    await host.run(`mkdir ${volume}/hurt; head -c 300000 /dev/urandom >${volume}/hurt/file`);
    await client.snapshots.create("hurt", "hurt");
    const piece = readFileSync(`${volume}/hurt/file`).subarray(150_000, 150_032);
    const stored = readdirSync(`${volume}/.safefile`, { recursive: true, withFileTypes: true })
      .flatMap((entry) => (entry.isFile() ? `${entry.parentPath}/${entry.name}` : []))
      .filter((file) => /\/(packs|objects)\//.test(file));
    const holders = stored.filter((file) => readFileSync(file).includes(piece));
    assert.notDeepEqual(holders, []);
    for (const file of holders) {
      const bytes = readFileSync(file);
      writeFileSync(file, bytes.fill(0, bytes.indexOf(piece), bytes.indexOf(piece) + 32));
    }
    const { code, stdout, stderr } = await host.try("cat past/snapshots/hurt/hurt/file");
    assert.deepEqual([code, stdout.length], [1, 0]);
    assert.match(stderr, /Input\/output error/);
    await mount.prints(/snapshots\/hurt\/hurt\/file: .*(digest|damaged)/);
  });

  await t.test("fusermount -u ends it, and so does a signal while a program is inside", async () => {
    await host.run("fusermount -u past");
    assert.equal((await mount.ended).code, 0);
    mount = await host.mountByCommand("--token-file", "all");
    await host.start("sh", "-c", `cd ${web}; echo in; read _`).prints(/in/);
    mount.child.kill("SIGINT");
    assert.deepEqual([(await mount.ended).code, host.isMounted()], [0, false]);
  });

  await t.test("it refuses a directory with files, and a caller without a token", async () => {
    assert.match(await host.fails("safefile-mount --token-file all source"), /source is not empty/);
    assert.match(await host.fails("safefile-mount past"), /a caller without a name/);
    assert.match(await host.fails("safefile-mount --address '' past"), /give it a value/);
  });

  await t.test("a caller with rights to one tree sees only that, also when a replica dies", async () => {
    const profile = `{ profiles: { web: { addresses: ["${first.address}", "${second.address}"], tokenFile: ../../web } } }`;
    await host.run(`mkdir -p .config/safefile; echo '${profile}' >.config/safefile/config.yaml`);
    mount = await host.mountByCommand("--profile", "web");
    assert.equal(await host.run("cd past/snapshots; echo *"), "new web whole\n");
    for (const point of ["snapshots/whole", "snapshots/new", "at/now"]) {
      assert.equal(await host.run(`cd past/${point}; find . -maxdepth 2`), ".\n./teams\n./teams/web\n");
      assert.match(await host.fails(`cat past/${point}/teams/db/key`), /No such file/);
    }
    await first.kill();
    await host.run("diff -r --no-dereference source past/snapshots/whole/teams/web");
    mount.child.kill("SIGTERM");
    await mount.ended;
    assert.equal(host.isMounted(), false);
  });
});

test("the Go sources are formatted", { skip: whyNoMount() }, () => {
  execFileSync(GO_SCRIPT, ["format"]);
});
