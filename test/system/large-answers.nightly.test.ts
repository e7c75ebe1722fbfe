import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, test } from "node:test";
import { type DescMethod, toBinary } from "@bufbuild/protobuf";
import {
  type ExecuteTransactionResponse,
  FileOpsService,
  type ListFilesResponse,
  type ListIncidentsResponse,
  type ListLocksResponse,
  type ListRevisionsResponse,
  LockMode,
  LockService,
  RecoveryService,
} from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { startWorld, type World } from "../support/world.js";

/** The largest message that the client libraries of all languages accept by default. */
const CLIENT_BYTES_MAX = 4 * 1024 * 1024;
const cleanup = Cleanup.of({ after });
let world: World;
before(async () => {
  // Other tests may keep the machine busy. The replica must not take a slow lock server for a dead one.
  world = await startWorld(cleanup, { SAFEFILE_REDIS_TIMEOUT_MS: "60000" });
});

/** Makes a call whose answer must be small enough for any client. */
async function answered<T>(method: DescMethod, request: object): Promise<T> {
  const { code, message, messages } = await world.raw.send(ask(method, request as never));
  assert.equal(code, "OK", message);
  const [answer] = messages;
  assert.ok(answer);
  const size = toBinary(method.output, answer).length;
  assert.ok(size <= CLIENT_BYTES_MAX, `${size} bytes`);
  return answer as T;
}

/** A path of 2,048 bytes, the last three of which are the digits of `number`. */
const longPath = (directory: string, number: number): string => {
  const tail = `/${String(number).padStart(3, "0")}`;
  const names = Array(8).fill("\u00e9".repeat(120)).join("/");
  return `${directory}/${names}/${"x".repeat(2_048 - Buffer.byteLength(`${directory}/${names}/`) - tail.length)}${tail}`;
};
/** The largest labels that a change may have: 16 keys with 256 characters each. */
const LABELS = Object.fromEntries(Array.from({ length: 16 }, (_, at) => [`label-${at}`, "\u6f22".repeat(256)]));

test("a transaction of 1,000 changes with the longest paths and labels gets an answer, also when it is repeated", async () => {
  const paths = Array.from({ length: 1_000 }, (_, at) => longPath("tx", at));
  const request = {
    options: { requestId: "large-1", labels: LABELS },
    operations: paths.map((each) => ({ path: each, action: { case: "write", value: { data: Buffer.from("x") } } })),
  };
  for (const replayed of [false, true]) {
    const method = FileOpsService.method.executeTransaction;
    const { result, items, abridged } = await answered<ExecuteTransactionResponse>(method, request);
    assert.equal(result?.replayed, replayed);
    assert.equal(abridged, true);
    assert.deepEqual(
      items.map(({ file, revision }) => [file?.path, revision?.revision]),
      paths.map((each) => [each, 1n]),
    );
  }
  const { revisions } = await answered<ListRevisionsResponse>(RecoveryService.method.listRevisions, { path: paths[0] });
  assert.deepEqual(revisions[0]?.labels, LABELS, "what the answer spares can be asked for");
});

test("an answer that is small enough contains all fields", async () => {
  const labels = { why: "w".repeat(256) };
  const operations = Array.from({ length: 1_000 }, (_, at) => ({
    path: `fits/${at}`,
    action: { case: "write", value: { data: Buffer.from("x") } },
  }));
  const method = FileOpsService.method.executeTransaction;
  const { items, abridged } = await answered<ExecuteTransactionResponse>(method, { options: { labels }, operations });
  assert.equal(abridged, false);
  for (const { revision } of items) assert.deepEqual([revision?.labels, revision?.path !== ""], [labels, true]);
});

