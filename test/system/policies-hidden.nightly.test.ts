import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { after, before, test } from "node:test";
import { toJson } from "@bufbuild/protobuf";
import type { WatchFilesResponse } from "#gen/file_ops_service_pb.js";
import { LockScope } from "#gen/lock_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { type Answer, ask, type Call } from "../support/raw.js";
import type { Replica } from "../support/replica.js";
import { file, locking, now, PATHS, recovery, SMALL, upload } from "./bad-case.js";
import { type Caller, Guarded } from "./guarded.js";

/** Amy may do everything below `open`, but for `open/zebra`, and may write and not read below `drop`. */
const RULES = `
permit (principal in Safefile::Group::"ops", action, resource);
permit (principal in Safefile::Group::"web", action, resource in Safefile::Path::"open");
permit (principal in Safefile::Group::"web", action == Safefile::Action::"read", resource == Safefile::Volume::"main");
permit (principal in Safefile::Group::"web", action in [Safefile::Action::"write", Safefile::Action::"restore", Safefile::Action::"delete"], resource in Safefile::Path::"drop");
forbid (principal, action, resource in Safefile::Path::"open/zebra") unless { principal in Safefile::Group::"ops" };
forbid (principal, action, resource in Safefile::Path::"open/mixed/zebra") unless { principal in Safefile::Group::"ops" };`;
/** Only names that amy may not read hold this word. */
const HIDDEN = "zebra";

const cleanup = Cleanup.of({ after });
let guarded: Guarded;
let replica: Replica;
let amy: Caller;
let ops: Caller;
let eve: Caller;

before(async () => {
  guarded = await Guarded.prepare(cleanup, RULES, { amy: ["web"], eve: ["web"], ops: ["ops"] });
  replica = await guarded.start();
  [amy, eve, ops] = [guarded.as(replica, "amy"), guarded.as(replica, "eve"), guarded.as(replica, "ops")];
  for (const name of ["open/a", "open/b/c", "open/z", "open/zebra/1", "open/zebra/2/3", "zebra/x", "drop/f"])
    await ops.call(file.writeFile, { path: name, data: SMALL });
  // No request can name this entry.
  await writeFile(`${guarded.volume}/open/zebra/.nfs0001`, "");
});

/** All text that an answer has, also that inside tokens. */
function textOf({ method }: Call, { messages, message, info }: Answer): string {
  const text = JSON.stringify([messages.map((each) => toJson(method.output, each)), message, info]);
  const tokens = [...text.matchAll(/[A-Za-z0-9_-]{8,}/g)].map(([token]) => Buffer.from(token, "base64url").toString());
  return [text, ...tokens].join("\n");
}

async function sendBlind(caller: Caller, call: Call, deadlineMs = 10_000) {
  const answer = await caller.raw.send(call, { deadlineMs });
  assert.doesNotMatch(textOf(call, answer), new RegExp(HIDDEN), call.method.name);
  return answer;
}

async function listed(caller: Caller, directory: string, pageSize: number, recursive = true): Promise<string[]> {
  const found: string[] = [];
  for (let pageToken = ""; ; ) {
    const { files, leftOut, nextPageToken } = await caller.call(file.listFiles, {
      path: directory,
      recursive,
      pageSize,
      pageToken,
    });
    const text = Buffer.from(nextPageToken, "base64url").toString();
    if (caller !== ops) assert.doesNotMatch(text, new RegExp(HIDDEN));
    assert(files.length + leftOut.length === pageSize || nextPageToken === "", "a page in the middle is short");
    found.push(...files.map((each) => each.path), ...leftOut.map((each) => `${each.directory}/?`));
    if (nextPageToken === "") return found;
    pageToken = nextPageToken;
  }
}

test("a listing has pages as if hidden files were not there", async () => {
  const seen = ["open/a", "open/b", "open/b/c", "open/z"];
  for (const pageSize of [1, 2, 3, 4, 100])
    assert.deepEqual(await listed(amy, "open", pageSize), seen, `pages of ${pageSize}`);
  // The root itself may be read, and of what lies in it only what is below `open`.
  assert.deepEqual(await listed(amy, "", 2), ["open", ...seen]);
  assert.deepEqual(await listed(amy, "", 2, false), ["open"]);
  const everything = [
    "drop",
    "drop/f",
    "open",
    "open/a",
    "open/b",
    "open/b/c",
    "open/z",
    "open/zebra",
    "open/zebra/1",
    "open/zebra/2",
    "open/zebra/2/3",
    "open/zebra/?",
    "zebra",
    "zebra/x",
  ];
  for (const pageSize of [1, 3, 100]) assert.deepEqual((await listed(ops, "", pageSize)).sort(), everything.sort());
});

