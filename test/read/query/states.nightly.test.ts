import assert from "node:assert/strict";
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { TreeStep } from "@safefile/client";
import { Cleanup } from "../../support/cleanup.js";
import { startReplica } from "../../support/replica.js";
import { connect, flush, startWorld } from "../../support/world.js";
import { write } from "../../trees/fixture.js";
import { readState } from "../states.js";

/** Runs each of `writers` in a loop for as long as `read` takes. */
async function beside(writers: ((round: number) => Promise<unknown>)[], read: () => Promise<void>): Promise<void> {
  let isOver = false;
  const writing = writers.map(async (writer) => {
    for (let round = 1; !isOver; round++) await writer(round);
  });
  await Promise.all([
    ...writing,
    read().finally(() => {
      isOver = true;
    }),
  ]);
}

test("ReadFiles", async (t) => {
  const cleanup = Cleanup.of(t);
  const { client: near, raw, volume, redis } = await startWorld(cleanup, { SAFEFILE_COMPACT_MS: "1000" });
  // The changes of this replica reach the log up to a second after their answers.
  const other = await startReplica({ cleanup, volume, redis: [redis.url], env: { SAFEFILE_INDEX_GATHER_MS: "1000" } });
  const { client: far } = connect(cleanup, other);
  const read = (request: Parameters<typeof readState>[1]) => readState(raw, request);
  /** Returns a function that reads a tree by deltas. */
  const follower = (tree: string) => {
    let [state, changedSince]: [Record<string, string | null>, string] = [{}, ""];
    return async () => {
      const { texts, delta, resumeToken } = await read({ tree, changedSince });
      changedSince = resumeToken;
      state = Object.fromEntries(Object.entries({ ...(delta && state), ...texts }).filter(([, text]) => text !== null));
      return state;
    };
  };

  await t.test("reads named paths and trees, with what other programs have left", async () => {
    const large = "0123456789".repeat(150_000);
    await far.transaction((tx) => tx.write("t/a/b", "1").write("t/a-", "").write("t/edited", "2").write("t/gone", "3"));
    await far.write("t/large", large);
    writeFileSync(`${volume}/t/edited`, "by hand");
    writeFileSync(`${volume}/t/plain`, large);
    rmSync(`${volume}/t/gone`);
    symlinkSync("a", `${volume}/t/link`);
    const { texts, files } = await read({ tree: "t" });
    const expected = {
      "t/a": "/",
      "t/a/b": "1",
      "t/a-": "",
      "t/edited": "by hand",
      "t/large": large,
      "t/link": "",
      "t/plain": large,
    };
    assert.deepEqual(Object.entries(texts), Object.entries(expected));
    assert.deepEqual(Object.values(files), await Array.fromAsync(near.list("t", { recursive: true })));
    const named = { "t/gone": null, "t/a/b": "1", "t/a": "/", "t/a/b/c": null, "no/where": null };
    assert.deepEqual(Object.entries((await read({ paths: Object.keys(named) })).texts), Object.entries(named));
    assert.deepEqual((await read({ tree: "t/a/b" })).texts, { "t/a/b": "1" });
    assert.deepEqual((await read({ tree: "nothing" })).texts, {});
    assert.equal((await read({ tree: "", withoutContents: true })).texts["t/large"], "");
    for (const request of [{ paths: ["t/link/b"] }, { tree: "t/link/b" }])
      await assert.rejects(read(request), { reason: "PATH_INVALID" });
  });

  await t.test("takes 10,000 entries and 64 MiB, and refuses more", async () => {
    const tooMuch = { code: "INVALID_ARGUMENT", reason: "LIMIT_EXCEEDED" };
    mkdirSync(`${volume}/many`);
    for (let at = 0; at < 10_000; at++) writeFileSync(`${volume}/many/${at}`, "");
    writeFileSync(`${volume}/many/0`, Buffer.alloc(64 << 20, "x"));
    assert.equal(Object.keys((await read({ tree: "many" })).texts).length, 10_000);
    writeFileSync(`${volume}/many/more`, "x");
    await assert.rejects(read({ tree: "many", withoutContents: true }), tooMuch);
    await assert.rejects(read({ paths: ["many/0", "many/more"] }), tooMuch);
    await read({ paths: ["many/0", "many/more"], withoutContents: true });
    rmSync(`${volume}/many`, { recursive: true });
  });

  await t.test("I23: a file that keeps moving is found exactly once", async () => {
    const nameOf = (round: number) => `moving/${(round * 7) % 10}/${round}`;
    await far.write(nameOf(0), "one");
    const follow = follower("moving");
    await beside([(round) => far.move(nameOf(round - 1), nameOf(round))], async () => {
      for (let count = 0; count < 8; count++)
        for (const texts of [await follow(), (await read({ tree: "moving" })).texts])
          assert.deepEqual(
            Object.values(texts).filter((text) => text !== "/"),
            ["one"],
          );
    });
  });

  await t.test("neither a lock nor the steady writes of its holder keep a read waiting", async () => {
    await using lock = await far.locks.hold({ path: "held", subtree: true });
    const acknowledged = Array.from({ length: 12 }, () => 0);
    const writers = acknowledged.map((_, at) => async (round: number) => {
      const text = String(round);
      await (at % 2 ? far : near).transaction((tx) => tx.write(`held/a${at}`, text).write(`held/b${at}`, text), {
        lockId: lock.lockId,
      });
      acknowledged[at] = round;
    });
    await beside(writers, async () => {
      while (Math.min(...acknowledged) < 8) {
        const before = [...acknowledged];
        const { texts } = await read({ tree: "held" });
        for (const [at, round] of before.entries()) {
          assert.equal(texts[`held/a${at}`], texts[`held/b${at}`]);
          assert(Number(texts[`held/a${at}`] ?? 0) >= round);
        }
      }
    });
  });

  await t.test(
    "I23: a transaction is read whole while its replica is frozen in the middle of publishing it",
    async () => {
      const paths = Array.from({ length: 100 }, (_, at) => `frozen/${at}`);
      const isPublishing = () => readdirSync(`${volume}/.safefile/committed`).length > 0;
      for (let round = 0, isCaught = false; !isCaught; round++) {
        assert(round < 20, "no publication was caught");
        let isOver = false;
        const change = far
          .transaction((tx) => {
            for (const path of paths) tx.write(path, `${round}`);
          })
          .finally(() => {
            isOver = true;
          });
        while (!isOver && !isPublishing()) await setImmediate();
        other.signal("SIGSTOP");
        isCaught = isPublishing();
        const { texts } = await read({ tree: "frozen" }).finally(() => other.signal("SIGCONT"));
        assert.deepEqual(texts, Object.fromEntries(paths.map((path) => [path, `${round}`])));
        await change;
      }
    },
  );

  await t.test("I23: a large transaction and a deploy are read whole", async () => {
    const filled = (tree: string, round: number): TreeStep[] =>
      Array.from({ length: 30 }, (_, at) => write(`${tree}/${at}`, `${round}`));
    const sync = (round: number) => far.changeTree(filled("big", round));
    const deploy = (round: number) =>
      far.changeTree([
        ...filled(`www.releases/${round + 1}`, round),
        { action: "link", path: "www", target: `www.releases/${round + 1}` },
        ...(round > 0 ? [{ action: "remove", path: `www.releases/${round}`, recursive: true } as const] : []),
      ]);
    for (const [tree, change] of [
      ["big", sync],
      ["www", deploy],
    ] as const) {
      await change(0);
      const follow = follower(tree);
      const paths = filled(tree, 0).map(({ path }) => path);
      await beside([change], async () => {
        for (let round = 0; round < 4; )
          for (const texts of await Promise.all([follow(), read({ paths }).then((state) => state.texts)])) {
            round = Number(texts[`${tree}/0`]);
            assert.deepEqual(texts, Object.fromEntries(paths.map((path) => [path, `${round}`])));
          }
      });
    }
    const { files } = await read({ paths: ["www/0"] });
    assert.match(files["www/0"]?.releasePath ?? "", /^www\.releases\/\d+\/0$/);
  });

  await t.test(
    "a delta has what a frozen replica has not logged, and a watch from its token misses nothing",
    async () => {
      await near.transaction((tx) => tx.write("d/same", "0").write("d/gone", "0"));
      const { resumeToken: changedSince } = await read({ tree: "d" });
      await far.write("elsewhere", "");
      await far.transaction((tx) => tx.write("d/new/file", "1").remove("d/gone"));
      other.signal("SIGSTOP");
      const { texts, delta } = await read({ tree: "d", changedSince }).finally(() => other.signal("SIGCONT"));
      assert.deepEqual([delta, texts], [true, { "d/gone": null, "d/new": "/", "d/new/file": "1" }]);
      const heard = [];
      for await (const { event, resumeToken } of near.watch("d", { recursive: true, resumeToken: changedSince })) {
        assert.equal((await read({ tree: "d", changedSince: resumeToken })).delta, false);
        if (event.case !== "change") continue;
        heard.push([event.value.revision?.path, event.value.deleted]);
        if (event.value.endsOperation) break;
      }
      assert.deepEqual(heard, [
        ["d/gone", true],
        ["d/new/file", false],
      ]);
      assert.equal((await read({ tree: "t/a", changedSince })).delta, false);
      await flush(redis);
      assert.equal((await read({ tree: "d", changedSince })).delta, false);
      await redis.stop();
      assert.deepEqual((await read({ tree: "d", changedSince })).texts, {
        "d/new": "/",
        "d/new/file": "1",
        "d/same": "0",
      });
    },
  );
});