test("a page of revisions ends before it grows too large, and no revision is missing", async () => {
  const count = 350;
  const writes = Array.from({ length: count }, (_, at) => ({
    write: { path: "often", options: { requestId: `often-${at}`, labels: LABELS }, data: Buffer.from(String(at)) },
  }));
  const { code, messages } = await world.raw.send(ask(FileOpsService.method.writeFiles, ...writes));
  assert.equal(code, "OK");
  assert.equal(messages.length, count);
  const found: bigint[] = [];
  let pages = 0;
  for (let pageToken = ""; ; ) {
    const method = RecoveryService.method.listRevisions;
    const page = await answered<ListRevisionsResponse>(method, { path: "often", pageSize: 1_000, pageToken });
    for (const { labels, revision } of page.revisions) {
      assert.deepEqual(labels, LABELS);
      found.push(revision);
    }
    pages += 1;
    pageToken = page.nextPageToken;
    if (pageToken === "") break;
  }
  assert.ok(pages > 1, "they do not fit into one answer");
  assert.deepEqual(
    found,
    Array.from({ length: count }, (_, at) => BigInt(count - at)),
  );
});

test("an answer may be larger than the messages that a replica accepts", async () => {
  const narrow = await startWorld(cleanup, { SAFEFILE_MESSAGE_BYTES_MAX: "65536" });
  const operations = Array.from({ length: 500 }, (_, at) => ({
    path: `f${at}`,
    action: { case: "write" as const, value: { data: Buffer.from("x") } },
  }));
  const { code, message } = await narrow.raw.send(ask(FileOpsService.method.executeTransaction, { operations }));
  assert.equal(code, "OK", message);
});

test("a page of 1,000 files with the longest paths is small enough", async () => {
  const { files, nextPageToken } = await answered<ListFilesResponse>(FileOpsService.method.listFiles, {
    path: path.posix.dirname(longPath("tx", 0)),
    pageSize: 1_000,
  });
  assert.equal(files.length, 1_000);
  assert.equal(nextPageToken, "");
});

test("a page of incidents ends before it grows too large, and no incident is missing", async () => {
  const directory = path.join(world.volume, ".safefile/incidents");
  await mkdir(directory, { recursive: true });
  const ids = Array.from({ length: 150 }, (_, at) => `01JFZ000000000000000000${String(at).padStart(3, "0")}`);
  for (const [at, id] of ids.entries()) {
    const incident = { id, kind: "VOLUME", createTimeMs: at, incarnation: "", message: "m".repeat(50_000) };
    await writeFile(path.join(directory, id), JSON.stringify(incident));
  }
  const found: string[] = [];
  for (let pageToken = ""; ; ) {
    const method = RecoveryService.method.listIncidents;
    const page = await answered<ListIncidentsResponse>(method, { pageSize: 1_000, pageToken });
    found.push(...page.incidents.map(({ incidentId }) => incidentId));
    pageToken = page.nextPageToken;
    if (pageToken === "") break;
  }
  assert.deepEqual(
    found.filter((id) => ids.includes(id)),
    ids.toReversed(),
  );
});

test("a page of locks ends before it grows too large, and no lock is missing", async () => {
  const wanted = new Set<string>();
  for (let lock = 0; lock < 20; lock++) {
    const targets = Array.from({ length: 125 }, (_, at) => ({
      path: longPath(`lock-${lock}`, at),
      scope: 1,
      mode: LockMode.SHARED,
    }));
    const { code, message, messages } = await world.raw.send(
      ask(LockService.method.acquireLock, { targets, ttl: { seconds: 300n } }),
    );
    assert.equal(code, "OK", message);
    wanted.add((messages[0] as { lock?: { lockId: string } }).lock?.lockId ?? "");
  }
  const found: string[] = [];
  let pages = 0;
  for (let pageToken = ""; ; pages++) {
    const method = LockService.method.listLocks;
    const page = await answered<ListLocksResponse>(method, { pageSize: 1_000, clientLocksOnly: true, pageToken });
    found.push(...page.locks.map(({ lock }) => lock?.lockId ?? ""));
    pageToken = page.nextPageToken;
    if (pageToken === "") break;
  }
  assert.ok(pages > 0, "they do not fit into one answer");
  assert.deepEqual(found.toSorted(), [...wanted].toSorted());
});
