import assert from "node:assert/strict";
import { test } from "node:test";
import { SafeOperationError } from "../../../services/errors/index.js";
import { Announcement } from "../../../services/index/feed/announcement.js";
import type { Announcer } from "../../../services/index/feed/announcer.js";
import { NO_ACL } from "../../../services/model/attributes/acl.js";
import type { OperationId } from "../../../services/model/operation.js";
import type { Intent } from "../../../services/model/operation-request.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { OperationRecord } from "../../../services/model/record.js";
import { Attempt, type AttemptDependencies } from "../../../services/storage/protocol/attempt.js";
import type { Heads } from "../../../services/storage/protocol/heads.js";
import { DurabilityError } from "../../../services/volume/volume.js";
import type { Base, PathBase } from "../../../services/write/pipeline/base.js";
import { Commit } from "../../../services/write/pipeline/commit.js";
import type { LockedOperation } from "../../../services/write/pipeline/locked-operation.js";
import type { Plan } from "../../../services/write/pipeline/plan.js";
import type { NewDirectory } from "../../../services/write/pipeline/rights.js";
import type { StagedFile } from "../../../services/write/pipeline/staged.js";
import type { Verified } from "../../../services/write/pipeline/verify.js";
import { sampleContent } from "../../storage/journal/sample.js";
import { ioError } from "../../support/core.js";

const ID = "01ARZ3NDEKTSV4RRFFQ69G5FA1.7" as OperationId;
const LAST = "01ARZ3NDEKTSV4RRFFQ69G5FA1.6" as OperationId;
const MTIME_NS = 5_000n;
const CONTENT = sampleContent(3);

const intentOf = (change: Partial<Intent>): Intent => ({
  path: "f" as FilePath,
  kind: "WRITE",
  mode: undefined,
  source: undefined,
  precondition: { etag: undefined, ifRevision: undefined },
  ...change,
});

const baseOf = (change: Partial<PathBase> & { intent: Intent }): PathBase => ({
  live: undefined,
  head: undefined,
  external: undefined,
  content: undefined,
  revision: 0,
  mtimeNs: 0n,
  inode: 0n,
  ...change,
});

type Looked = { readonly mtimeNs: bigint; readonly sizeBytes: number } | undefined;

/** The commit stage with fake parts that log each call; `fails` makes a call throw. */
function start(path: PathBase, ...looked: [Looked?, NewDirectory?]) {
  const [, directory] = looked;
  const stats = looked.length > 0 ? looked[0] : { mtimeNs: MTIME_NS, sizeBytes: 3 };
  const log: string[] = [];
  const fails = new Map<string, Error>();
  const step = (name: string): void => {
    log.push(name);
    const error = fails.get(name);
    if (error) throw error;
  };
  const announced: OperationRecord[][] = [];
  const announcer = {
    begin: (records: OperationRecord[]) =>
      new Announcement({ journaled: () => step("journaled"), close: () => step("closed") }, () => {
        announced.push(records);
        step("announced");
      }),
  };
  const journals = { append: async () => step("append") };
  const heads = { remember: (of: string, operation: string) => step(`remembered ${of} ${operation}`) };
  // Only `journal` is the attempt's own.
  const dependencies = { journals, volume: { control: () => undefined } } as unknown as AttemptDependencies;
  const attempt = Object.assign(new Attempt(dependencies, ID, [], []), {
    batonOf: () => ({ epoch: 4, last: LAST }),
    commit: async (live: unknown) => step(live ? "commit at the live name" : "commit"),
    finish: async () => {
      step("finish");
      return [stats];
    },
  });
  const lease = {
    plan: { operation: { intents: [path.intent] } },
    announcement: undefined as LockedOperation["announcement"],
    assertHeld: () => step("held"),
    committed: () => step("committed"),
    attempt,
  };
  const hasFile = path.intent.kind === "WRITE";
  const file = hasFile && {
    base: path,
    live: path.live,
    content: CONTENT,
    inode: 9n,
    mtimeNs: MTIME_NS,
  };
  const earlier = { operation: LAST } as OperationRecord;
  const commit = new Commit(heads as unknown as Heads, announcer as unknown as Announcer);
  const run = () =>
    commit.run(
      {
        operation: {
          id: ID,
          requestId: "request",
          identity: "",
          requestSha256: new Uint8Array(1),
          labels: { team: "a" },
          traceId: "t",
        },
      } as unknown as Plan,
      lease as unknown as LockedOperation,
      { paths: [path], notIndexed: [earlier] } satisfies Base,
      {
        files: [file ? (file as unknown as StagedFile) : undefined],
        directories: [directory],
      } as unknown as Verified,
    );
  return { run, log, fails, announced, lease, attempt };
}