test("a watch tells only of changes that its caller may read", async () => {
  const watch = (resumeToken = "") => ask(file.watchFiles, { path: "", recursive: true, resumeToken });
  const begun = await sendBlind(amy, watch(), 1_000);
  const { resumeToken } = begun.messages.at(-1) as WatchFilesResponse;
  for (const name of ["zebra/new", "open/zebra/new", "open/new", "drop/new"])
    await ops.call(file.writeFile, { path: name, data: SMALL });
  const { messages } = await sendBlind(amy, watch(resumeToken), 2_000);
  const changed = (messages as WatchFilesResponse[]).flatMap(({ event }) =>
    event.case === "change" ? [event.value.revision?.path] : [],
  );
  assert.deepEqual(changed, ["open/new"]);
});

test("locks, waits and deadlocks show no hidden path", async () => {
  const lock = (caller: Caller, name: string, session: string, waitSeconds = 0) =>
    caller.send(locking.acquireLock, {
      targets: [{ path: name }],
      session,
      ownerName: `${name} owner`,
      lockWait: { seconds: BigInt(waitSeconds), nanos: 0 },
    });
  const { lock: first } = await ops.call(locking.acquireLock, {
    targets: [{ path: "open/2" }, { path: "zebra/0" }],
    session: "o",
  });
  const { lock: second } = await ops.call(locking.acquireLock, {
    targets: [{ path: "zebra/3" }],
    session: "p",
    ownerName: HIDDEN,
  });
  const { lock: own } = await amy.call(locking.acquireLock, { targets: [{ path: "open/1" }], session: "a" });
  assert(first && second && own);
  const waits = [lock(ops, "open/1", "p", 20), lock(ops, "zebra/3", "o", 20)];
  for (;;) {
    const { edges } = await ops.call(locking.getWaitGraph, {});
    if (edges.length === 2) break;
  }
  const list = await sendBlind(amy, ask(locking.listLocks, { clientLocksOnly: true }));
  const { locks } = list.messages[0] as unknown as { locks: { lock: { targets: unknown[]; waiters: number } }[] };
  assert.deepEqual(
    locks.map(({ lock: { targets, waiters } }) => [targets.length, waiters]),
    [
      [1, 1],
      [1, 0],
    ],
  );
  await sendBlind(amy, ask(locking.getWaitGraph, {}));
  await sendBlind(amy, ask(locking.watchLocks, {}), 500);
  // This closes the cycle: amy waits for o, who waits for p, who waits for amy.
  const wanted = { targets: [{ path: "open/2" }], session: "a", lockWait: { seconds: 20n, nanos: 0 } };
  const { info, message } = await sendBlind(amy, ask(locking.acquireLock, wanted));
  assert.equal(info?.reason, "LOCK_DEADLOCK");
  assert.match(message, /this call waits for open\/2, where another party is in the way/);
  assert.equal((await amy.call(locking.releaseLock, { lockId: own.lockId })).released, true);
  await ops.call(locking.breakLock, { lockId: second.lockId, reason: HIDDEN });
  for (const wait of waits) {
    const [answer] = (await wait).messages;
    assert(answer?.lock);
    await ops.call(locking.releaseLock, { lockId: answer.lock.lockId });
  }
  await ops.call(locking.releaseLock, { lockId: first.lockId });
  const { incidents } = await ops.call(recovery.listIncidents, {});
  assert(incidents.some(({ message: text }) => text.includes(HIDDEN)));
  await sendBlind(amy, ask(recovery.listIncidents, {}));
});

