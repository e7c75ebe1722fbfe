/** `safefile token`. test/install/production.root.release.test.ts sees running replicas follow it. */
import assert from "node:assert/strict";
import {
  chmod,
  chown,
  type FileHandle,
  link,
  lstat,
  open,
  readdir,
  readFile,
  stat,
  symlink,
  writeFile,
} from "node:fs/promises";
import test, { type TestContext } from "node:test";
import { Identities } from "../../services/access/identities.js";
import { KeyServers } from "../../services/access/key-servers.js";
import { readNamed } from "../../services/config/named-files.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, tempDir } from "../support/cli.js";
import { runHere } from "./in-process.js";

const OLD = `{ name: old, sha256: "${"a".repeat(64)}" }`;

async function setUp(t: TestContext, text?: string | Buffer) {
  const dir = await tempDir(Cleanup.of(t));
  const file = `${dir}/identities.yaml`;
  if (text !== undefined) await writeFile(file, text);
  const token = (...args: string[]) => runHere(["token", ...args, "--identity-file", file], {});
  const done = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await token(...args);
    assert.equal(code, 0, stderr);
    return stdout.trim();
  };
  /** As a replica reads the file. */
  const callerOf = async (secret: string) => {
    const servers = new KeyServers({ failed: assert.fail, works: () => undefined });
    return await (await Identities.read(file, readNamed, servers)).callerOf(secret);
  };
  const refused = async (args: string[], exitCode: number, says: RegExp): Promise<void> => {
    const state = async () => [await readFile(file), await readdir(dir)];
    const before = await state();
    const { code, stdout, stderr } = await token(...args);
    assert.deepEqual([code, stdout], [exitCode, ""], stderr);
    assert.match(stderr, says);
    assert.deepEqual(await state(), before);
  };
  return { dir, file, token, done, callerOf, refused };
}

test("a token names its caller from create to revoke, and the file has only its hash", async (t) => {
  const { dir, file, done, callerOf } = await setUp(t);
  const first = await done("create", "007", "--group", "true", "--expires", "90d");
  assert.equal(await done("create", "007", "--another", "-o", `${dir}/second`), "");
  const second = (await readFile(`${dir}/second`, "utf8")).trim();
  assert.equal((await stat(`${dir}/second`)).mode & 0o777, 0o600);
  assert.deepEqual(await callerOf(first), { identity: "token:007", groups: ["true"] });
  assert.doesNotMatch(await readFile(file, "utf8"), new RegExp(`${first}|${second}`));

  const [{ id, expireTime }, other] = jsonLines(await done("list", "--json")) as [Record<string, string>, object];
  assert.equal(Math.round((Date.parse(expireTime!) - Date.now()) / 3_600_000), 90 * 24);
  assert.partialDeepStrictEqual(other, { name: "007", groups: [], expireTime: null, expired: false });
  await done("revoke", "007", "--id", id!);
  await assert.rejects(callerOf(first), /does not know the token/);
  assert.equal((await callerOf(second)).identity, "token:007");
  const third = await done("create", "007", "--another");
  await done("revoke", "007");
  for (const each of [second, third]) await assert.rejects(callerOf(each), /does not know the token/);
  assert.equal(await done("list"), "");
});

test("a change keeps comments, other entries, mode, owner and a link to the file", async (t) => {
  const { dir, file, done } = await setUp(t);
  const text = `# ours\ntokens:\n  - ${OLD} # nightly\ngroups:\n  - { name: ops, identities: [ token:new ] }\n`;
  await writeFile(`${dir}/real`, text);
  await symlink("real", file);
  await chmod(file, 0o640);
  if (process.geteuid?.() === 0) await chown(file, 12, 34);
  const rights = async () => stat(file).then(({ mode, uid, gid }) => [mode, uid, gid]);
  const before = await rights();
  await done("create", "new");
  assert.match(await done("list"), /^old .* \(no group\)\nnew .* ops$/);
  await done("revoke", "new");
  assert.equal(await readFile(file, "utf8"), text);
  assert.deepEqual(await rights(), before);
  assert.ok((await lstat(file)).isSymbolicLink());
});

