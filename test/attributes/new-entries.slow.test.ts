/** A new entry gets what cp(1) or mkdir(1) would give it, and one that exists keeps its permissions. */

import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { after, before, test } from "node:test";
import { FileOpsService, type SafefileClient } from "@safefile/client";
import { run as restored } from "../restore/jobs.js";
import { archiveOf, imported, tar } from "../restore/tar/archives.js";
import { Cleanup } from "../support/cleanup.js";
import { MAIN, NODE, safefile, stdoutOf, tempDir } from "../support/cli.js";
import { ask } from "../support/raw.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { hand, ownerToGive, rightsAt, setAcl } from "../support/rights.js";
import { tempVolume } from "../support/volume.js";
import { connect, startWorld, type World } from "../support/world.js";
import { shell } from "./samples.js";

const cleanup = Cleanup.of({ after });
let world: World;
let local: string;
before(async () => {
  local = await tempDir(cleanup);
  world = await startWorld(cleanup);
});

const modesIn = (root: string, ...paths: string[]) =>
  paths.map((path) => (statSync(`${root}/${path}`).mode & 0o777).toString(8)).join(" ");
const modes = (...paths: string[]) => modesIn(world.volume, ...paths);

const run = (words: string) => stdoutOf(words, { address: world.replica.address, cwd: local });

const LARGE = Buffer.alloc(2 << 20, "x");
type Options = { mode?: number; keepRights?: boolean; umask?: number };
const WAYS: Record<string, (client: SafefileClient, path: string, options: Options) => Promise<unknown>> = {
  write: (client, path, options) => client.write(path, "new", options),
  upload: (client, path, options) => client.write(path, LARGE, options),
  transaction: (client, path, { mode, ...options }) =>
    client.transaction(
      [path, `${path}2`].map((each) => ({
        action: "write",
        path: each,
        data: Buffer.from("new"),
        ...(mode && { mode }),
      })),
      options,
    ),
  tree: (client, path, { mode, ...options }) =>
    client.changeTree([{ action: "write", path, data: Buffer.from("new"), ...(mode && { mode }) }], options),
};
const ONE_READER = [
  ["owner", 6],
  ["user", 4, 1234],
  ["group", 0],
  ["mask", 4],
  ["others", 0],
] as const;

for (const [way, write] of Object.entries(WAYS)) {
  test(`${way}: new files and their parents obey the caller's umask, or a default ACL`, async () => {
    const { client, volume } = world;
    const cases: [Options, string][] = [
      [{}, "755 755 644"],
      [{ umask: 0o077 }, "700 700 600"],
      [{ umask: 0o027 }, "750 750 640"],
      [{ umask: 0o077, mode: 0o644 }, "700 700 644"],
      [{ umask: 0o022, mode: 0o775, keepRights: true }, "755 755 775"],
      [{ umask: 0o077, mode: 0o775, keepRights: true }, "700 700 700"],
    ];
    for (const [at, [options, expected]] of cases.entries()) {
      const top = `new-${way}${at}`;
      await write(client, `${top}/in/file`, options);
      assert.equal(modes(top, `${top}/in`, `${top}/in/file`), expected, JSON.stringify(options));
    }
    shell(volume, `mkdir acl-${way}`);
    await setAcl(`${volume}/acl-${way}`, "default", [
      ["owner", 7],
      ["group", 7],
      ["others", 0],
    ]);
    await write(client, `acl-${way}/in/file`, { umask: 0o077 });
    await write(client, `acl-${way}/copy`, { mode: 0o644, keepRights: true });
    assert.equal(modesIn(`${volume}/acl-${way}`, "in", "in/file", "copy"), "770 660 640");
  });

  test(`${way}: a copy over a file keeps its rights, and execute follows read`, async () => {
    for (const [old, copied, expected] of [
      [0o600, 0o644, "600"],
      [0o640, 0o755, "750"],
      [0o744, 0o755, "744"],
      [0o664, 0o600, "664"],
    ] as const) {
      await world.client.write(`over-${way}`, "old", { mode: old });
      await write(world.client, `over-${way}`, { mode: copied, keepRights: true });
      assert.equal(modes(`over-${way}`), expected);
    }
  });

  test(`${way}: the past gives a new file and its directory nothing, and closes only those without a mode`, async () => {
    const { client, volume } = world;
    const [top, file] = [`again-${way}`, `again-${way}/file`];
    const plain = await rightsAt(`${volume}/new-${way}0`);
    for (const [options, expected] of [
      [{}, "750 600"],
      [{ mode: 0o644, keepRights: true }, "750 644"],
    ] as const) {
      shell(volume, `rm -rf ${top}; mkdir ${top}; echo old >${file}`);
      await hand(`${volume}/${top}`, ownerToGive(0, 4321).gid, 0o2770);
      await setAcl(`${volume}/${file}`, "access", ONE_READER);
      await client.remove(top, { recursive: true });
      const done = await write(client, file, options);
      assert.equal(modes(top, file), expected);
      assert.deepEqual(await rightsAt(`${volume}/${top}`), { ...plain, mode: "750" });
      assert.match(
        JSON.stringify(done, (_, each) => (typeof each === "bigint" ? 0 : each)),
        /is closed to others, as the last/,
      );
    }
    await client.setAttributes(file, { mode: 0o666 });
    await client.remove(file);
    await write(client, file, {});
    assert.equal(modes(file), "644");
  });

  test(`${way}: a replaced file keeps "no dump"`, async (t) => {
    const { client, volume } = world;
    const file = `cache-${way}`;
    await client.write(file, "old");
    const hasFlag = () => shell(volume, `lsattr ${file} 2>/dev/null | cut -d' ' -f1`).includes("d");
    await write(client, file, {});
    assert(!hasFlag());
    shell(volume, `chattr +d ${file} 2>/dev/null || true`);
    if (!hasFlag()) return t.skip("chattr +d does not work here");
    await write(client, file, {});
    assert(hasFlag());
  });
}

