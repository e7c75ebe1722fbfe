import assert from "node:assert/strict";
import { test } from "node:test";
import { Emitter } from "../../../services/model/async/emitter.js";
import { CommitPauses } from "../../../services/read/query/state/commit-pauses.js";

test("a read of many paths delays the writers of those paths at another replica, and no others", async () => {
  const pauseHeard = new Emitter<[readonly string[]]>();
  const channel = { pauseHeard, sendPause: (words: readonly string[]) => void pauseHeard.emit(words) };
  const [reader, writer] = [new CommitPauses(channel), new CommitPauses(channel)];
  const paths = Array.from({ length: 40 }, (_, at) => `team-${at % 2}/files/${at}`);
  const isDelayed = (path: string) => writer.before([{ path }]) !== undefined;
  const pause = reader.begin(paths, 4_000);
  assert.deepEqual(
    [...paths, "team-0/files/0/below", "team-1"].filter((path) => !isDelayed(path)),
    [],
  );
  assert.deepEqual(["team-2/a", "team-0/files/1", "team-0/other"].filter(isDelayed), []);
  const delay = writer.before([{ path: "team-1" }]);
  pause[Symbol.dispose]();
  await delay;
  assert.equal(isDelayed("team-1"), false);
});
