/** The attributes of symbolic links, and those that only a copy between hosts drops. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { ROOT } from "../../scripts/packages/contents.js";
import { runHere } from "../clients/in-process.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines, tempDir } from "../support/cli.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { startWorld } from "../support/world.js";
import { SET_NTACL, shell } from "./samples.js";

const skip = !(IS_ROOT && shell("/", "command -v setfattr || true")) && "needs root and setfattr";

test("a symbolic link keeps its system attributes, or is counted", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, local, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  const mirror = `file://${await tempDir(cleanup)}`;
  const env = { SAFEFILE_MIRROR_URL: mirror };
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url], uid: 0, env });
  const run = async (line: string): Promise<string> => {
    const { code, stderr } = await runHere(line.split(" "), { SAFEFILE_ADDRESS: address });
    assert.equal(code, 0, `${line}: ${stderr}`);
    return stderr;
  };
  const assertKept = (path: string) =>
    assert.equal(shell(volume, `getfattr -hn trusted.tag --absolute-names --only-values ${path}`), "red");
  shell(volume, "mkdir t; ln -s nowhere t/link; setfattr -hn trusted.tag -v red t/link");
  shell(local, "mkdir other; touch other/file; ln -s file other/link");
  for (const [outside, line, path] of [
    [":", "cp t/link uncaptured", "uncaptured"],
    [":", "snapshot create t good", "t/link"],
    ["rm t/link", "restore t --snapshot good", "t/link"],
    ["setfattr -hn trusted.tag -v blue t/link", "restore t --snapshot good", "t/link"],
    [":", "cp -r t copy", "copy/link"],
    [":", "mv copy moved", "moved/link"],
    [":", "ln -s elsewhere moved/link", "moved/link"],
    [":", `sync ${local}/other moved`, "moved/link"],
    [":", "mv moved/link single", "single"],
  ] as const) {
    shell(volume, outside);
    await run(line);
    assertKept(path);
  }
  await run(`export t -o ${local}/t.tar`);
  shell(local, "tar --xattrs --xattrs-include='*' -xf t.tar");
  assertKept(`${local}/t/link`);
  for (const line of [`import ${local}/t.tar in`, `get -r --links t ${local}/got`, `put -r --links ${local}/t put`])
    assert.match(await run(line), /1 entry (did not keep all|are not copied)/, line);
  await run("mirror wait");
  const rebuild = [`${ROOT}/dist/services/server/main.js`, "rebuild", `${local}/new`, "--from", mirror];
  execFileSync(process.execPath, rebuild, { stdio: "pipe" });
  assertKept(`${local}/new/t/link`);
});

test("a copy between hosts counts chosen owners and labels, and no default ones", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [{ volume, replica, client }, cwd] = await Promise.all([startWorld(cleanup), tempDir(cleanup)]);
  const countsOf = async (line: string, env = {}) => {
    const { stdout } = await exitsWith(0, ["--json", ...line.split(" ")], { ...replica, cwd, env });
    const { ownersNotCopied = 0, attributesNotCopied = 0, attributesUnread = 0 } = jsonLines(stdout).at(-1)!;
    return [ownersNotCopied, attributesNotCopied, attributesUnread];
  };
  const label = "setfattr -n security.selinux -v";
  shell(
    cwd,
    `mkdir t bare perl; ln -s $(command -v xargs ls) bare; ln -s $(command -v xargs ls perl) perl; ln -s t current
    touch t/{plain,owned,labelled,'wín\\=dows'}; ${label} u:r:home_t:s0 . t t/*`,
  );
  assert.deepEqual(await countsOf("sync current t"), [0, 0, 0]);
  assert.deepEqual(await countsOf("get -r t ordinary"), [0, 0, 0]);
  for (const root of [cwd, volume])
    shell(`${root}/t`, `chown 12 owned; ${label} u:r:key_t:s0 labelled; ${SET_NTACL} w*`);
  await client.captures.run("t");
  for (const line of ["get -r t chosen", "put -r t put"]) assert.deepEqual(await countsOf(line), [1, 2, 0], line);
  assert.deepEqual(await countsOf("sync t perl", { PATH: `${cwd}/perl` }), [1, 2, 0]);
  assert.equal(shell(volume, "stat -c %a perl/w*"), "600\n");
  assert.deepEqual(await countsOf("sync t bare", { PATH: `${cwd}/bare` }), [1, 0, 5]);
});
