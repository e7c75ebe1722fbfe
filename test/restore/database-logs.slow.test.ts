import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { runHere } from "../clients/in-process.js";
import { served } from "../clients/served.js";
import { moment } from "../past/fixture.js";
import { tempDir } from "../support/cli.js";

test("a restored SQLite database is not paired with a newer log", async (t) => {
  const { cleanup, client, volume, address } = await served(t);
  const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: address });
  const scratch = await tempDir(cleanup);
  const exists = (path: string) => fs.existsSync(`${volume}/${path}`);

  /** Opens a copy of the database, so that SQLite changes nothing on the volume. */
  function open(tree: string) {
    const copy = fs.mkdtempSync(`${scratch}/`);
    fs.mkdirSync(`${volume}/${tree}`, { recursive: true });
    fs.cpSync(`${volume}/${tree}`, copy, { recursive: true });
    return { copy, database: new DatabaseSync(`${copy}/db`) };
  }
  /** Runs `sql`, and leaves the files as a kill would. */
  function change(tree: string, sql: string) {
    const { copy, database } = open(tree);
    database.exec(`pragma journal_mode=wal; create table if not exists t(n); ${sql}`);
    for (const name of ["db", "db-wal"]) {
      const [bytes, path] = [fs.readFileSync(`${copy}/${name}`), `${volume}/${tree}/${name}`];
      if (bytes.length > 0 && !(fs.existsSync(path) && bytes.equals(fs.readFileSync(path))))
        fs.writeFileSync(path, bytes);
    }
    database.close();
  }
  function rowsIn(tree: string) {
    const { database } = open(tree);
    const { rows } = database.prepare("select count(*) as rows from t").get()!;
    database.close();
    return rows;
  }
  const CHECKPOINT = "pragma wal_checkpoint(truncate);";
  const NEWER = `insert into t values (3); ${CHECKPOINT} delete from t`;
  /** The snapshot has two rows. Now there is none, but only the log says so. */
  async function ruined(tree: string, { before = CHECKPOINT, since = NEWER } = {}) {
    change(tree, `insert into t values (1), (2); ${before}`);
    await client.snapshots.create(tree, tree);
    change(tree, since);
    assert.equal(rowsIn(tree), 0);
  }

  await t.test("the log goes, stays in the history, and comes back by an undo", async () => {
    await ruined("a");
    fs.writeFileSync(`${volume}/a/new`, "");
    const { code, stderr } = await run("restore", "a", "--tree", "--snapshot", "a");
    assert.deepEqual([code, rowsIn("a"), exists("a/db-wal")], [0, 2, false], stderr);
    assert.match(stderr, /1 newer file stays, which did not exist then \(a\/new\)/);
    assert.equal((await run("undo", "--restore", /undo --restore (\w+)/.exec(stderr)![1]!)).code, 0);
    assert.deepEqual([rowsIn("a"), exists("a/db-wal")], [0, true]);
  });

  const ways = { file: ["/db"], glob: ["", "--tree", "--include", "db"], tree: ["", "--tree"] };
  const states = { newer: {}, unchanged: { since: "delete from t" }, logged: { before: "" } };
  for (const [way, [rest, ...flags]] of Object.entries(ways))
    for (const [state, history] of Object.entries(states))
      await t.test(`a restore of a ${way}, with a database that is ${state}`, async () => {
        const tree = `${way}-${state}`;
        await ruined(tree, history);
        const { code, stderr } = await run("restore", `${tree}${rest}`, ...flags, "--snapshot", tree);
        assert.deepEqual([code, rowsIn(tree)], [0, 2], stderr);
      });

  await t.test("the log of the point comes back if the program has ended and deleted it", async () => {
    const ways = { name: ["g/db"], glob: ["g", "--tree", "--include", "db"], copy: ["g/db", "--to", "g-copy/db"] };
    change("g", "insert into t values (1), (2)");
    await client.snapshots.create("g", "g");
    const asOf = ["--as-of-operation", (await client.write("g/mark", Buffer.from(""))).operationId];
    for (const point of [["--snapshot", "g"], asOf])
      for (const [way, args] of Object.entries(ways)) {
        change("g", `delete from t; ${CHECKPOINT}`);
        for (const path of ["g/db-wal", "g-copy"]) fs.rmSync(`${volume}/${path}`, { force: true, recursive: true });
        const { code, stderr } = await run("restore", ...args, ...point);
        assert.deepEqual([way, code, rowsIn(way === "copy" ? "g-copy" : "g")], [way, 0, 2], stderr);
      }
    fs.rmSync(`${volume}/g/db-wal`, { force: true });
    const { code, stderr } = await run("restore", "g", "--tree", "--snapshot", "g", "--exclude", "*-wal");
    assert.deepEqual([code, exists("g/db-wal")], [7, false]);
    assert.match(stderr, /g\/db-wal was not restored/);
  });

  await t.test("a log that is gone stays away from a later revision of its database", async () => {
    await ruined("h", { before: "" });
    fs.rmSync(`${volume}/h/db-wal`);
    await client.write("h/db", fs.readFileSync(`${volume}/h/db`));
    const { operationId } = await client.write("h/mark", Buffer.from(""));
    await client.remove("h/db");
    assert.equal((await run("restore", "h/db", "--as-of-operation", operationId)).code, 0);
    assert.deepEqual([exists("h/db"), exists("h/db-wal")], [true, false]);
  });

  await t.test("so it does if a capture of the database alone has made that revision", async () => {
    change("i", "insert into t values (1), (2)");
    assert.equal((await run("capture", "i")).code, 0);
    await moment();
    change("i", `insert into t values (3); ${CHECKPOINT}`);
    fs.rmSync(`${volume}/i/db-wal`);
    assert.equal((await run("capture", "i/db")).code, 0);
    const point = await moment();
    for (const args of [["i/db"], ["i", "--tree", "--include", "db"]]) {
      await client.remove("i/db");
      const { code, stderr } = await run("restore", ...args, "--as-of", point.toISOString());
      assert.deepEqual([code, exists("i/db-wal"), rowsIn("i")], [0, false, 3], stderr);
    }
  });

  await t.test(
    "the undo of a move leaves both ends of a file in use, and all files of a changed database",
    async () => {
      change("from", "insert into t values (1)");
      fs.writeFileSync(`${volume}/from/log`, "line\n");
      await client.snapshots.create("from", "from");
      const { operationId } = JSON.parse((await run("mv", "from", "to", "--json")).stdout);
      change("to", "insert into t values (2)");
      const log = fs.openSync(`${volume}/to/log`, "a");
      const undo = () => run("undo", "--operation", operationId);
      const held = await undo().finally(() => fs.closeSync(log));
      assert.deepEqual([held.code, exists("from/log"), exists("from/db"), rowsIn("to")], [7, false, false, 2]);
      assert.equal((await undo()).code, 7);
      assert.deepEqual(
        [exists("from/log"), exists("to/log"), exists("from/db"), rowsIn("to")],
        [true, false, false, 2],
      );
    },
  );

  await t.test("a restore to another path, and a rollback", async () => {
    await ruined("b");
    change("c", `insert into t values (1); ${CHECKPOINT} delete from t`);
    assert.equal((await run("restore", "b", "--tree", "--snapshot", "b", "--to", "c")).code, 0);
    assert.deepEqual([rowsIn("b"), rowsIn("c")], [0, 2]);
    assert.match((await run("rollback", "b/db", "1")).stderr, /b\/db-wal was deleted/);
    assert.equal(rowsIn("b"), 2);
  });

  await t.test("the log stays if its database stays, or if it is excluded", async () => {
    await ruined("d");
    const restore = (...flags: string[]) => run("restore", "d", "--tree", "--snapshot", "d", ...flags);
    for (const flags of [["--overwrite", "never"], ["--exclude", "db"], ["--dry-run"]])
      assert.deepEqual([(await restore(...flags)).code, rowsIn("d")], [0, 0]);
    const plan = /apply-plan (\w+)/.exec((await restore("--dry-run")).stderr)![1]!;
    await client.write("d/db", fs.readFileSync(`${volume}/d/db`));
    const applied = await run("apply-plan", plan);
    assert.deepEqual([applied.code, exists("d/db-wal")], [7, true]);
    assert.match(applied.stderr, /it is the log of d\/db, which did not come back/);
    const { code, stderr } = await restore("--exclude", "*-wal");
    assert.deepEqual([code, exists("d/db-wal")], [7, true]);
    assert.match(stderr, /d\/db-wal stays as it is now/);
  });

  await t.test("a file that only has the name of a log stays, and so does the log of a newer database", async () => {
    await client.write("e/travel", Buffer.from("old"));
    await client.snapshots.create("e", "e");
    for (const name of ["travel", "travel-journal"]) fs.writeFileSync(`${volume}/e/${name}`, randomBytes(64));
    change("e", "insert into t values (1)");
    assert.equal((await run("restore", "e", "--tree", "--snapshot", "e")).code, 0);
    assert.deepEqual([exists("e/travel-journal"), rowsIn("e")], [true, 1]);
    for (const name of ["trip", "trip-journal"]) await client.write(`f/${name}`, randomBytes(512));
    await client.snapshots.create("f", "f");
    for (const name of ["trip", "trip-journal"]) await client.remove(`f/${name}`);
    assert.equal((await run("restore", "f/trip", "--snapshot", "f")).code, 0);
    assert.deepEqual([exists("f/trip"), exists("f/trip-journal")], [true, false]);
  });
});