test("whoever may only write a file learns nothing of its content", async () => {
  await ops.call(file.setAttributes, { path: "drop/f", setXattrs: { secret: Buffer.from("s") }, mode: 0o640 });
  const checked = await amy.call(file.writeFile, {
    path: "drop/f",
    data: Buffer.from("other"),
    options: { validateOnly: true },
  });
  const appended = await amy.call(file.appendFile, { path: "drop/f", data: SMALL });
  const rolledBack = await amy.call(recovery.rollbackFile, { path: "drop/f", revision: 1n });
  const inTransaction = await amy.call(file.executeTransaction, {
    operations: [{ path: "drop/f", action: { case: "append", value: { data: SMALL } } }],
  });
  for (const made of [checked.result, appended.result, rolledBack.result, inTransaction.items[0]]) {
    const { file: info, revision } = made ?? {};
    assert(info);
    assert.deepEqual(
      [info.sha256.length, info.mode, info.xattrs, info.uid, revision?.sha256.length ?? 0, revision?.mode ?? 0],
      [0, 0, {}, undefined, 0, 0],
    );
    assert.notEqual(info.etag, "");
    assert(info.sizeBytes > 0n);
  }
  const written = await amy.call(file.writeFile, { path: "drop/f", data: SMALL });
  assert.equal(written.result?.file?.sha256.length, 32);
  for (const [method, request] of [
    [file.patchFile, { path: "drop/f", edits: [{ offset: 0n, length: 1n, data: SMALL }] }],
    [file.copyFile, { path: "drop/f", targetPath: "open/f" }],
    [file.moveFile, { path: "drop/f", targetPath: "open/f" }],
    [
      file.executeTransaction,
      { operations: [{ path: "drop/f", action: { case: "copy", value: { targetPath: "open/f" } } }] },
    ],
    [recovery.startRestore, { path: "drop/f", targetPath: "open/f", point: { case: "asOfTime", value: now() } }],
  ] as const)
    assert.equal(await amy.refusal(method, request as never), "PERMISSION_DENIED", method.name);
});

test("a tree can be changed only by who may change all of it", async () => {
  const tree = { path: "open", recursive: true };
  assert.equal(await amy.refusal(file.deleteFile, tree), "PERMISSION_DENIED");
  assert.equal(await amy.refusal(file.moveFile, { path: "open", targetPath: "open2" }), "PERMISSION_DENIED");
  assert.equal(
    await amy.refusal(recovery.startRestore, { path: "open", tree: true, point: { case: "asOfTime", value: now() } }),
    "PERMISSION_DENIED",
  );
  assert.equal(
    await amy.refusal(locking.acquireLock, { targets: [{ path: "open", scope: LockScope.SUBTREE }] }),
    "PERMISSION_DENIED",
  );
  for (const name of ["open/mixed/zebra/1", "open/d/f"]) await ops.call(file.writeFile, { path: name, data: SMALL });
  // Amy may move a file from or to this place. Only the handler finds out that it is a directory.
  for (const [from, to] of [
    ["open/mixed", "open/free"],
    ["open/d", "open/mixed"],
  ] as const)
    assert.equal(await amy.refusal(file.moveFile, { path: from, targetPath: to }), "PERMISSION_DENIED", from);
  await amy.call(file.moveFile, { path: "open/d", targetPath: "open/e" });
  await amy.call(file.deleteFile, { path: "open/e", recursive: true });
});

test("an administrator may follow each restore, and nobody else that of another", async () => {
  const point = { case: "asOfTime" as const, value: now() };
  const { restoreId } = await amy.call(recovery.startRestore, { path: "open/a", point });
  const follow = async (caller: Caller) => (await caller.send(recovery.watchRestore, { restoreId })).code;
  assert.deepEqual([await follow(amy), await follow(eve), await follow(ops)], ["OK", "NOT_FOUND", "OK"]);
});

test("errors name an upload by the id that its caller chose", async () => {
  const send = (letter: string) =>
    amy.raw.send(upload({ path: "open/up", uploadId: "mine", sizeBytes: 2_000_000n }, Buffer.alloc(1_000_000, letter)));
  assert.equal((await send("a")).info?.metadata.upload_offset, "1000000");
  const { info, message } = await send("b");
  assert.equal(info?.metadata.upload_id, "mine", message);
  assert.match(message, /under upload_id mine\b/);
});

test("no RPC that names a path tells of hidden ones near it", async () => {
  for (const { rpc, call } of PATHS)
    for (const near of ["", "open", "open/mixed", "open/new", "drop"])
      await sendBlind(amy, call(near), rpc === "WatchFiles" ? 300 : 10_000);
});
