import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { LockService } from "#gen/lock_service_pb.js";
import { Cleanup } from "../../support/cleanup.js";
import { Guarded } from "../../system/guarded.js";
import { write } from "../../trees/fixture.js";
import { readState } from "../states.js";

const RULES = `
permit (principal in Safefile::Group::"ops", action, resource);
permit (principal in Safefile::Group::"web", action == Safefile::Action::"read", resource in Safefile::Path::"open");
permit (principal in Safefile::Group::"web", action == Safefile::Action::"lock", resource in Safefile::Path::"votes");
permit (principal in Safefile::Group::"web", action == Safefile::Action::"read", resource in Safefile::Path::"half/own");
forbid (principal in Safefile::Group::"web", action, resource in Safefile::Path::"open/part/z");`;

test("a caller that may only read", { timeout: 120_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Guarded.prepare(cleanup, RULES, { ops: ["ops"], web: ["web"] });
  const replica = await site.start({ watchBufferMax: 10 });
  const clientOf = (token: string) => cleanup.closing(new SafefileClient({ address: replica.address, token }));
  const [ops, web, caller] = [clientOf("ops"), clientOf("web"), site.as(replica, "web")];
  /** The next `count` changes. A name has "-" before it if the file is gone, and "." after it if it ends its operation. */
  const heard = async (tree: string, count: number, change?: () => Promise<unknown>, resumeToken = "") => {
    const [names, tokens]: [string[], string[]] = [[], []];
    let changing: Promise<unknown> | undefined;
    for await (const message of web.watch(tree, { recursive: true, followReleases: true, resumeToken })) {
      changing ??= change?.();
      await changing;
      if (message.event.case !== "change") continue;
      const { revision, deleted, endsOperation } = message.event.value;
      names.push(`${deleted ? "-" : ""}${revision?.path.slice(tree.length + 1)}${endsOperation ? "." : ""}`);
      if (tokens.push(message.resumeToken) === count) break;
    }
    return { names, tokens };
  };

  await t.test("sees an operation end with the last change that it may read, also after a resume", async () => {
    const { names, tokens } = await heard("open/part", 7, async () => {
      await ops.transaction((tx) =>
        tx.write("open/part/a", "1").write("open/part/b", "1").write("open/part/z", "1").write("open/q", "1"),
      );
      await ops.move("open/part/b", "open/part/c");
      writeFileSync(`${site.volume}/open/part/a`, "by hand");
      await ops.write("open/part/a", "2");
      await ops.transaction((tx) => tx.remove("open/part/c").write("open/part/z", "2"));
    });
    assert.deepEqual(names, ["a", "b.", "-b", "c.", "a", "a.", "-c."]);
    assert.deepEqual((await heard("open/part", 6, undefined, tokens[0])).names, names.slice(1));
  });

  await t.test("reads the part of a tree that it may read, also as a delta", async () => {
    const whole = await readState(caller.raw, { tree: "open/part" });
    assert.deepEqual([whole.texts, whole.delta], [{ "open/part/a": "2" }, false]);
    await ops.transaction((tx) => tx.write("open/part/a", "3").write("open/part/z", "3"));
    const { texts, delta } = await readState(caller.raw, { tree: "open/part", changedSince: whole.resumeToken });
    assert.deepEqual([texts, delta], [{ "open/part/a": "3" }, true]);
    for (const request of [{ tree: "closed" }, { paths: ["open/part/a", "open/part/z"] }])
      await assert.rejects(readState(caller.raw, request), { code: "PERMISSION_DENIED" });
  });

  await t.test("sees each write of a group commit end", async () => {
    const crowd = () => Promise.all(Array.from({ length: 8 }, () => ops.write("open/group/a", "x")));
    assert.deepEqual((await heard("open/group", 8, crowd)).names, Array(8).fill("a."));
  });

  await t.test("sees one end of a large transaction that overflows its inbox", async () => {
    const steps = Array.from({ length: 1_010 }, (_, at) => write(`open/large/${at}`, "x"));
    await ops.write("open/large/first", "");
    const { names, tokens } = await heard("open/large", steps.length, () => ops.changeTree(steps));
    assert.equal(
      names.findIndex((name) => name.endsWith(".")),
      steps.length - 1,
    );
    assert.deepEqual((await heard("open/large", 2, undefined, tokens.at(-3))).names, names.slice(-2));
  });

  await t.test("sees an operation end in the release that is served", async () => {
    await ops.changeTree([
      write("open/www.releases/1/a", "1"),
      { action: "link", path: "open/www", target: "www.releases/1" },
    ]);
    const change = () =>
      ops.transaction((tx) => tx.write("open/www.releases/1/a", "2").write("open/www.releases/2/a", "3"));
    assert.deepEqual((await heard("open/www", 1, change)).names, ["a."]);
    assert.deepEqual((await readState(caller.raw, { tree: "open/www" })).texts, { "open/www/a": "2" });
  });

  await t.test("can ask who holds a lock", async () => {
    await using _held = await ops.locks.hold("open/leader", { owner: "worker-7" });
    const { locks } = await caller.call(LockService.method.listLocks, { path: "open/leader", clientLocksOnly: true });
    assert.deepEqual(
      locks.map(({ lock }) => lock?.owner?.name),
      ["worker-7"],
    );
  });

  await t.test("learns the leader of a path that it may only lock, and is denied without any right", async () => {
    assert.equal(await web.leader("votes/a"), undefined);
    await assert.rejects(web.leader("closed"), { reason: "PERMISSION_DENIED" });
    await using held = await ops.locks.hold(["closed", "votes/a", "votes/a/b"]);
    const { lockId, targets } = (await web.leader("votes/a")) ?? assert.fail("nobody leads");
    assert.deepEqual([lockId, targets.map(({ target }) => target?.path)], [held.lockId, ["votes/a"]]);
    await assert.rejects(web.leader("closed"), { reason: "PERMISSION_DENIED" });
    assert.deepEqual(await Array.fromAsync(web.locks.list({ path: "votes" })), []);
  });

  await t.test("lists its locks below a path that it may not read, unless that would hide a leader", async () => {
    const own = await ops.locks.hold("half/own");
    assert.equal((await Array.fromAsync(web.locks.list({ path: "half", clientLocksOnly: true }))).length, 1);
    await own.release();
    await using _leader = await ops.locks.hold("half");
    await assert.rejects(web.leader("half"), { reason: "PERMISSION_DENIED" });
  });
});
