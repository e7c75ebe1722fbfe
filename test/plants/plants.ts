import { APPEND_PLANTS } from "./appends.js";
import { BULK_PLANTS } from "./bulk.js";
import { CAPTURE_PLANTS } from "./capture.js";
import { COLD_PATH_PLANTS } from "./cold-paths.js";
import type { Edit } from "./copy.js";
import { GROUP_PLANTS } from "./groups.js";
import { HISTORY_ROOT_PLANTS } from "./history-root.js";
import { LARGE_CONTENT_PLANTS } from "./large-contents.js";
import { MAKE_ROOM_PLANTS } from "./make-room.js";
import { MIRROR_PLANTS } from "./mirror.js";
import { OTHER_PROGRAM_PLANTS } from "./other-programs.js";
import { SCHEDULER_PLANTS } from "./scheduler.js";
import { SNAPSHOT_PLANTS } from "./snapshots.js";
import { STALE_NAME_PLANTS } from "./stale-names.js";
import type { SUITES, Suite } from "./suites.js";
import { SWALLOWED_ERROR_PLANTS } from "./swallowed-errors.js";
import { WAITING_PLANTS } from "./waiting.js";

export interface Plant extends Edit {
  readonly name: string;
  readonly suite: keyof typeof SUITES;
  /** What the failure must say. A suite that fails for another reason has not found the bug. */
  readonly says: RegExp;
  /** Replaces settings of the suite in the run with this bug, such as to run only the test that finds it. */
  readonly by?: Partial<Pick<Suite, "only" | "env">>;
}

/** Writes new contents over the live file in place, instead of renaming the staged file onto it. */
const PUBLISH = "const published = this.publishOnFastPath({ by, live }, keepsBaton);";
/**
 * It pauses, so that a file under load is mostly torn. It writes in many pieces, because the number of a call shifts a
 * little from run to run.
 */
const IN_PLACE = `const published = this.volume.openWrite(live).then(async (into) => {
          const bytes = Buffer.alloc((await this.files[0].stat()).sizeBytes);
          await this.files[0].read(bytes, 0);
          await into.truncate(0);
          await new Promise((resolve) => setTimeout(resolve, 50));
          const step = Math.ceil(bytes.length / 24);
          for (let at = 0; at < bytes.length; at += step) await into.write(bytes.subarray(at, at + step), at);
          await into[Symbol.asyncDispose]();
          await this.volume.unlink(this.name);
        }, () => this.publishOnFastPath({ by, live }, keepsBaton));`;
const LOST =
  /acknowledged \S+ is not there|is not its newest revision|a revision of \S+ is missing|There is no file at|no journal holds the record|is lost: its record is damaged or missing/;
const BY_INTERLEAVINGS = { suite: "interleavings", says: /seed \d+/ } as const;

/**
 * Allocates the space of new contents and leaves it to the kernel when to write the bytes, which takes up to half a
 * minute. A benchmark uses this edit too: it shows what the service's own write-back costs.
 */
export const LEFT_TO_THE_KERNEL: Edit = {
  file: "services/volume/native.js",
  text: "export function beginWriteBackSync(fd) {",
  planted: `const allocate = libc.func("int fallocate(int fd, int mode, int64_t offset, int64_t length)");
    const write = fs.writeSync;
    if (!process.getBuiltinModule("node:worker_threads").isMainThread)
      fs.writeSync = (fd, bytes, ...rest) => (allocate(fd, 0, 0, bytes.length), write(fd, bytes, ...rest));
    writeBackSync = () => undefined;
    export function beginWriteBackSync(fd) {
    return;`,
};

/** The code whose bugs the gate must find with its own counts and seed: commit protocol, journal and compaction. */
export const GUARDED_BY_GATE = /^services\/(storage|history\/(compaction|coordination))\//;

