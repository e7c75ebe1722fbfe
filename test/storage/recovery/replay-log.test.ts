import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_OPERATION, type OperationId } from "../../../services/model/operation.js";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import { commitHistoryOf, HistoryError } from "../../../services/storage/recovery/history.js";
import { beforeCut } from "./after-cut.js";
import { History, INCARNATIONS, PATHS } from "./journal-model.js";

const P = pathHash(PATHS[0] as FilePath);

test("I18: a lost record that no checkpoint covers refutes no record before it", async () => {
  for (const lost of [0, 1]) {
    const history = new History();
    const operations = [0, 1, 2].map(() => history.operate(0, [0], "commits", 0));
    history.lives[0]?.journal.splice(lost, 1);
    const { paths, leftOut } = (await history.cut(() => 0).read("all")).history();
    assert.deepEqual([paths.get(PATHS[0] as FilePath)?.head, leftOut], [operations[2], []]);
  }
});

test("I18: a replay goes on when a record that it needs is lost, even if a checkpoint covers it", async () => {
  const history = new History();
  history.operate(0, [0], "commits", 0);
  history.operate(1, [0], "stopped", 0);
  const last = history.operate(0, [0], "commits", 0);
  history.checkpoint(0);
  history.lives[0]?.journal.splice(0);
  const remains = history.cut(() => 0);
  const { paths } = (await remains.read("unresolved")).history();
  assert.deepEqual([paths.get(PATHS[0] as FilePath)?.head, remains.damages.length], [last, 1]);
});

test("I7: an abort that another replayer writes during the replay counts", async () => {
  const history = new History();
  const stopped = history.operate(1, [0], "stopped", 0) as OperationId;
  history.operate(0, [1], "commits", 0);
  const remains = history.cut(() => 0);
  const other = history.lives.find(({ id }) => id === INCARNATIONS[0]);
  const batons = new Map(remains.batons);
  const late = Object.assign(Object.create(remains.batons) as typeof remains.batons, {
    get: (hash: never) => {
      if (hash === P) other?.journal.push({ type: "abort", operation: stopped });
      return batons.get(hash);
    },
  });
  Object.assign(remains, { batons: late });
  const found = (await remains.read("unresolved")).history();
  assert.deepEqual(found.leftOut, [], "it has its abort already");
  assert.deepEqual(found.paths.get(PATHS[0] as FilePath)?.chain, []);
});

test("I9: an operation that a checkpoint calls committed can be neither aborted nor ruled out", () => {
  const [operation, later] = [`${INCARNATIONS[0]}.1`, `${INCARNATIONS[1]}.1`] as OperationId[];
  const change = { path: PATHS[0] as FilePath, epoch: 1, baseOperation: NO_OPERATION };
  const settled = { operation: operation as OperationId, changes: [change], isResolved: true };
  const rival = { operation: later as OperationId, changes: [{ ...change, epoch: 2 }] };
  assert.throws(() => commitHistoryOf([settled], new Set([settled.operation])), HistoryError);
  assert.throws(() => commitHistoryOf([settled, rival], new Set()), HistoryError);
  assert.deepEqual(commitHistoryOf([settled], new Set()).leftOut, []);
});

test("a replay reads the records of a journal only once when the files need no repair", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  for (const name of ["a", "b"]) await core.write(name, name);
  disk.sync();
  const next = await found(await disk.cut(), {
    tamper: { readPiece: async (_real, { at }) => assert.fail(`${at} is read once more`) },
  });
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 2, republished: 0, leftOut: 0 });
});