const write = (change: Partial<PathBase> = {}): PathBase =>
  baseOf({
    intent: intentOf({ source: { from: "bytes", bytes: Buffer.from("abc"), sha256: CONTENT.sha256 } }),
    ...change,
  });

test("I1/I5: the record is durable before the commit point, and every step follows in order", async (t) => {
  // The record's time is the time of the commit, after the staged file was filled.
  t.mock.timers.enable({ apis: ["Date"], now: 9 });
  const { run, log, announced, attempt } = start(write({ content: CONTENT, revision: 2 }));
  const { record, ...receipt } = await run();
  assert.deepEqual(receipt, {
    operation: ID,
    requestId: "request",
    replayed: false,
    modesWidened: 0,
    hardLinksSplit: 0,
  });
  assert.deepEqual(log, [
    ...["held", "append", "journaled", "commit", "finish", "closed", "announced", "committed"],
    `remembered f ${ID}`,
  ]);
  assert.equal(attempt.record, record);
  // An earlier operation that Redis has not indexed yet is announced first.
  assert.deepEqual(
    announced.map((records) => records.map(({ operation }) => operation)),
    [[LAST, ID]],
  );
  assert.deepEqual(record, {
    operation: ID,
    requestId: "request",
    identity: "",
    requestSha256: new Uint8Array(1),
    timeMs: 9,
    changes: [
      {
        path: "f",
        kind: "WRITE",
        epoch: 4,
        baseOperation: LAST,
        baseRevision: 0,
        external: undefined,
        revision: 3,
        content: CONTENT,
        createOnly: false,
        inode: 9n,
        mtimeNs: MTIME_NS,
        sourceRevision: 0,
        backupRevision: 2,
        directoryMode: 0,
        directoryRights: undefined,
      },
    ],
    labels: { team: "a" },
    traceId: "t",
  });
});

test("the records of a restore, a delete and other kinds of changes", async () => {
  const changeOf = async (path: PathBase) => (await start(path).run()).record?.changes[0];
  const restored = await changeOf(
    baseOf({
      intent: intentOf({
        source: { from: "revision", path: "f" as FilePath, revision: 2, sizeBytes: 3, find: async () => CONTENT },
      }),
    }),
  );
  assert.deepEqual([restored?.sourceRevision, restored?.backupRevision, restored?.directoryMode], [2, 0, 0]);
  const rights = { owner: { uid: 1, gid: 2 }, setgid: true, acl: NO_ACL, defaultAcl: NO_ACL, systemXattrs: {} };
  const toMake = baseOf({ intent: intentOf({ kind: "MAKE_DIRECTORY" }) });
  const made = (await start(toMake, undefined, { mode: 0o700, rights }).run()).record?.changes[0];
  assert.deepEqual(
    [made?.directoryMode, made?.directoryRights, made?.inode, made?.mtimeNs, made?.content, made?.sourceRevision],
    [0o700, rights, 0n, 0n, undefined, 0],
  );
  const gone = await changeOf(baseOf({ intent: intentOf({ kind: "REMOVE_DIRECTORY", mode: 0o750 }), mtimeNs: 5n }));
  assert.deepEqual([gone?.directoryMode, gone?.mtimeNs], [0o750, 5n]);
  const head = { record: { timeMs: 1 }, change: { revision: 6 } } as NonNullable<PathBase["head"]>;
  const removed = await changeOf(
    baseOf({ intent: intentOf({ kind: "DELETE" }), head, content: CONTENT, revision: 6, external: { deleted: true } }),
  );
  assert.deepEqual(
    [removed?.baseRevision, removed?.revision, removed?.external, removed?.backupRevision],
    [6, 7, { deleted: true }, 6],
  );
  const created = await changeOf(
    write({ intent: { ...write().intent, precondition: { etag: undefined, ifRevision: 0 } } }),
  );
  assert.equal(created?.createOnly, true);
});

