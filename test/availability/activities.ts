import { readFile } from "node:fs/promises";
import { pause, waitFor } from "../../services/model/async/waiting.js";
import { type Activity, CATCH_UP } from "./caller.js";

/** Six programs then take about half of two cores. With more, their calls queue even while nothing fails. */
export const PACE_MS = 1_000;
const RESTORE_PACE_MS = 4_000;
/** More than `inlineBytesMax`, so that an event may find the bytes in memory or on the volume. */
const STREAM = { pieces: 6, pieceBytes: 20_000, pauseMs: 400 };
const content = { text: "x" };

export const updating =
  (volume: string): Activity =>
  async (caller) => {
    const path = `${caller.directory}/log`;
    const updates: string[] = [];
    caller.repeat(PACE_MS, async (round) => {
      const [text, begunMs] = [`${round}\n`, performance.now()];
      await caller.tell("update", { path, suffix: text });
      // After a failed update the number of the revision is not known.
      if (updates.push(`${round}`) === round) caller.acknowledged.set({ path, revision: round }, begunMs);
    });
    return async () => {
      const lines = (await readFile(`${volume}/${path}`, "utf8")).trim().split("\n");
      if (new Set(lines).size < lines.length || updates.some((each) => !lines.includes(each)))
        caller.noticed.miscounts.push(`${updates.length} updates have left ${lines}`);
    };
  };

/** No call waits for the one before it, so this shows the pause of paths that no replica was changing. */
export const creating: Activity = async (caller) => {
  let waitingMs: number | undefined;
  const created = (): void => {
    if (waitingMs !== undefined) caller.notePause("create", waitingMs);
    waitingMs = undefined;
  };
  const loop = async (): Promise<void> => {
    const calls = [];
    while (await pause(PACE_MS, caller.ended)) {
      waitingMs ??= performance.now();
      const args: object = { path: `${caller.directory}/new-${calls.length}`, content, ifRevision: 0 };
      calls.push(caller.tell("write", args).then(created, caller.failed));
    }
    await Promise.all(calls);
  };
  const ended = loop();
  return () => ended;
};

export const restoring: Activity = async (caller) => {
  const tree = `${caller.directory}/tree`;
  const path = `${tree}/file`;
  const good = await caller.tell<{ result: { operationId: string } }>("write", { path, content: { text: "good" } });
  const restore = { path: tree, tree: true, asOfOperation: good.result.operationId };
  caller.repeat(RESTORE_PACE_MS, async () => {
    await caller.tell("write", { path, content: { text: "ruined" } });
    const { restoreId } = await caller.tell<{ restoreId: string }>("startRestore", restore);
    const { events } = await caller.tell<{ events: object[] }>("watchRestore", { restoreId });
    const read = await caller.tell<{ content: { text: string } }>("read", { path });
    if (read.content.text !== "good") throw new Error(`the restore has ended with ${JSON.stringify(events.at(-1))}`);
  });
  return async () => undefined;
};

export const holding: Activity = async (caller) => {
  const { directory: handle } = caller;
  const { lockId } = await caller.tell<{ lockId: string }>("hold", { targets: [{ path: `${handle}/held` }], handle });
  caller.repeat(PACE_MS, () => caller.tell("write", { path: `${handle}/report`, content, lockId }));
  return async () => {
    const { lost } = await caller.tell<{ lost: boolean }>("held", { handle });
    const { released } = await caller.tell<{ released: boolean }>("unhold", { handle });
    if (lost || !released) caller.noticed.lostLocks += 1;
  };
};

/** Waits for the lock of `holding`. Each wait must end with LOCK_TIMEOUT, and the last one with the lock. */
export const standingBy: Activity = async (caller) => {
  const args = { targets: [{ path: `${caller.directory}/held` }], steps: [] };
  const wait = (): Promise<void> =>
    caller.tell("within", args, Infinity).then(
      () => (caller.ended.aborted ? undefined : caller.failed(new Error("the standby has got a lock that was held"))),
      (error: Error) => (error.cause === "LOCK_TIMEOUT" ? wait() : caller.failed(error)),
    );
  const ended = wait();
  return async () => {
    if (!(await waitFor(ended, CATCH_UP.msMax))) throw new Error("the standby has not got the released lock");
  };
};

/** One slow upload follows the other, from a source that can be read only once. The library compares the digest. */
export const streaming: Activity = async (caller) => {
  const { pieces, ...pace } = STREAM;
  const size = pieces * pace.pieceBytes;
  const args = { path: `${caller.directory}/stream`, source: "stream", declare: false, ...pace };
  caller.repeat(20, async (seed) => {
    type Uploaded = { result: { revision: { revision: string; sizeBytes: string } } };
    const dueMs = (pieces + 1) * pace.pauseMs;
    const { result } = await caller.tell<Uploaded>(
      "upload",
      { ...args, content: { fill: { size, seed: seed % 256 } } },
      dueMs,
    );
    const { revision, sizeBytes } = result.revision;
    if (Number(sizeBytes) !== size || Number(revision) > seed)
      caller.noticed.miscounts.push(`upload ${seed} made revision ${revision} of ${sizeBytes} bytes`);
  });
  return async () => undefined;
};
