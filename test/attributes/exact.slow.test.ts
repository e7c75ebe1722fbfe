import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { after, before, test } from "node:test";
import { ROOT } from "../../scripts/packages/contents.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, tempDir } from "../support/cli.js";
import { setAcl } from "../support/rights.js";
import { startWorld, type World } from "../support/world.js";
import { shell } from "./samples.js";

const cleanup = Cleanup.of({ after });
let world: World;
let local: string;
let mirror: string;
before(async () => {
  local = await tempDir(cleanup);
  mirror = `file://${await tempDir(cleanup)}`;
  world = await startWorld(cleanup, { SAFEFILE_MIRROR_URL: mirror });
});

const statAt = (path: string) => statSync(`${world.volume}/${path}`);
const modeAt = (path: string) => statAt(path).mode & 0o777;

async function run(words: string, expected = 0, env = {}): Promise<string> {
  const options = { address: world.replica.address, cwd: local, env };
  const { stdout, stderr } = await exitsWith(expected, words, options);
  return stdout + stderr;
}

test("every way back makes missing parents as they last were", async () => {
  const { client, volume } = world;
  shell(volume, "mkdir -p home/staff/pay; cd home/staff; touch pay/{a,b,c}; chmod 700 .; chmod 550 pay");
  await client.snapshots.create("home", "home");
  const file = "home/staff/pay/a";
  const { operationId } = await client.remove(file);
  const ways = [
    () => run(`undo --operation ${operationId}`),
    () => client.rollback(file, 1, { requestId: "back" }),
    () => client.transaction([{ action: "rollback", path: file, revision: 1 }]),
    () => Promise.all(["a", "b", "c"].map((name) => client.undelete(`home/staff/pay/${name}`))),
  ];
  for (const way of ways) {
    shell(volume, "chmod -R u+w home; rm -r home/staff");
    await way();
    assert.deepEqual(["home/staff", "home/staff/pay"].map(modeAt), [0o700, 0o550], String(way));
  }
  assert((await client.rollback(file, 1, { requestId: "back" })).replayed);
});

test("a restore parts files that were joined later, and leaves those that were one", async () => {
  shell(world.volume, "mkdir joined; cd joined; echo same >a; for n in b c d e; do cp -p a $n; done; ln c c2; ln d d2");
  await world.client.snapshots.create("joined", "apart");
  shell(world.volume, "cd joined; ln -f a b; ln -f c d; ln -f c d2; ln e ../elsewhere");
  const inodes = () => ["a", "b", "c", "c2", "d", "d2", "e", "../elsewhere"].map((n) => statAt(`joined/${n}`).ino);
  await run("restore joined --snapshot apart --keep-times");
  const parted = inodes();
  assert.deepEqual(
    parted.map((inode) => parted.indexOf(inode)),
    [0, 1, 2, 2, 4, 4, 6, 7],
  );
  await run("restore joined --snapshot apart --keep-times");
  assert.deepEqual(inodes(), parted);
});

test("a snapshot gains no directory from a later removal", async () => {
  const { client, volume } = world;
  shell(volume, "mkdir -p gains/old; touch gains/file");
  await client.snapshots.create("gains", "with");
  shell(volume, "rmdir gains/old");
  await client.snapshots.create("gains", "without");
  shell(volume, "mkdir gains/old; touch -d 2020-01-01 gains/old");
  await client.remove("gains/old", { recursive: true });
  assert.doesNotMatch(await run("ls gains --snapshot without"), /old/);
});

test("a purge names the later revisions that contain the content, and their copies", async () => {
  const secret = "password=example\n";
  for (const text of [secret, `${secret}later\n`, "a longer line without it\n", `first\n${secret}`, "clean"])
    await world.client.write("log", text);
  await world.client.write("copy", `first\n${secret}`);
  const said = await run("--json purge log --revision 1 --yes", 7);
  const named = [...said.matchAll(/"path":"(\w+)","revision":(\d+).*shared_bytes/gi)].map((each) =>
    each.slice(1).join(),
  );
  assert.deepEqual(named, ["copy,1", "log,2", "log,4"], said);
});