test("a directory that is made again by name stays as closed as it was, unless a mode is named", async () => {
  const { client } = world;
  await client.makeDirectory("named", { mode: 0o710 });
  await client.remove("named", { recursive: true });
  await client.makeDirectory("named");
  assert.equal(modes("named"), "710");
  await client.remove("named", { recursive: true });
  await client.makeDirectory("named", { mode: 0o755 });
  assert.equal(modes("named"), "755");
});

test("each way to make a directory knows that another program had closed the last one", async () => {
  const { client, volume } = world;
  for (const [at, [way, make]] of Object.entries(AS_DIRECTORY).entries())
    for (const hasRevision of [false, true]) {
      const path = `unrecorded-${at}-${hasRevision}`;
      if (hasRevision) await client.makeDirectory(path);
      shell(volume, `mkdir -p ${path}; chmod 710 ${path}`);
      await client.write(`${path}/old`, "old");
      shell(volume, `rm -r ${path}`);
      await make(path);
      assert.equal(modes(path), "710", way);
    }
});

test("each step of a transaction says for itself whether its mode is that of a source", async () => {
  const data = Buffer.from("new");
  const steps = [
    { path: "own/named", action: { case: "write", value: { data, mode: 0o644 } } },
    { path: "own/copied", action: { case: "write", value: { data, mode: 0o644, keepRights: true } } },
    { path: "own/appended", action: { case: "append", value: { data, mode: 0o600, keepRights: true } } },
  ] as const;
  for (const name of ["named", "copied"]) await world.client.write(`own/${name}`, "old", { mode: 0o600 });
  await world.raw.send(ask(FileOpsService.method.executeTransaction, { operations: [...steps] }));
  assert.equal(modes("own/named", "own/copied", "own/appended"), "644 600 600");
});

test("SetAttributes changes a directory, says that it has opened it, and an undo takes that back", async () => {
  const { client, volume } = world;
  shell(volume, "mkdir -m 1700 attributed; touch attributed/file");
  const { warnings, operationId } = await client.setAttributes("attributed", {
    mode: 0o755,
    setXattrs: { team: Buffer.from("a") },
  });
  assert.deepEqual(warnings, ["attributed is open to more users than before (mode 0755, not 0700)"]);
  const info = await client.stat("attributed");
  assert.deepEqual(
    [info.mode, info.sticky, Object.keys(info.xattrs), modes("attributed/file")],
    [0o755, true, ["team"], "644"],
  );
  await run(`undo --operation ${operationId}`);
  assert.deepEqual([modes("attributed"), (await client.stat("attributed")).xattrs], ["700", {}]);
});

