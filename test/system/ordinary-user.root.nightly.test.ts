/** What a replica that is not root does with read-only and unreadable entries, and with those of other users. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync, writeSync } from "node:fs";
import { test } from "node:test";
import { FileOpsService } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { outputOf, tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { giveToOrdinaryUser, IS_ROOT } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { setAcl } from "../support/rights.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

const shell = (cwd: string, line: string): string => execFileSync("bash", ["-ec", line], { cwd, encoding: "utf8" });

test("a replica that is not root", { skip: !IS_ROOT && "files of other users need root" }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, cwd, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  const env = { SAFEFILE_RESTORE_GROUP_MIN: "8", SAFEFILE_TREE_BATCH_ENTRIES_MAX: "4" };
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], env });
  const { client } = connect(cleanup, replica);
  /** Runs a command that must end with `code`, and returns all that it has printed. */
  const sf = (line: string, code = 0) => outputOf(code, line, { address: replica.address, cwd });
  const make = (tree: string, line: string): void => {
    shell(volume, `mkdir ${tree}; cd ${tree}; ${line}`);
    giveToOrdinaryUser(`${volume}/${tree}`);
  };
  const shown = (tree: string, root = volume): string =>
    shell(`${root}/${tree}`, "find . -printf '%p %m %l\\n' | sort; grep -r . | sort");
  const CLOSED =
    "mkdir -p a/b a/none; for f in f a/f a/b/f; do echo $f >$f; done; ln -s f a/l; chmod 444 a/f; chmod 400 a/b/f; chmod 555 . a a/none; chmod 500 a/b";

  await t.test("moves, copies, deletes and brings back read-only trees", async () => {
    make("ro", `mkdir tree; (cd tree; ${CLOSED}); chmod 555 .`);
    const tree = shown("ro/tree");
    await client.move("ro/tree", "ro/moved");
    assert.equal(shown("ro/moved"), tree);
    await sf("cp -r ro/moved ro/copy");
    await sf("mv ro/copy ro/batches --in-batches");
    assert.equal(shown("ro/batches"), tree);
    await sf("rm -r ro/batches --in-batches");
    await client.move("ro/moved/a/f", "ro/moved/a/b/new/f");
    await client.remove("ro/moved/a/b/new", { recursive: true });
    await client.undelete("ro/moved/a/f");
    const { operationId } = await client.remove("ro/moved", { recursive: true });
    assert.equal(shell(volume, "ls ro; stat -c %a ro"), "555\n");
    await sf(`undo --operation ${operationId}`);
    assert.equal(shown("ro/moved"), tree);
  });

  await t.test("restores, exports and imports them, singly and in groups", async () => {
    make("back", `for n in 1 2 3 4; do mkdir $n; (cd $n; ${CLOSED}); done; chmod 555 .`);
    const tree = shown("back");
    await client.snapshots.create("back", "first");
    for (const damage of ["echo other >1/a/f; rm -r 1/a/b; echo extra >1/a/extra", "rm -r *"]) {
      shell(`${volume}/back`, damage);
      await sf("restore back --tree --snapshot first --delete-extra");
      assert.equal(shown("back"), tree);
    }
    await sf("export back/1 --output back.tar");
    await sf("import back.tar back/imported --strip-components 2");
    assert.equal(shown("back/imported/a"), shown("back/1/a"));
  });

  await t.test("syncs and deploys them", async () => {
    shell(cwd, `mkdir site; cd site; ${CLOSED}`);
    for (const change of ["true", "echo new >a/b/f; echo added >a/g", "rm -r a/none"]) {
      shell(`${cwd}/site`, change);
      await sf("sync site site --delete");
      await sf("deploy site www --keep 2");
      assert.deepEqual([shown("site"), shown("www/")], [shown("site", cwd), shown("site", cwd)]);
    }
    assert.equal(shell(volume, "ls www.releases"), "2\n2.json\n3\n3.json\n");
  });

  await t.test("refuses a plain write into a read-only directory, and names the path", async () => {
    make("guard", "echo old >f; chmod 555 .");
    const tree = shown("guard");
    const refused = (path: string, call: Promise<unknown>) =>
      assert.rejects(call, { reason: "PERMISSION_DENIED", outcome: "NOT_COMMITTED", message: new RegExp(`"${path}`) });
    for (const path of ["guard/f", "guard/new", "guard/below/new"])
      await refused(path.replace("/new", ""), client.write(path, Buffer.from("new")));
    await refused("guard/made", client.makeDirectory("guard/made"));
    assert.equal(shown("guard"), tree);
  });

  await t.test("lowers the mode that a dead replica has left lifted", async () => {
    make("left", "chmod 5755 .");
    const note = JSON.stringify({ places: ["left"], mode: 0o555, lifted: 0o5755 });
    shell(`${volume}/.safefile`, `mkdir -p lifted; echo '${note}' >lifted/dead`);
    giveToOrdinaryUser(`${volume}/.safefile/lifted`);
    await until(() => shell(volume, "stat -c %a left") === "555\n");
  });

  await t.test("keeps files that their owner may not write or read", async () => {
    make("files", "echo text >f");
    await setAcl(`${volume}/files/f`, "access", [
      ["owner", 4],
      ["user", 4, 1234],
      ["group", 4],
      ["mask", 4],
      ["others", 0],
    ]);
    await sf("attr files/f --set note=kept");
    await client.write("files/f", Buffer.from("new"));
    assert.equal(String(Buffer.from((await client.stat("files/f")).xattrs.note ?? [])), "kept");
    for (const sizeBytes of [10, 2_000_000]) {
      const path = `files/${sizeBytes}`;
      const bytes = Buffer.alloc(sizeBytes, "x");
      await client.write(path, bytes, { mode: 0 });
      await client.move(path, `${path}.moved`);
      await client.remove(`${path}.moved`);
      await client.undelete(`${path}.moved`);
      await client.changeTree([{ action: "write", path, data: bytes, mode: 0o200 }]);
      assert.equal(shell(volume, `stat -c '%a %s' ${path}.moved ${path}`), `0 ${sizeBytes}\n200 ${sizeBytes}\n`);
    }
    shell(`${volume}/files`, "head -c 2000000 /dev/urandom >big; chmod 044 big; chown 1 big");
    await client.remove("files/big");
    await client.write("files/big", Buffer.alloc(2_000_000, "y"), { mode: 0o444 });
    await sf("attr files/big --set note=kept");
    await client.changeTree([{ action: "attributes", path: "files/big", mode: 0o400 }]);
    assert.equal(String(Buffer.from((await client.stat("files/big")).xattrs.note ?? [])), "kept");
    await sf("ls -l files");
  });

  await t.test("refuses before the commit what the kernel would refuse after it", async () => {
    make("denied", "mkdir -p their/in sticky/in group/in; for d in *; do echo text >$d/in/f; done; chmod 555 group/in");
    shell(
      `${volume}/denied`,
      "chown 1 their/in; chown -R 1 sticky/in; chmod 1777 sticky/in; chgrp 1 group/in; chmod g+s group/in",
    );
    const tree = shown("denied");
    for (const path of ["denied/their", "denied/sticky", "denied/group"]) {
      const refusal = { reason: "PERMISSION_DENIED", outcome: "NOT_COMMITTED", message: new RegExp(`"${path}/in/f"`) };
      await assert.rejects(client.remove(path, { recursive: true }), refusal);
      await assert.rejects(client.changeTree([{ action: "move", path, target: "denied/moved" }]), refusal);
    }
    assert.equal(shown("denied"), tree);
  });

  await t.test("counts the owners that it cannot keep", async () => {
    make(
      "owners",
      "mkdir -m 777 d; for n in $(seq 9); do echo $n >d/$n; done; ln -s 1 d/l; echo own >own; chown -Rh 1:1 d",
    );
    await client.snapshots.create("owners", "owned");
    assert.match(await sf("cp -r owners copied"), /11 entries did not keep their owner/);
    assert.match(await sf("cp -r owners jobbed --in-batches"), /11 entries did not keep their owner/);
    assert.equal((await client.write("owners/d/1", Buffer.from("new"))).ownersNotKept, 1n);
    // The directory and the link are recreated. The files move themselves.
    assert.equal((await client.move("owners/d", "owners/e")).result.ownersNotKept, 2n);
    for (const restored of [11, 0])
      assert.match(
        await sf("restore owners --tree --snapshot owned"),
        new RegExp(`^${restored} paths restored[^]*11 entries did not keep their owner`),
      );
  });

  await t.test("moves the open files of another user, to which it may make no hard link", async () => {
    make("logs", "mkdir -m 777 0; echo 0 >0/log; seq 30000 >0/large; mkfifo 0/pipe; chown 1:1 0/*");
    using log = { fd: openSync(`${volume}/logs/0/log`, "a"), [Symbol.dispose]: () => closeSync(log.fd) };
    const files = (directory: number) => shell(`${volume}/logs/${directory}`, "stat -c '%n %i %u %h' *");
    const before = files(0);
    const ways = [
      async () => {
        for (const name of ["log", "large"])
          assert.deepEqual((await client.move(`logs/0/${name}`, `logs/1/${name}`)).result.warnings, []);
        shell(`${volume}/logs`, "mv 0/pipe 1; rmdir 0");
      },
      () => sf("mv logs/1 logs/2"),
      () => sf("mv logs/2 logs/3 --in-batches"),
    ];
    for (const [at, move] of ways.entries()) {
      assert.doesNotMatch((await move()) ?? "", /copy|owner/);
      assert.equal(files(at + 1), before);
      assert.equal((await client.stat(`logs/${at + 1}/log`, { verify: true })).externallyChanged, false);
      writeSync(log.fd, `${at + 1}\n`);
    }
    assert.equal(shell(`${volume}/logs`, "ls; cat 3/log; ls ../.safefile/found 2>&- || :"), "3\n0\n1\n2\n3\n");
    // A file that has to make way before its target is there stays a copy.
    shell(`${volume}/logs`, "rm 3/pipe 3/large");
    const { result } = await client.changeTree([
      { action: "move", path: "logs/3/log", target: "logs/4/log" },
      { action: "link", path: "logs/3", target: "4", replaceType: true },
    ]);
    assert.match(result.warnings.join(), /^logs\/4\/log is a copy of the file that was moved/);
  });

  await t.test("leaves out an unreadable directory and nothing else, and says so", async () => {
    make("home", "mkdir their own z; for f in a their/f own/f z/f; do echo text >$f; done; chown 1 their");
    await client.snapshots.create("home", "open");
    shell(`${volume}/home`, "chmod 700 their; chmod 300 own; echo secret >secret; chmod 600 secret");
    const both = async (line: string, code: number): Promise<string> => {
      const said = await sf(line, code);
      for (const name of ["their", "own"]) assert.match(said, new RegExp(`\\b${name}\\b`), line);
      return said;
    };
    assert.match(await both("ls -r home", 7), /z\/f/);
    for (let pageToken = "", seen: string[] = []; ; ) {
      const request = { path: "home", recursive: true, pageSize: 1, pageToken };
      const page = await client.call(FileOpsService.method.listFiles, request);
      seen.push(
        ...page.files.map(({ path }) => path.slice(5)),
        ...page.leftOut.map(({ name }) => `!${Buffer.from(name)}`),
      );
      pageToken = page.nextPageToken;
      if (pageToken) continue;
      assert.deepEqual(seen, ["a", "own", "!own", "secret", "their", "!their", "z", "z/f"]);
      break;
    }
    shell(volume, "rm home/secret");
    await both("get -r home got", 7);
    assert.match(await both("status home --check", 8), / 2 left out/);
    await both("snapshot create home closed", 7);
    await sf("snapshot create home without --exclude their --exclude own");
    await both("diff home --from open", 7);
    await sf("du home", 7);
    await sf("verify home --dry-run");
    shell(volume, "echo secret >home/secret; chmod 600 home/secret");
    assert.match(await both("export home --output home.tar --allow-incomplete", 7), /secret/);
    assert.equal(shell(cwd, "tar xOf home.tar home/z/f"), "text\n");
    shell(volume, "rm home/secret home/a home/z/f");
    await both("restore home --tree --snapshot closed", 7);
    assert.equal(shell(volume, "cat home/a home/z/f; stat -c %a home/own"), "text\ntext\n300\n");
    await both("restore home --tree --snapshot open --include their/* --include own/*", 7);
    await sf("restore home --tree --snapshot closed --exclude their --exclude own");
    await sf("restore home --tree --snapshot without");
    shell(cwd, "mkdir -p home/own; echo new >home/own/f; echo new >home/new");
    await both("sync home home --delete", 7);
    assert.equal(shell(volume, "ls home; cat home/own/f"), "new\nown\ntheir\ntext\n");
    await sf("sync home home --delete --exclude their --exclude own");
  });

  assert.equal(
    shell(volume, "find . -type d -perm -4000; ls .safefile/committed .safefile/trees | grep -c ^0 || true"),
    "0\n",
  );
});