test("sync gives the group no mask of an ACL, whatever the name, and also without getfacl", async () => {
  const name = 'é "a\\b"';
  shell(local, `mkdir bin masked; ln -s $(command -v xargs ls) bin; touch 'masked/${name}'`);
  await setAcl(`${local}/masked/${name}`, "access", [
    ["owner", 6],
    ["user", 6, 1234],
    ["group", 0],
    ["mask", 6],
    ["others", 0],
  ]);
  for (const [at, env] of [{}, { PATH: `${local}/bin` }].entries()) {
    assert.match(await run(`sync masked masked${at}`, 0, env), /of 1 entry are not copied/);
    assert.equal(modeAt(`masked${at}/${name}`), 0o600);
  }
});

test("a rebuild makes an emptied parent, unless it was removed", async () => {
  const { client, volume } = world;
  for (const name of ["stays", "removed", "by-hand"]) {
    await client.write(`parents/${name}/in/file`, "x");
    await client.remove(`parents/${name}/in/file`);
  }
  await client.remove("parents/removed", { recursive: true });
  shell(volume, "rmdir parents/by-hand/in");
  await client.snapshots.create("parents/by-hand", "by-hand");
  await run("mirror wait");
  execFileSync(
    process.execPath,
    [`${ROOT}/dist/services/server/main.js`, "rebuild", `${local}/new`, "--from", mirror],
    { stdio: "pipe" },
  );
  assert(existsSync(`${volume}/parents/stays/in`));
  assert.deepEqual(readdirSync(`${local}/new/parents`, { recursive: true }).sort(), ["by-hand", "stays", "stays/in"]);
});

test("an extended attribute keeps the bytes of its name, whatever they are", async () => {
  const { client, volume } = world;
  // Two in Latin-1, one that reads as the spelling of the first, and one in NFD.
  const names = String.raw`$'gr\xfcn' $'gr\xf6n=%' 'gr�FC�n' $'e\xcc\x81'`;
  shell(volume, `mkdir odd; echo old >odd/f; for n in ${names}; do setfattr -n "user.$n" -v 1 odd odd/f; done`);
  const listed = (path: string) =>
    shell(volume, `getfattr --absolute-names -d ${path} | tail -n +2 | LC_ALL=C sort | cat -v`);
  const all = listed("odd/f");
  assert.equal(all.match(/^user/gm)?.length, 4);
  const assertKept = (...paths: string[]) => {
    for (const path of paths) assert.equal(listed(path), all, path);
  };
  await client.snapshots.create("odd", "odd");
  await client.copy("odd/f", "odd-file");
  await client.changeTree([{ action: "copy", path: "odd", target: "odd-tree" }]);
  await client.write("odd/f", "new");
  assertKept("odd-file", "odd-tree", "odd-tree/f", "odd/f");

  await run("export odd -o odd.tar");
  await run("import odd.tar odd-imported");
  shell(local, "mkdir odd-tar; tar --xattrs -xf odd.tar -C odd-tar");
  await client.remove("odd", { recursive: true });
  await run("restore odd --snapshot odd");
  assertKept("odd", "odd/f", "odd-imported/odd/f", `${local}/odd-tar/odd/f`);

  const value = Buffer.from("1");
  await client.setAttributes("odd/f", { removeXattrs: ["gr�FC�n"] });
  assert.equal(listed("odd/f"), all.replace('user.grM-|n="1"\n', ""));
  await client.setAttributes("odd/f", { setXattrs: { "gr�FC�n": value } });
  assertKept("odd/f");
  await assert.rejects(client.setAttributes("odd/f", { setXattrs: { "�C3A9�": value } }), /only in names that are not/);
});