export const PLANTS: readonly Plant[] = [
  ...COLD_PATH_PLANTS,
  ...SNAPSHOT_PLANTS,
  ...SCHEDULER_PLANTS,
  ...SWALLOWED_ERROR_PLANTS,
  ...CAPTURE_PLANTS,
  ...LARGE_CONTENT_PLANTS,
  ...MAKE_ROOM_PLANTS,
  ...MIRROR_PLANTS,
  ...STALE_NAME_PLANTS,
  ...HISTORY_ROOT_PLANTS,
  ...GROUP_PLANTS,
  ...APPEND_PLANTS,
  ...OTHER_PROGRAM_PLANTS,
  ...WAITING_PLANTS,
  ...BULK_PLANTS,
  {
    name: "the kernel writes new contents back whenever it likes",
    ...LEFT_TO_THE_KERNEL,
    suite: "unrecovered",
    says: /I2: neither old nor new after/,
  },
  {
    name: "a file is published before its bytes have been written back",
    file: "services/storage/protocol/commit-point.js",
    text: "await file.writeBack()",
    planted: "undefined",
    suite: "simulation",
    says: /I2: after a power cut \S+ holds a part of a file/,
  },
  {
    name: "a replica keeps its index when another one has moved it",
    file: "services/index/redis/placement.js",
    text: "if (epoch <= this.epoch)",
    planted: "if (epoch <= this.epoch || this.hasUsedIndex)",
    suite: "simulation",
    says: /I5: the replicas use 2 indexes/,
    by: { env: { SAFEFILE_TEST_SEEDS: "400" } },
  },
  {
    name: "the journal is not flushed",
    file: "services/storage/journal/writer.js",
    text: `try {
            await this.open.sync();
        }
        catch (error) {`,
    planted: `try {
        }
        catch (error) {`,
    suite: "cuts",
    says: LOST,
  },
  {
    name: "changes are acknowledged before their records are written",
    file: "services/storage/journal/writer.js",
    text: "await this.open.writeAll(buffers, this.offset);",
    // So late that no cut comes after it.
    planted: "setTimeout((offset) => this.open.writeAll(buffers, offset), 600_000, this.offset);",
    suite: "cuts",
    says: LOST,
  },
  {
    name: "the live file is looked up before its baton is taken",
    file: "services/storage/protocol/fast-path/enter.js",
    text: "for (const known of job.batons) {",
    planted: "await probeAndFill(disk, job, entered); for (const known of job.batons) {",
    suite: "stale guess",
    says: /f has revision 0, not revision 2/,
  },
  {
    name: "a baton is passed on before its file is published",
    file: "services/storage/protocol/fast-path/publish.js",
    text: "await passCommitPoint(",
    planted: `for (const [taken, finished] of batons.splice(0)) await disk.rename(disk.control(taken), disk.control(finished));
        await passCommitPoint(`,
    ...BY_INTERLEAVINGS,
  },
  {
    name: "the lane takes a baton whose owner is at work",
    file: "services/storage/protocol/fast-path/enter.js",
    text: "isFinished(seen) ? { owner, last: seen.last }",
    planted: "seen ? { owner, last: seen.owner }",
    ...BY_INTERLEAVINGS,
  },
  {
    name: "a wrong prefill is written over without being removed",
    file: "services/write/pipeline/prefilled.js",
    text: "await this.handle.truncate(0);",
    planted: "",
    suite: "prefills",
    says: /failed by a fault of its own. Nothing was changed/,
  },
  {
    name: "a request id counts as new although the index has a later one",
    file: "services/index/redis/index.js",
    text: "recent.learn(known?.stamp)",
    planted: "recent.learn(0)",
    suite: "request ids",
    says: /I5: carried out twice/,
  },
  {
    name: "the request ids of a rival's changes under the lease are not remembered",
    file: "services/index/feed/announcer.js",
    text: "for (const { requestId } of records)",
    planted: "for (const { requestId } of records.slice(-1))",
    suite: "request ids",
    says: /I5: carried out twice/,
  },
  {
    name: "a rival operation is looked at, but not fenced",
    file: "services/storage/protocol/resolver.js",
    text: "await fenceStaged(this.volume, operation);",
    planted: "await isStaged(this.volume, operation);",
    ...BY_INTERLEAVINGS,
  },
  {
    name: "an operation that keeps its baton counts as resolved",
    file: "services/write/pipeline/commit.js",
    text: "if (isKept || isLate)",
    planted: "if (false)",
    suite: "kept batons",
    says: /I1: the baton does not name the acknowledged change/,
  },
  {
    name: "a reader believes its cache while the baton is unfinished",
    file: "services/read/query/lineage.js",
    text: "isNewest: hasCommitted && head.record.operation === baton.owner",
    planted: "isNewest: true",
    suite: "kept batons",
    says: /2 !== 3/,
  },
  {
    name: "a baton is taken without resolving its owner",
    file: "services/storage/protocol/resolver.js",
    text: '(await this.resolve(baton.owner, path)) !== "COMMITTED"',
    planted: "true",
    suite: "contended",
    says: /I3: counter-\d|I3\/I5: the history of/,
  },
  {
    name: "a stopped change is reported as not committed, but has no abort record",
    file: "services/storage/protocol/attempt.js",
    text: "await this.shared.journals.abort(this.operation, reason, followers);",
    planted: ";",
    ...BY_INTERLEAVINGS,
  },
  {
    name: "a change is published before its staged file is verified",
    file: "services/write/pipeline/pipeline.js",
    text: 'const verified = await stage("verify", () => on.verify(locked, staged, base));',
    planted: `const receipt = await stage("commit", () => on.commit(plan, locked, base, staged));
            await stage("verify", () => on.verify(locked, staged, base));
            return receipt;
            const verified = staged;`,
    suite: "verify",
    says: /published before it was verified|was acknowledged/,
  },
  {
    name: "a live file is overwritten in place, and the replica is killed meanwhile",
    file: "services/storage/protocol/attempt.js",
    text: PUBLISH,
    planted: IN_PLACE,
    suite: "kills",
    by: { env: { SAFEFILE_TEST_OPERATIONS: "overwrite", SAFEFILE_TEST_POINTS: "ftruncate,write" } },
    says: /I2: neither as before nor as after/,
  },
  {
    name: "a live file is overwritten in place, and read meanwhile",
    file: "services/storage/protocol/attempt.js",
    text: PUBLISH,
    planted: IN_PLACE,
    suite: "readers",
    says: /torn content of \d+ bytes/,
  },
  {
    name: "a read is answered from what the replica saw up to 300 ms ago",
    file: "services/read/query/files.js",
    text: "const known = await this.statAndRead(path, WHOLE_BYTES_MAX);",
    planted: `this.looks ??= new Map();
        const last = this.looks.get(path);
        const known = last?.untilMs > performance.now() ? last.known : await this.statAndRead(path, WHOLE_BYTES_MAX);
        if (known !== last?.known) this.looks.set(path, { known, untilMs: performance.now() + 300 });`,
    suite: "histories",
    says: /NOT linearizable/,
  },
  {
    name: "ReadFiles does not check what has committed while it read",
    file: "services/read/query/state/shared-state.js",
    text: "entries.redo(changes.heads)",
    planted: "entries.redo([])",
    suite: "transfers",
    says: /has the total|NOT linearizable/,
  },
  {
    name: "ReadFiles joins a read that is already under way",
    file: "services/read/query/state/shared-reads.js",
    text: "const answer = lane.next.add(request, signal);",
    planted: `if (known?.last) return await known.last.then((held) => ({ ...held, memory: new DisposableStack() }));
        const answer = lane.next.add(request, signal);
        lane.last = answer;
        answer.catch(() => undefined).then(() => (lane.last = undefined));`,
    suite: "transfers",
    says: /NOT linearizable/,
  },
  {
    name: "a checkpoint is written before the names that it covers are durable",
    file: "services/storage/checkpoint/checkpointer.js",
    text: "await this.checkpoints.syncNames();",
    planted: "",
    suite: "checkpoints",
    says: /I1: the checkpoint does not follow a flush/,
  },
  {
    name: "a failed flush is tried again",
    file: "services/volume/handle.js",
    text: "await fdatasync(this.fd);",
    planted: "await fdatasync(this.fd).catch(() => fdatasync(this.fd));",
    suite: "errors",
    says: /I10: a replica goes on after a flush or close that failed/,
  },
  {
    name: "the head is taken from Redis instead of the baton",
    file: "services/write/pipeline/backup.js",
    text: "await this.heads.lastOf(path, locked.attempt.batonOf(path).last, true)",
    planted: "await this.heads.headAt(path, known.heads.get(path) ?? locked.attempt.batonOf(path).last)",
    suite: "index",
    says: /Redis was believed|taken for a change from outside|a write on revision 1|has revision \d+, not revision \d+/,
  },
  {
    name: "a restore takes the refusal of a repetition for the outcome of the first attempt",
    file: "services/restore/run/step-executor.js",
    text: "doubt && !isConflict(error) ? doubt : error",
    planted: "error",
    suite: "restores in transactions",
    says: /OUTCOME_UNKNOWN/,
  },
  {
    name: "a transaction that must replace nothing replaces a new file",
    file: "services/restore/run/transaction-executor.js",
    text: "sparesNew: executor.isGuarded",
    planted: "sparesNew: false",
    suite: "restores in transactions",
    says: /not ok \d+ - a transaction that must replace nothing/,
    by: { only: "a transaction that must replace nothing" },
  },
  {
    name: "each step that waits for the log of its job gets an entry of its own",
    file: "services/restore/run/recorder.js",
    text: "this.catchingUp.run(() => this.flush())",
    planted: "this.flush()",
    suite: "job logs",
    says: /\d+ entries/,
  },
  {
    name: "a plan goes back to a revision that retention has removed",
    file: "services/read/query/revisions.js",
    text: "gaps[at]?.some(({ last }) => last >= revision - 1)",
    planted: "false",
    suite: "recent past",
    says: /not ok \d+ - paths that go back together/,
    by: { only: "paths that go back together" },
  },
  {
    name: "a fencing token is handed out before it is durable",
    file: "services/storage/protocol/fence.js",
    text: "succeeded(this.volume.syncDirectory(this.volume.control(name)),",
    planted: "succeeded(() => void this.volume.syncDirectory(this.volume.control(name)),",
    suite: "tokens",
    says: /raised and not flushed/,
  },
  {
    name: "the file of a replaced lock is not removed",
    file: "services/locks/client-locks/client-locks.js",
    text: "await this.records.remove(conflicting);",
    planted: "",
    suite: "tokens",
    says: /unlink locks\/\S+ is missing/,
  },
  {
    name: "a fencing token does not rise",
    file: "services/storage/protocol/baton-files.js",
    text: "Math.max(seen.epoch, aboveEpoch) + 1",
    planted: "Math.max(seen.epoch, aboveEpoch) + (owner === last ? 0 : 1)",
    suite: "tokens",
    says: /raised and not flushed|evaluated to a falsy value/,
  },
  {
    name: "a change ignores the client lock that it names",
    file: "services/write/pipeline/lock.js",
    text: 'underLock ?? operation.under ?? ""',
    planted: 'operation.under ?? ""',
    suite: "locks",
    says: /LOCK_TIMEOUT|was busy/,
  },
  {
    name: "a change does not check that the file of its lock still exists",
    file: "services/write/pipeline/prepare.js",
    text: "await this.clientLocks.assertInForce(",
    planted: "void (",
    suite: "survival",
    says: /'OK' !== 'LOCK_LOST'/,
    by: { only: "file is gone" },
  },
  {
    name: "a grant leaves the changes of the lock before it alone",
    file: "services/locks/client-locks/client-locks.js",
    text: "this.dependents.stopOrphans(unrelated)",
    planted: "undefined",
    suite: "dependents",
    says: /landed in the next term/,
    by: { only: "a write that freezes" },
  },
  {
    name: "a change that a grant has stopped keeps its baton",
    file: "services/storage/protocol/fence.js",
    text: "await batons.move(owned, passedBack(owned));",
    planted: ";",
    suite: "dependents",
    says: /'new' !== 'old'/,
    by: { only: "a power cut" },
  },
  {
    name: "a lender is removed without handing its bytes to other packs",
    file: "services/history/compaction/rewrite.js",
    text: "if (names.has(dependentPack.name))",
    planted: "if (true)",
    suite: "loans",
    says: /ContentCorruptError|lost before/,
  },
  {
    name: "a lock server that lost its data gets no locks back",
    file: "services/locks/client-locks/records.js",
    text: 'await server.ask("install"',
    planted: 'await server.ask("look"',
    suite: "survival",
    says: /LOCK_LOST|has ended/,
    by: { only: "I8: a lock survives that 1" },
  },
  {
    name: "an expired lock is installed on the lock server again",
    file: "services/locks/client-locks/records.js",
    text: "kept.touchedMs + kept.ttlMs + marginMs - Date.now()",
    planted: "kept.ttlMs",
    suite: "survival",
    says: /LOCK_\(LOST\|FENCED\)/,
    by: { only: "not brought back" },
  },
];