test("a change of attributes names the hard link that it splits", async () => {
  shell(world.volume, "touch split-a split-b; ln split-a split-a2; ln split-b split-b2");
  const single = await world.client.setAttributes("split-a", { mode: 0o600 });
  const { result } = await world.client.changeTree([{ action: "attributes", path: "split-b", mode: 0o600 }]);
  for (const { hardLinksSplit, warnings } of [single, result]) {
    assert.equal(Number(hardLinksSplit), 1);
    assert.match(warnings.join(), /^split-. has other hard links/);
  }
  assert.equal(Number((await world.client.setAttributes("split-a", { mode: 0o644 })).hardLinksSplit), 0);
});

test("an import carries the sticky bit, and gives a file only the attributes of the archive", async () => {
  const { client, volume } = world;
  shell(local, "mkdir -p spooled/spool; chmod 1777 spooled/spool; echo new >spooled/file; echo same >spooled/same");
  await imported(client, "spooled", tar(local, ["c", "spooled/same"]), { stripComponents: 1 });
  await client.write("spooled/file", "old");
  for (const name of ["file", "same"])
    await client.setAttributes(`spooled/${name}`, { setXattrs: { scanned: Buffer.from("clean") } });
  await imported(client, "", tar(local, ["c", "spooled"]));
  assert.equal(statSync(`${volume}/spooled/spool`).mode & 0o7777, 0o1777);
  for (const name of ["file", "same"]) assert.deepEqual((await client.stat(`spooled/${name}`)).xattrs, {}, name);
});

test("the replica obeys its umask, but lets not everybody write", async (t) => {
  for (const [umask, expected] of [
    ["077", "700 600"],
    ["000", "775 664"],
  ]) {
    const cleanup = Cleanup.of(t);
    const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
    const under = ["sh", "-c", `umask ${umask}; exec "$@"`, "sh"];
    const { client } = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url], under }));
    for (const [way, write] of Object.entries(WAYS)) {
      await write(client, `${way}/file`, {});
      assert.equal(modesIn(volume, way, `${way}/file`), expected, way);
    }
    await client.makeDirectory("made");
    await client.append("log", "line", { inPlace: true });
    assert.equal(modesIn(volume, "made", "log"), expected);
    await client.write("named", "new", { mode: 0o644 });
    assert.equal(modesIn(volume, "named"), "644");
  }
});

test("put keeps the rights of a file, unless the caller names a mode; sync copies them", async () => {
  shell(local, "mkdir tree; echo new >tree/env; chmod 644 tree/env");
  for (const [words, expected] of [
    ["put tree/env opened/env", "600"],
    ["put -r tree opened", "600"],
    ["put -r tree opened --request-id one.singly-0", "600"],
    ["put tree/env opened/env --mode 644", "644"],
    ["sync tree opened", "644"],
  ] as const) {
    await world.client.write("opened/env", "old", { mode: 0o600 });
    await run(words);
    assert.equal(modes("opened/env"), expected, words);
  }
  await world.client.setAttributes("opened/env", { mode: 0o600 });
  assert.match(await run("put tree/env opened/env --if-changed"), /unchanged/);
  assert.match(await run("--json put -r tree opened --if-changed"), /"unchanged":1/);
});

test("get keeps the mode, group and ACL of a local file", async () => {
  shell(
    world.volume,
    "mkdir got; cd got; echo new | tee acl group run first >/dev/null; ln first second; chmod +x run",
  );
  const names = ["acl", "group", "first", "second"];
  const rights = () => Promise.all(names.map((name) => rightsAt(`${local}/got/${name}`)));
  for (const commands of [["get -r got got"], [...names, "run"].map((name) => `get got/${name} got/${name}`)]) {
    shell(local, "rm -rf got; mkdir got; cd got; touch acl group run first second; chmod 640 run; chmod 600 second");
    await setAcl(`${local}/got/acl`, "access", ONE_READER);
    await hand(`${local}/got/group`, ownerToGive(0, 4321).gid, 0o640);
    const first = await rights();
    for (const words of commands) await run(words);
    assert.deepEqual(await rights(), first);
    assert.equal(modesIn(local, "got/run"), "750");
    for (const name of names) assert.equal(readFileSync(`${local}/got/${name}`, "utf8"), "new\n");
  }
});