test("a token can be added to a file in any form that a replica takes", async (t) => {
  const ofWindows = `\ufefftokens:\r\n  - ${OLD}\r\n`;
  for (const text of ["", "# none\n", "---\n", "tokens:\n", "tokens: []", `{"tokens": [${OLD}]}`, ofWindows]) {
    const { done, callerOf } = await setUp(t, text);
    assert.equal((await callerOf(await done("create", "new"))).identity, "token:new");
    assert.equal((await done("list")).includes("old"), text.includes("old"));
  }
});

test("commands at the same time lose no token, and bring back no revoked one", async (t) => {
  const { done } = await setUp(t, `tokens:\n  - ${OLD}\n`);
  const names = ["a", "b", "c", "d", "e"];
  await Promise.all([done("revoke", "old"), ...names.map((name) => done("create", name))]);
  const listed = jsonLines(await done("list", "--json"));
  assert.deepEqual(listed.map(({ name }) => name).sort(), names);
});

test("a group that no rule names gets a warning", async (t) => {
  const { dir, token } = await setUp(t);
  const said = async (name: string, group: string) => (await token("create", name, "--group", group)).stderr;
  assert.doesNotMatch(await said("a", "readers"), /group/);
  assert.match(await said("b", "reader"), /Nobody else is in the group reader;.* are: readers/);
  await writeFile(`${dir}/safefile.yaml`, `policyFile: ${dir}/rules`);
  await writeFile(`${dir}/rules`, 'permit (principal in Safefile::Group::"writers", action, resource);');
  assert.doesNotMatch(await said("c", "writers"), /group/);
  assert.match(await said("d", "readers"), /No rule in \S+rules names the group readers.* are: writers/);
});

test("a refused command says why, and changes no file", async (t) => {
  const { dir, file, refused } = await setUp(t, `tokens:\n  - ${OLD}\n`);
  await refused(["create", "old", "-o", `${dir}/new`], 4, /has a token already.*--another/);
  await refused(["create", "new", "-o", file], 4, /exists/);
  await refused(["create", "a:b"], 2, /no name/);
  await refused(["create", "new", "--group", "corp/web"], 2, /no name/);
  for (const when of ["90", "0d", "2020-01-01", "yesterday"])
    await refused(["create", "new", "--expires", when], 2, /in the future/);
  await refused(["create", "new", "--expires", "2999-02-31"], 2, /no 31 February/);
  await refused(["revoke", "olf"], 3, /has no token "olf"/);
  await refused(["revoke", "old", "--id", "a"], 3, /with the id a/);
  await refused(["revoke", "old", "--profile", "prod"], 2, /--profile has no effect/);
  assert.equal((await runHere(["token", "revoke", "old", "--identity-file", `${dir}/typo`], {})).code, 3);

  await writeFile(file, `tokens:\n  - ${OLD}\ntoken: []\n`);
  await refused(["revoke", "old"], 1, /Replicas refuse this file/);
  const aliased = (name: string, groups: string) =>
    `  - { name: ${name}, sha256: ${name.repeat(64)}, groups: ${groups} }\n`;
  await writeFile(file, `tokens:\n${aliased("a", "&g [x]")}${aliased("b", "&g [y]")}${aliased("c", "*g")}`);
  await refused(["revoke", "b"], 1, /anchor or alias/);
  await link(file, `${dir}/second name`);
  await refused(["revoke", "c"], 1, /hard links/);
});

test("a token whose directory cannot be flushed is handed out all the same, with an error", async (t) => {
  const { dir, token, callerOf } = await setUp(t);
  await using handle = await open(dir);
  t.mock.method(Object.getPrototypeOf(handle), "sync", async function (this: FileHandle) {
    if ((await this.stat()).isDirectory()) throw Object.assign(new Error("fsync"), { code: "EIO" });
  });
  const written = await token("create", "a", "-o", `${dir}/secret`);
  const printed = await token("create", "b");
  assert.equal((await callerOf((await readFile(`${dir}/secret`, "utf8")).trim())).identity, "token:a");
  assert.equal((await callerOf(printed.stdout.trim())).identity, "token:b");
  for (const { code, stderr } of [written, printed, await token("revoke", "a")]) {
    assert.equal(code, 1);
    assert.match(stderr, /is in effect, but a power cut may undo it.*EIO/);
  }
});
