/** Copies of a tree in use show one instant of the changes through the service. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { plant } from "../capture/engine/fixture.js";
import { tempDir } from "../support/cli.js";
import { runHere } from "./in-process.js";
import { served } from "./served.js";

const ROUNDS = 3;

test("copies of a tree in use", async (t) => {
  const { cleanup, client, volume, address } = await served(t);
  const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: address });
  const dir = await tempDir(cleanup);
  const filler = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`m/${at}`, "filler"]));

  /** Each transaction rewrites the first and the last file, and replaces `y/N` by its successor. */
  async function whileBusy(tree: string, copy: (local: string) => Promise<void>, meanwhile?: () => void) {
    plant(`${volume}/${tree}`, { ...filler, a: "0", "y/0": "", z: "0" });
    let isOver = false;
    const writing = (async () => {
      for (let n = 1; !isOver && n < 100_000; n++) {
        meanwhile?.();
        await client.transaction((tx) =>
          tx
            .write(`${tree}/a`, `${n}`)
            .write(`${tree}/z`, `${n}`)
            .write(`${tree}/y/${n}`, "")
            .remove(`${tree}/y/${n - 1}`),
        );
      }
    })();
    try {
      for (let round = 0; round < ROUNDS; round++) {
        const local = `${dir}/${tree}-${round}`;
        await copy(local);
        const [first, last] = ["a", "z"].map((name) => fs.readFileSync(`${local}/${name}`, "utf8"));
        assert.deepEqual(
          [last, fs.readdirSync(`${local}/y`), fs.readdirSync(`${local}/m`).length],
          [first, [first], 300],
        );
      }
    } finally {
      isOver = true;
      await writing;
    }
  }
  const succeeds = async (...args: string[]) => {
    const { code, stderr } = await run(...args);
    assert.equal(code, 0, stderr);
  };

  await t.test("export", () =>
    whileBusy("export", async (local) => {
      await succeeds("export", "export", "-o", `${local}.tar`);
      fs.mkdirSync(local);
      execFileSync("tar", ["-xf", `${local}.tar`, "-C", local, "--strip-components=1"]);
    }),
  );

  await t.test("get -r, also where excludes and a pipe need a listing, and another program keeps writing", async () => {
    plant(`${volume}/get`, { "n.log": "line\n" });
    execFileSync("mkfifo", [`${volume}/get/pipe`]);
    const copy = async (local: string) => {
      await succeeds("get", "-r", "get", local, "--exclude", "*.tmp");
      assert.match(fs.readFileSync(`${local}/n.log`, "utf8"), /^(line\n)+$/);
    };
    await whileBusy("get", copy, () => {
      fs.writeFileSync(`${dir}/next`, "line\n".repeat(1 + (Date.now() % 500)));
      fs.renameSync(`${dir}/next`, `${volume}/get/n.log`);
    });
  });

  await t.test("a file of another program that the service changes during the transfer comes as it was", async () => {
    plant(`${volume}/late`, { ...filler, a: "", x: "old", y: "old", z: "old" });
    // More than the connection buffers, so that the export waits for its reader.
    fs.truncateSync(`${volume}/late/a`, 64 * 1024 * 1024);
    const download = await client.exportTree("late");
    await client.write("late/x", Buffer.from("newer"));
    await client.remove("late/y");
    await client.move("late/z", "late/moved");
    await fs.promises.writeFile(`${dir}/late.tar`, download);
    assert.equal(String(execFileSync("tar", ["-xOf", `${dir}/late.tar`, "late/x", "late/y", "late/z"])), "oldoldold");
  });

  await t.test("put -r and get -r copy links, unless --no-links is given", async () => {
    plant(`${dir}/site`, { a: "a" });
    fs.symlinkSync("a", `${dir}/site/link`);
    await succeeds("put", "-r", `${dir}/site`, "with");
    await succeeds("put", "-r", "--no-links", `${dir}/site`, "without");
    await succeeds("get", "-r", "with", `${dir}/with`);
    await succeeds("get", "-r", "--no-links", "with", `${dir}/without`);
    for (const root of [volume, dir])
      assert.deepEqual([fs.readlinkSync(`${root}/with/link`), fs.readdirSync(`${root}/without`)], ["a", ["a"]]);
    assert.match((await run("get", "--no-links", "with/a", `${dir}/a`)).stderr, /--no-links works only with -r/);
  });
});