test("get opens no new file or directory to those whom a local default ACL shuts out", async () => {
  shell(world.volume, "mkdir -m 755 wide wide/in; touch wide/file wide/in/file; chmod 644 wide/file wide/in/file");
  shell(local, "mkdir team");
  await setAcl(`${local}/team`, "default", [
    ["owner", 7],
    ["group", 5],
    ["others", 0],
  ]);
  for (const words of ["get wide/file team/one", "get -r wide team/new", "get -r wide team"]) await run(words);
  assert.equal(modesIn(`${local}/team`, "one", "file", "in/file", "new/file", "new/in/file"), "640 640 640 640 640");
  assert.equal(modesIn(`${local}/team`, "in", "new", "new/in"), "750 750 750");
});

test("under umask 077, copies of an open tree are private, except those of deploy", () => {
  shell(local, "mkdir -p open/in; touch open/in/file");
  const script = `umask 077; sf() { '${NODE}' '${MAIN}' --address ${world.replica.address} "$@"; }
    sf deploy open served/site; sf put -r open put; sf get -r served/site/in fetched/in`;
  shell(local, script);
  assert.equal(shell(world.volume, "find served ! -type l ! -perm -004"), "");
  assert.equal(shell(local, `find fetched ${world.volume}/put -perm /077`), "");
});

const COPIES: Record<string, (path: string, target: string) => Promise<unknown>> = {
  copy: (path, target) => world.client.copy(path, target, { overwrite: true }),
  transaction: (path, target) => world.client.transaction([{ action: "copy", path, target, overwrite: true }]),
  tree: (path, target) => world.client.changeTree([{ action: "copy", path, target, overwrite: true }]),
};

for (const [way, copy] of Object.entries(COPIES))
  test(`${way}: a copy within the volume opens neither its source nor the file that it replaces`, async () => {
    for (const [old, source, expected] of [
      [0o600, 0o644, "600"],
      [0o644, 0o600, "600"],
      [0o640, 0o755, "750"],
      [0o444, 0o664, "644"],
    ] as const) {
      await world.client.write(`source-${way}`, "new", { mode: source });
      await world.client.write(`target-${way}`, "old", { mode: old });
      await copy(`source-${way}`, `target-${way}`);
      assert.equal(modes(`target-${way}`), expected);
    }
  });

for (const [way, copy] of Object.entries(COPIES))
  test(`${way}: a copy over a file keeps that file's owner, group and ACL`, async () => {
    const [source, target] = [`from-${way}`, `over-${way}`];
    const [from, over] = [`${world.volume}/${source}`, `${world.volume}/${target}`];
    const { uid, gid } = ownerToGive(1111, 4321);
    const prepare = (mode: string) => {
      shell(world.volume, `rm -f ${source} ${target}; echo new > ${source}; echo old > ${target}`);
      shell(world.volume, `chown ${uid}:${gid} ${target}; chmod 640 ${target}; chmod ${mode} ${source}`);
    };
    prepare("644");
    await setAcl(over, "access", ONE_READER);
    const before = await rightsAt(over);
    await copy(source, target);
    assert.deepEqual(await rightsAt(over), before);

    // The source's reader does not come along, and the target's group could not read the source.
    prepare("600");
    const plain = await rightsAt(over);
    await setAcl(from, "access", ONE_READER);
    await copy(source, target);
    assert.deepEqual(await rightsAt(over), { ...plain, mode: "600" });
  });

