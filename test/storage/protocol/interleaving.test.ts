import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { ulid } from "ulid";
import { ChangedMeanwhileError, LockFencedError, OutcomeUnknownError } from "../../../services/errors/index.js";
import { type IncarnationId, NO_OPERATION, type OperationId, operationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { OperationRecord, PathChange } from "../../../services/model/record.js";
import type { Journals } from "../../../services/storage/journal/journals.js";
import { Attempt } from "../../../services/storage/protocol/attempt.js";
import { Batons } from "../../../services/storage/protocol/batons.js";
import type { Expected } from "../../../services/storage/protocol/expected.js";
import { fastPathCounts } from "../../../services/storage/protocol/fast-path/counts.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import { stagingOf } from "../../../services/storage/protocol/names.js";
import { Resolver } from "../../../services/storage/protocol/resolver.js";
import { Takeover } from "../../../services/storage/protocol/takeover.js";
import { commitHistoryOf } from "../../../services/storage/recovery/history.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { codeOf, unless, type Volume } from "../../../services/volume/volume.js";
import { FIRST_SEED } from "../../support/seed.js";
import { MemoryManifest } from "./memory-manifest.js";
import { randomFrom, Scheduler } from "./scheduler.js";

const RUNS = Number(process.env.SAFEFILE_TEST_INTERLEAVINGS ?? 50);
const PATHS = ["p", "q"] as FilePath[];
const STOP_CHANCE = 0.01;
/**
 * In one of so many runs batons are retired meanwhile, and writers rest for some calls so that this can happen. Such a
 * run is longer, so its actors stop more rarely.
 */
const RETIRING_EVERY = 8;
const REST_CALLS_MAX = 80;
const RETIREMENT_RUNS = 100;
const NEVER = new AbortController().signal;

/** `both` writes both paths. `look` writes one path and only reads the other one's baton. */
type Kind = "write" | "create" | "delete" | "both" | "look";
const KINDS: readonly Kind[] = ["write", "write", "create", "delete", "delete", "both", "look", "look"];

/** Durable records that all writers share, like the journals on one volume. */
class Shared {
  readonly records = new Map<OperationId, OperationRecord>();
  readonly aborted = new Set<OperationId>();
  readonly told = new Map<OperationId, "COMMITTED" | "NOT_COMMITTED">();
  /** What an operation of kind `probe` found as the last operation of the path that it did not write. */
  readonly looked = new Map<OperationId, { target: FilePath; last: OperationId }>();
  readonly packed = { mayHave: () => false };
  /** No other program writes here, so no publisher may take a file for that of one. */
  onDamage(error: unknown): void {
    assert.fail(String(error));
  }
  async append(record: OperationRecord): Promise<void> {
    this.records.set(record.operation, record);
  }
  async abort(operation: OperationId): Promise<void> {
    this.aborted.add(operation);
  }
  async find(operation: OperationId): Promise<OperationRecord | undefined> {
    return this.records.get(operation);
  }
}

/** The operation that wrote the live file: its content is the operation's id. */
async function liveOperation(volume: Volume, target: FilePath): Promise<OperationId> {
  await using live = await volume.locate(target);
  const handle = await unless(["ENOENT"], volume.openRead(live));
  if (!handle) return NO_OPERATION;
  await using open = handle;
  const buffer = Buffer.alloc(100);
  return buffer.toString("utf8", 0, await open.read(buffer, 0)) as OperationId;
}

/** What the live file must hold when `operation` is the path's last one. A delete leaves no file. */
function shows(shared: Shared, operation: OperationId, target: FilePath): OperationId {
  const change = shared.records.get(operation)?.changes.find((each) => each.path === target);
  return change?.kind === "DELETE" ? NO_OPERATION : operation;
}

/** One writer. It leads an attempt through the protocol in the same steps as the pipeline's stages. */
async function write(
  volume: Volume,
  shared: Shared,
  batons: Batons,
  operation: OperationId,
  kind: Kind,
  target: FilePath,
): Promise<void> {
  const journals = shared as unknown as Journals;
  const resolver = new Resolver(volume, journals);
  const deletes = kind === "delete";
  const targets = kind === "both" ? PATHS : [target];
  const plain = { makes: deletes ? ("nothing" as const) : ("file" as const), mode: undefined, uploadId: undefined };
  const parts = targets.map((each) => ({ ...plain, path: each, createOnly: kind === "create" }));
  const checks = kind === "look" ? PATHS.filter((each) => each !== target) : [];
  const takeover = new Takeover(batons, resolver, async () => assert.fail("no redos"));
  const attempt = new Attempt({ volume, journals, batons, resolver, takeover }, operation, parts, checks);
  try {
    const { files, probes } = await attempt.enter(NEVER);
    const [held] = probes;
    if (held?.live) {
      await using live = held.live;
      const now = await volume.stat(live);
      // A file that differs is allowed only when a rival operation has fenced this one and published since.
      if (now?.inode !== held.stat?.inode)
        assert(!(await attempt.stillStaged()), `${operation} holds ${target}, and found what was there before`);
    }
    for (const each of checks) shared.looked.set(operation, { target: each, last: attempt.batonOf(each).last });
    const changes: PathChange[] = [];
    for (const [at, each] of targets.entries()) {
      const { last, epoch } = attempt.batonOf(each);
      const found = await liveOperation(volume, each);
      if (found !== shows(shared, last, each)) {
        assert(
          !(await attempt.stillStaged()),
          `${operation} holds ${each}: the baton says ${last}, the file says ${found}`,
        );
        throw attempt.fencedError();
      }
      if (deletes && found === NO_OPERATION) throw new Refused();
      if (kind === "create" && found !== NO_OPERATION) throw new Refused();
      await files[at]?.write(Buffer.from(operation), 0);
      const content = deletes
        ? undefined
        : {
            sha256: hash("sha256", operation, "buffer"),
            sizeBytes: operation.length,
            mode: 0o644,
            owner: { uid: 0, gid: 0 },
            specialBits: 0,
            acl: undefined,
            systemXattrs: undefined,
            xattrs: {},
            body: { inline: new Uint8Array() },
          };
      changes.push({
        path: each,
        kind: deletes ? "DELETE" : "WRITE",
        epoch,
        baseOperation: last,
        baseRevision: 0,
        external: undefined,
        revision: 1,
        content,
        createOnly: kind === "create",
        inode: 0n,
        mtimeNs: 0n,
        sourceRevision: 0,
        backupRevision: 0,
        directoryMode: 0,
      });
    }
    const record = {
      operation,
      requestId: operation,
      identity: "",
      requestSha256: new Uint8Array(),
      timeMs: 0,
      changes,
      labels: {},
      traceId: "",
    };
    await using live = await volume.locate(target);
    const expected: Expected[] = [];
    for (const each of targets) expected.push({ path: each, stat: await volume.peek(each) });
    attempt.expect(expected, live);
    await attempt.journal(record);
    await attempt.commit(live);
    shared.told.set(operation, "COMMITTED");
    await attempt.finish();
  } catch (error) {
    const expected =
      error instanceof Refused ||
      error instanceof LockFencedError ||
      // No other program runs, so only a rival that has fenced this operation can have changed a file.
      (error instanceof ChangedMeanwhileError && !(await attempt.stillStaged())) ||
      error instanceof OutcomeUnknownError ||
      codeOf(error) === "EEXIST";
    if (!expected) throw error;
    if (shared.told.has(operation)) return;
    const outcome = await attempt.stop("test");
    if (outcome !== "UNKNOWN") shared.told.set(operation, outcome === "FENCED" ? "NOT_COMMITTED" : outcome);
  } finally {
    await attempt[Symbol.asyncDispose]();
  }
}

class Refused extends Error {}

/** The committed operations of a path, newest first, as its baton and the records chain them. */
function chainOf(shared: Shared, newest: OperationId, target: FilePath): OperationId[] {
  const chain: OperationId[] = [];
  for (let at = newest; at !== NO_OPERATION; ) {
    chain.push(at);
    const change = shared.records.get(at)?.changes.find((each) => each.path === target);
    assert(change, `${at} is in the chain of ${target} without a record`);
    assert(!shared.aborted.has(at), `${at} was aborted and is in the chain of ${target}`);
    at = change.baseOperation;
  }
  return chain;
}

/** Of two operations that each looked at the path the other one wrote, at least one saw the other (no write skew). */
function checkLooks(shared: Shared, newest: (target: FilePath) => OperationId): void {
  const saw = (operation: OperationId, other: OperationId): boolean => {
    const { target, last } = shared.looked.get(operation) as { target: FilePath; last: OperationId };
    const chain = chainOf(shared, newest(target), target);
    return (
      chain.includes(other) && chain.indexOf(other) >= (last === NO_OPERATION ? chain.length : chain.indexOf(last))
    );
  };
  const committed = [...shared.looked].filter(([operation]) => shared.told.get(operation) === "COMMITTED");
  for (const [one, { target }] of committed)
    for (const [other, looked] of committed)
      if (looked.target !== target) assert(saw(one, other) || saw(other, one), `${one} and ${other} missed each other`);
}

/** If the power failed now, replay must agree with every outcome that a caller was given (I1, I5). */
function checkReplay(shared: Shared): void {
  const { paths } = commitHistoryOf([...shared.records.values()], shared.aborted);
  for (const [operation, outcome] of shared.told)
    for (const { path: target } of shared.records.get(operation)?.changes ?? [])
      assert.equal(
        paths.get(target)?.chain.includes(operation),
        outcome === "COMMITTED",
        `replay: ${operation} was told ${outcome}`,
      );
}

/** How often a writer came to a path whose baton was retired. */
let warmed = 0;

async function run(seed: number): Promise<number> {
  const random = randomFrom(seed);
  const directory = await mkdtemp(path.join(tmpdir(), "safefile-interleaving-"));
  const volume = await PosixVolume.open(directory, "local", assert.fail as () => never);
  try {
    await openFormat(volume);
    const shared = new Shared();
    const scheduler = new Scheduler(random);
    const actors = 2 + Math.floor(random() * 3);
    const manifest = await MemoryManifest.create(volume, () =>
      [...shared.records.values()].filter(({ operation }) => shared.told.get(operation) === "COMMITTED"),
    );
    const retires = seed % RETIRING_EVERY === 0;
    if (retires) {
      const gated = scheduler.gate(actors, volume as Volume);
      scheduler.start(actors, async () => {
        for (let run = 0; run < RETIREMENT_RUNS; run++) for (const each of PATHS) await manifest.retire(gated, each);
      });
    }
    for (let actor = 0; actor <= actors; actor++) {
      const incarnation = ulid() as IncarnationId;
      await volume.makeDirectory(volume.control(stagingOf(incarnation)));
      if (actor === actors) {
        // The last writer starts when all others have ended or stopped forever. It must still get through (progress).
        await scheduler.run(() => random() < STOP_CHANCE / (retires ? 10 : 1));
        checkReplay(shared);
        const batons = new Batons(volume, manifest, PATHS.length);
        for (const [at, target] of PATHS.entries())
          await write(volume, shared, batons, operationId(incarnation, at + 1), "write", target);
        checkLooks(shared, (target) => operationId(incarnation, PATHS.indexOf(target) + 1));
        for (const [at, target] of PATHS.entries()) {
          const last = operationId(incarnation, at + 1);
          assert.equal(shared.told.get(last), "COMMITTED", "a fresh writer does not get through");
          assert.equal(await liveOperation(volume, target), last);
          const chain = chainOf(shared, last, target);
          for (const [operation, outcome] of shared.told) {
            const isHere = shared.records.get(operation)?.changes.some((change) => change.path === target) ?? false;
            if (!isHere) continue;
            assert.equal(chain.includes(operation), outcome === "COMMITTED", `I3/I5: ${operation} was told ${outcome}`);
          }
          for (const operation of chain)
            for (const { path: other } of shared.records.get(operation)?.changes ?? [])
              if (other !== target)
                assert(
                  chainOf(shared, operationId(incarnation, PATHS.indexOf(other) + 1), other).includes(operation),
                  "I17",
                );
        }
        break;
      }
      const gated = scheduler.gate(actor, volume as Volume);
      const plan = Array.from({ length: retires ? 3 : 2 }, (_, at) => ({
        operation: operationId(incarnation, at + 1),
        kind: KINDS[Math.floor(random() * KINDS.length)] as Kind,
        target: PATHS[random() < 0.7 ? 0 : 1] as FilePath,
        rest: retires ? Math.floor(random() * REST_CALLS_MAX) : 0,
      }));
      // The batons remembered from the first operation may be stale by the second one.
      const batons = new Batons(gated, manifest, PATHS.length);
      scheduler.start(actor, async () => {
        for (const { operation, kind, target, rest } of plan) {
          for (let call = 0; call < rest; call++) await scheduler.turn(actor);
          if (retires && (await batons.probe(target))?.isCold) warmed += 1;
          manifest.open.add(operation);
          await write(gated, shared, batons, operation, kind, target);
          manifest.open.delete(operation);
        }
      });
    }
    return scheduler.steps;
  } catch (error) {
    throw new Error(`seed ${seed}`, { cause: error });
  } finally {
    await volume.close();
    await rm(directory, { recursive: true });
  }
}

test(`I3/I5/I17: ${RUNS} random interleavings of the file-system calls of several writers, some of which stop forever, and of retirement`, {
  timeout: 60_000 + RUNS * 1_000,
}, async (t) => {
  let steps = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++) steps += await run(seed);
  t.diagnostic(
    `${RUNS} runs from seed ${FIRST_SEED}, ${steps} calls, ${fastPathCounts.finished} finished on the lane, ${warmed} on cold paths`,
  );
  assert(warmed >= RUNS / RETIRING_EVERY / 4, `only ${warmed} changes of cold paths`);
  assert(fastPathCounts.finished > RUNS / 2);
  assert(steps > RUNS * 20);
});
