/** Crosses every attribute with every way into and out of the volume. docs/reference/attributes.md has the result. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { MutationResult } from "@safefile/client";
import { ROOT } from "../../scripts/packages/contents.js";
import { Host, whyNoMount } from "../mount/host.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, tempDir } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { attributesAt, COLUMNS, DIRECTORIES, FILES, plantSamples, shell } from "./samples.js";

/** Gets a fresh tree of samples with a snapshot of its name. Returns where the result is, if not in that place. */
type Way = (tree: string) => Promise<unknown>;

test("each attribute is kept or reported, and no copy is more open", {
  skip: whyNoMount("setfacl", "setfattr"),
  timeout: 900_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, local, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  const mirror = `file://${await tempDir(cleanup)}`;
  // The mount runs as another user than the replica.
  const env = { SAFEFILE_MIRROR_URL: mirror, SAFEFILE_FRONT: "trusted" };
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], uid: 0, env });
  const { client } = connect(cleanup, replica);
  const source = `${local}/source`;
  plantSamples(source);

  let reported = 0;
  const run = async (words: string, expected = 0): Promise<void> => {
    const { stderr } = await exitsWith(expected, words, { address: replica.address, cwd: local });
    for (const [, count] of stderr.matchAll(/(\d+) entr\w+ (did not keep all|are not copied)/g))
      reported += Number(count);
  };
  const into = (target: string, words: string, code = 0) => run(words, code).then(() => target);
  const eachFile = async (tree: string, change: (path: string) => Promise<MutationResult>): Promise<void> => {
    for (const file of FILES) reported += Number((await change(`${tree}/${file}`)).attributesNotKept);
  };
  /** For a command that copies one file. The directories around it are there already. */
  const singly = async (target: string, wordsOf: (file: string) => string): Promise<string> => {
    plantSamples(target);
    shell(target, "rm */file");
    for (const file of FILES) await run(wordsOf(file));
    return target;
  };
  const ruin = (tree: string) =>
    shell(
      `${volume}/${tree}`,
      `for each in */file */directory; do
        for name in $(getfattr -m - $each | tail -n +2); do setfattr -x $name $each; done
        chown 5:5 $each; chmod 777 $each; setfattr -n security.NTACL -v 0x09 $each
      done`,
    );
  const removed = async (tree: string): Promise<void> => {
    shell(volume, `rm -r ${tree}/*`);
    await run(`capture ${tree}`);
  };

  const ways: Record<string, Way[]> = {
    "write, append": [
      (tree) => eachFile(tree, (path) => client.write(path, "new")),
      (tree) => eachFile(tree, (path) => client.upload(path, () => [Buffer.alloc(2_000_000, "x")])),
      (tree) => eachFile(tree, async (path) => (await client.append(path, "more")).result),
    ],
    "`mv`": [(tree) => into(`${volume}/${tree}-to`, `mv ${tree} ${tree}-to`)],
    "`cp`, `restore --to`": [
      (tree) => into(`${volume}/${tree}-to`, `cp -r ${tree} ${tree}-to`),
      (tree) => into(`${volume}/${tree}-to`, `restore ${tree} --snapshot ${tree} --to ${tree}-to`),
      (tree) => {
        plantSamples(`${volume}/uncaptured`);
        return singly(`${volume}/${tree}-to`, (file) => `cp uncaptured/${file} ${tree}-to/${file}`);
      },
    ],
    "`restore`, `rollback`, `undo`": [
      (tree) => removed(tree).then(() => run(`restore ${tree} --snapshot ${tree}`)),
      async (tree) => {
        ruin(tree);
        await run(`restore ${tree} --snapshot ${tree}`);
      },
      async (tree) => {
        ruin(tree);
        for (const at of COLUMNS.keys()) await run(`restore ${tree}/${at} --snapshot ${tree}`);
      },
      async (tree) => {
        await removed(tree);
        await eachFile(tree, (path) => client.rollback(path, 1));
        for (const directory of DIRECTORIES) await client.undelete(`${tree}/${directory}/inner`);
      },
      async (tree) => run(`undo --operation ${(await client.remove(tree, { recursive: true })).operationId}`),
    ],
    "`rebuild`": [
      async (tree) => {
        await run("mirror wait");
        execFileSync(
          process.execPath,
          [`${ROOT}/dist/services/server/main.js`, "rebuild", `${local}/rebuilt`, "--from", mirror],
          { stdio: "pipe" },
        );
        return `${local}/rebuilt/${tree}`;
      },
    ],
    "`export`, then `tar`": [
      async (tree) => {
        await run(`export ${tree} --snapshot ${tree} -o ${tree}.tar`);
        shell(local, `tar --acls --xattrs --xattrs-include='*' --delay-directory-restore -xf ${tree}.tar`);
        return `${local}/${tree}`;
      },
    ],
    "`import --keep-owners`": [
      async (tree) => {
        await run(`export ${tree} -o ${tree}.tar`);
        return await into(`${volume}/imported/${tree}`, `import ${tree}.tar imported --keep-owners`, 7);
      },
    ],
    "`put`, `sync`, `deploy`": [
      (tree) => singly(`${volume}/${tree}-to`, (file) => `put source/${file} ${tree}-to/${file}`),
      (tree) => into(`${volume}/${tree}-to`, `put -r source ${tree}-to`),
      (tree) => into(`${volume}/${tree}-to`, `sync source ${tree}-to`),
      (tree) => into(`${volume}/${tree}-to`, `deploy source ${tree}-to`),
    ],
    "`get`": [
      (tree) => into(`${local}/${tree}`, `get -r ${tree} ${tree} --snapshot ${tree}`),
      (tree) => singly(`${local}/${tree}`, (file) => `get ${tree}/${file} ${tree}/${file}`),
      (tree) => singly(`${local}/${tree}`, (file) => `get ${tree}/${file} ${tree}/${file} --snapshot ${tree}`),
    ],
  };

  const manual = readFileSync(`${ROOT}/docs/reference/attributes.md`, "utf8").split("\n");
  const assertRow = (...cells: string[]): void => {
    const row = `| ${cells.join(" | ")} |`;
    assert(manual.includes(row), `docs/reference/attributes.md lacks the row\n${row}`);
  };
  assertRow("way", ...COLUMNS);
  let trees = 0;
  const freshTree = async (): Promise<string> => {
    const tree = `tree${++trees}`;
    plantSamples(`${volume}/${tree}`);
    await client.snapshots.create(tree, tree);
    return tree;
  };
  for (const [name, variants] of Object.entries(ways))
    for (const [at, way] of variants.entries())
      await t.test(`${name}, variant ${at + 1}`, async () => {
        const tree = await freshTree();
        reported = 0;
        const result = String((await way(tree)) ?? `${volume}/${tree}`);
        assertRow(name, ...(await cellsOf(source, result, reported)));
      });

  await t.test("the mount", async () => {
    const tree = await freshTree();
    const host = await Host.start(cleanup, { SAFEFILE_ADDRESS: replica.address });
    await host.mount();
    assert.doesNotMatch(await host.run("grep /past /proc/mounts"), /allow_other/);
    const cells: string[] = [];
    for (const at of COLUMNS.keys()) {
      const script = "stat -c '%a %u:%g' file directory; getfattr -d -m - -e hex file directory";
      const shown = await host.run(`cd past/snapshots/${tree}/${tree}/${at}; ${script}`);
      cells.push(shown === shell(`${source}/${at}`, script) ? "shown" : "hidden");
    }
    assertRow("`mount`", ...cells);
  });
});

async function cellsOf(source: string, result: string, reported: number): Promise<string[]> {
  const cells: string[] = [];
  let losses = 0;
  for (const [at, column] of COLUMNS.entries()) {
    let cell = "kept";
    for (const entry of [FILES[at], DIRECTORIES[at]]) {
      const was = await attributesAt(`${source}/${entry}`);
      const is = await attributesAt(`${result}/${entry}`);
      if (isDeepStrictEqual(was, is)) continue;
      // The ACLs of the samples shut out the group, and one of the others.
      assert.equal(is.mode & ~(column.includes("ACL") ? 0o700 : was.mode), 0, `${column}: ${entry} is more open`);
      assert.deepEqual(
        Object.keys(is.xattrs).filter((name) => !(name in was.xattrs)),
        [],
        `${column}: ${entry}`,
      );
      cell = "reported";
      losses += 1;
    }
    cells.push(cell);
  }
  assert.equal(reported, losses, cells.join());
  return cells;
}
