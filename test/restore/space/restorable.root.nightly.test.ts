/**
 * What counts as protected can be restored by a replica that is not root, or `status` says beforehand that it cannot.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { test } from "node:test";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { MAIN, NODE, outputOf } from "../../support/cli.js";
import { ORDINARY_USER } from "../../support/ordinary-user.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { connect } from "../../support/world.js";
import { assertTree, planOf, run as runJob, treeOf } from "../jobs.js";

test("a replica that is not root", { skip: whyNoDisk("xfs") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "xfs").live;
  const replica = await startReplica({ cleanup, volume, redis: [(await startRedis({ cleanup })).url] });
  const shell = (script: string, user = ORDINARY_USER) =>
    execFileSync("sh", ["-ec", script], { cwd: volume, ...user }).toString();
  const run = (words: string, expected = 0) => outputOf(expected, words, replica);
  const comesBack = async (top: string, ...accidents: string[]) => {
    const good = await treeOf(`${volume}/${top}`);
    await run(`snapshot create ${top} ${top}`);
    assert.doesNotMatch(await run(`status ${top} --check`), /WARNING/);
    for (const accident of accidents) {
      shell(accident);
      await run(`restore ${top} --snapshot ${top} --delete-extra --keep-times`);
      await assertTree(`${volume}/${top}`, good);
    }
  };

  await t.test("restores below a project quota, and the files belong to the project", async () => {
    shell("mkdir team; chattr -p 7 +P team; cd team; mkdir d; seq 70 | split -l 1; echo b > d/b; ln d/b c; ln -s c l");
    await comesBack("team", "rm team/x*", "rm -r team/*; touch team/extra");
    shell("rm team/xaa");
    await run("restore team/xaa");
    assert.match(shell("lsattr -dp team/x* team/d team/d/b"), /^( +7 .*\n)+$/);
    assert.match(shell("lsattr -d team/d"), /P/);
  });

  await t.test("restores after chmod -R 644", async () => {
    shell("mkdir -p docs/a/b; echo 1 > docs/a/b/1; echo 2 > docs/2; chmod -R 750 docs");
    await comesBack("docs", "touch docs/a/extra; find docs -depth -exec chmod 644 {} +", "chmod 0 docs/a");
    shell("chmod 644 docs");
    assert.match(await run("restore docs --snapshot docs --dry-run", 7), /cannot list what is below/);
    assert.equal(shell("stat -c %a docs"), "644\n");
  });

  await t.test("reports each closed directory whose mode an applied plan restores", async () => {
    shell("mkdir -p nested/a/b; echo 1 > nested/a/b/1; chmod -R 750 nested");
    await run("snapshot create nested nested");
    shell("chmod 644 nested/a/b nested/a nested");
    const [planId] = /[0-9A-Z]{26}/.exec(await run("restore nested --snapshot nested --dry-run --json", 7)) ?? [];
    const { lines } = await runJob(connect(cleanup, replica).client, planOf(planId!));
    assert.equal(shell("stat -c %a nested/a/b"), "750\n");
    assert.deepEqual(lines, [
      "LEFT nested",
      "LEFT nested/a/b/1",
      "RESTORED nested",
      "RESTORED nested/a",
      "RESTORED nested/a/b",
    ]);
  });

  await t.test("names a directory that it could not restore", async () => {
    shell("mkdir foreign; echo a > foreign/a", { uid: 0, gid: 0 });
    await run("capture foreign");
    assert.match(await run("status foreign"), /^WARNING +files in foreign cannot be restored: .* may not write/m);
    assert.match(await run("status foreign --json"), /"safe": ?false/);
  });

  await t.test("counts a parent that it has made as protected, unless another program changes its mode", async () => {
    await run("put - made/deep/file");
    await run("status made --check");
    shell("chmod 700 made/deep; mkdir made/other");
    assert.match(await run("status made --check", 8), /2 unprotected/);
  });

  await t.test("warns of a cure that would not fit, and asks before it drops anything", async () => {
    shell("mkdir films; echo a > films/a");
    await run("snapshot create films films");
    shell("head -c 130M /dev/urandom > films/a");
    assert.match(await run(`doctor ${volume}`), /would need\s+--make-room/);
    const words = "restore films --snapshot films --make-room";
    assert.match(await run(words, 2), /give --yes/);
    const [planId] = /[0-9A-Z]{26}/.exec(await run(`${words} --dry-run --json`)) ?? [];
    assert.match(await run(`apply-plan ${planId}`, 2), /give --yes/);
    const env = { ...process.env, SAFEFILE_ADDRESS: replica.address };
    const answering = (input: string) =>
      spawnSync("script", ["-qec", `'${NODE}' '${MAIN}' ${words}`, "/dev/null"], { input, env }).stdout.toString();
    assert.match(answering("no\n"), /would drop the unstored content of films\/a.*Nothing was changed/s);
    assert.match(answering("yes\n"), /dropped the unstored content of films\/a \(130/);
    assert.equal(shell("cat films/a"), "a\n");
  });
});