test("an open live name is passed on to the commit", async () => {
  const { run, log } = start(write({ live: { path: "f" as FilePath } as NonNullable<PathBase["live"]> }));
  await run();
  assert(log.includes("commit at the live name"));
});

test("I3: no record is appended once the lease is lost", async () => {
  const { run, log, fails } = start(write());
  const lost = new Error("lost");
  fails.set("held", lost);
  await assert.rejects(run(), lost);
  assert.deepEqual(log, ["held"]);
});

test("I4: a change that replaces content without a revision is refused", async () => {
  const { run, log } = start(write({ content: CONTENT, revision: 0 }));
  await assert.rejects(run(), /I4/);
  assert.deepEqual(log, []);
});

for (const [what, error, isKept] of [
  ["a full volume", ioError("ENOSPC"), false],
  ["a flush that failed", new DurabilityError(ioError("EIO")), true],
] as const) {
  test(`I5: ${what} in the journal: the attempt knows whether a record may exist`, async () => {
    const { run, log, fails, attempt, lease } = start(write());
    fails.set("append", error);
    await assert.rejects(run(), (thrown) => thrown === error);
    assert.deepEqual(log, ["held", "append"]);
    assert.equal(attempt.record !== undefined, isKept);
    // The code that stops the attempt reports it. No record is left, so nothing is announced to Redis.
    lease.announcement?.stopped();
    assert.deepEqual(log.slice(2), ["closed"]);
  });
}

test("a record that is too large is refused as a limit of the request", async () => {
  const { run, fails, attempt } = start(write());
  fails.set("append", new RangeError("10 bytes in one journal record"));
  const error = await run().catch((thrown: unknown) => thrown);
  assert(error instanceof SafeOperationError);
  assert.deepEqual(
    [error.reason, error.metadata],
    ["LIMIT_EXCEEDED", { field: "operations", limit: "10 bytes in one journal record" }],
  );
  assert.equal(attempt.record, undefined);
});

for (const [code, reason, metadata] of [
  ["EEXIST", "PRECONDITION_FAILED", { path: "f" }],
  ["EISDIR", "PATH_INVALID", { path: "f", what: "directory" }],
] as const) {
  test(`a path in the way at the commit point is refused: ${code}`, async () => {
    const { run, fails, log } = start(write());
    fails.set("commit", ioError(code));
    const error = await run().catch((thrown: unknown) => thrown);
    assert(error instanceof SafeOperationError);
    assert.deepEqual([error.reason, error.metadata], [reason, metadata]);
    assert(!log.includes("finish"));
  });
}

test("any other failure of the commit is thrown as it is", async () => {
  const { run, fails, log } = start(write());
  const error = ioError("EIO");
  fails.set("commit", error);
  await assert.rejects(run(), (thrown) => thrown === error);
  assert.equal(log.at(-1), "commit");
});

test("I5: a committed change that cannot be published yet is announced once, and its announcement stays open", async () => {
  const { run, fails, log, lease } = start(write());
  const error = ioError("EIO");
  fails.set("finish", error);
  await assert.rejects(run(), (thrown) => thrown === error);
  assert.deepEqual(log.slice(-2), ["finish", "announced"]);
  lease.announcement?.finished();
  assert.deepEqual(log.slice(-2), ["announced", "closed"]);
});

test("a change whose published file could not be examined is committed, but its head is not remembered", async () => {
  const { run, log } = start(write({ content: CONTENT, revision: 2 }), undefined);
  await run();
  assert.deepEqual(log.slice(-3), ["closed", "announced", "committed"]);
});

test("I3: the head of a file that an outside writer has changed since is not remembered", async () => {
  for (const stats of [
    { mtimeNs: MTIME_NS + 1n, sizeBytes: 3 },
    { mtimeNs: MTIME_NS, sizeBytes: 4 },
  ]) {
    const { run, log } = start(write(), stats);
    await run();
    assert.equal(log.at(-1), "committed");
  }
});

test("the head of a deleted file is not remembered either", async () => {
  const { run, log } = start(baseOf({ intent: intentOf({ kind: "DELETE" }), content: CONTENT, revision: 1 }));
  await run();
  assert.equal(log.at(-1), "committed");
});