test("a copy or move to a deleted path has the permissions of its source", async () => {
  const { client, volume } = world;
  shell(volume, "mkdir -p open/in; touch open/in/a; chmod -R u=rwX,go=rX open");
  const ways = {
    transaction: (target: string) => client.changeTree([{ action: "copy", path: "open", target }]),
    job: (target: string) => client.treeJobs.run({ action: "copy", path: "open", target }),
    move: (target: string) => client.move("open", target),
  };
  for (const [way, make] of Object.entries(ways)) {
    const top = `shut-${way}`;
    shell(volume, `mkdir -p ${top}/in; touch ${top}/in/a; chmod -R go= ${top}`);
    await client.remove(top, { recursive: true });
    await make(top);
    assert.equal(modes(top, `${top}/in`, `${top}/in/a`), "755 755 644", way);
  }
  for (const [way, copy] of Object.entries(COPIES)) {
    await client.write(`deleted-${way}`, "old", { mode: 0o600 });
    await client.remove(`deleted-${way}`);
    await copy("shut-move/in/a", `deleted-${way}`);
    assert.equal(modes(`deleted-${way}`), "644", way);
  }
});

const AS_FILE: Record<string, (path: string) => Promise<unknown>> = {
  write: (path) => world.client.write(path, "new"),
  "tree write": (path) => WAYS.tree!(world.client, path, {}),
  append: (path) => world.client.append(path, "new"),
};
const AS_DIRECTORY: typeof AS_FILE = {
  mkdir: (path) => world.client.makeDirectory(path),
  parent: (path) => world.client.write(`${path}/file`, "new"),
  "tree parent": (path) => WAYS.tree!(world.client, `${path}/file`, {}),
  "import parent": async (path) => imported(world.client, path, await archiveOf([["sub/file", "new"]])),
  "restore parent": async (path) => {
    const { operationId } = await world.client.write("restored", path);
    const point = { case: "asOfOperation", value: operationId } as const;
    await restored(world.client, { path: "restored", point, targetPath: `${path}/file` });
  },
};

for (const [type, ways, old, expected] of [
  ["file", AS_FILE, "mkdir", { 700: "600", 750: "640", 711: "600", 744: "600", 777: "644" }],
  ["directory", AS_DIRECTORY, "touch", { 600: "700", 640: "750", 604: "705", 666: "755" }],
] as const)
  test(`a ${type} is private where a private entry of the other type was deleted`, async () => {
    const { client, volume } = world;
    for (const [at, [way, make]] of Object.entries(ways).entries())
      for (const [before, mode] of Object.entries(expected)) {
        const path = `other-${type}-${at}-${before}`;
        shell(volume, `${old} ${path}; chmod ${before} ${path}`);
        await client.remove(path, { recursive: true });
        await make(path);
        const made = await rightsAt(`${volume}/${path}`);
        assert.equal(made.mode, mode, `${way} after ${before}`);
      }
  });

test("the group bits of a file with an ACL do not open the directory that follows it", async () => {
  shell(world.volume, "touch masked");
  await setAcl(`${world.volume}/masked`, "access", ONE_READER);
  await world.client.remove("masked");
  await world.client.makeDirectory("masked");
  assert.equal(modes("masked"), "700");
});

test("a symbolic link in between does not open a private path", async () => {
  const { client } = world;
  await client.write("linked", "old", { mode: 0o600 });
  await client.remove("linked");
  await client.link("linked", "elsewhere");
  await client.remove("linked");
  await client.write("linked", "new");
  assert.equal(modes("linked"), "600");
});

test("a path whose last file lies behind many symbolic links stays private, and the command says so", async (t) => {
  const { client, replica } = world;
  const commands = {
    put: (top: string) => ["put", "-", `${top}/entry`],
    mkdir: (top: string) => ["mkdir", `${top}/entry`],
  };
  for (const [at, [name, wordsOf]] of Object.entries(commands).entries())
    await t.test(name, async () => {
      const path = `linked${at}/entry`;
      await client.write(path, "secret", { mode: 0o600 });
      await client.remove(path);
      for (let count = 0; count < 5; count++) {
        assert.deepEqual((await client.link(path, "elsewhere")).warnings, []);
        await client.remove(path);
      }
      const { result } = await client.changeTree([{ action: "link", path, target: "elsewhere" }]);
      assert.deepEqual(result.warnings, []);
      await client.remove(path);
      const { code, stderr } = await safefile(wordsOf(`linked${at}`), { address: replica.address, stdin: "new" });
      assert.deepEqual([code, modes(path)], [0, name === "mkdir" ? "700" : "600"], stderr);
      assert.equal(stderr.match(/entry is closed to the group and others, since/g)?.length, 1, stderr);
    });
});
