import assert from "node:assert/strict";
import { OverloadedError, SafeOperationError } from "../../services/errors/index.js";
import { allOf } from "../../services/model/async/each.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Core } from "../support/core.js";
import { keptOf, policy, prune, textOf, upTo } from "./kept.js";

/** Two replicas write one path in turn, while both prune and read it all the time. Every fifth revision is pinned. */
export async function pruneWhileBusy(cores: readonly [Core, Core], revisions: number): Promise<void> {
  const pinned: number[] = [];
  let isDone = false;
  await cores[0].history.setPolicies(() => [policy({ last: 2 })]);
  await cores[0].write("a", textOf("a", 1));
  const write = async (): Promise<void> => {
    for (const revision of upTo(revisions, 2)) {
      const core = cores[revision % 3 ? 0 : 1];
      await core.write("a", textOf("a", revision));
      if (revision % 5 === 0 && (await core.history.pin("a" as FilePath, revision, true))) pinned.push(revision);
    }
    isDone = true;
  };
  const read = async (core: Core): Promise<void> => {
    const due = [...pinned];
    // A revision may go between the listing and the read. Any other error would report damage where there is none.
    const kept = await keptOf(core, "a").catch((error: unknown) => {
      if (!(error instanceof SafeOperationError && error.reason === "BACKUP_VERSION")) throw error;
      assert(!pinned.includes(Number(error.metadata.revision)));
    });
    if (kept)
      assert.deepEqual(
        due.filter((each) => !kept.includes(each)),
        [],
      );
  };
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    try {
      while (!isDone) await work();
    } finally {
      isDone = true;
    }
  };
  await allOf(
    [write, ...cores.flatMap((core) => [() => prune(core).catch(ignoreOvertaken), () => read(core)])].map(repeat),
  );
  for (const core of cores) await prune(core);
  for (const core of cores) {
    assert.deepEqual(new Set(await keptOf(core, "a")), new Set([...pinned, revisions - 1, revisions]));
    assert.deepEqual(core.logged, []);
  }
}

/** A replica that never pauses may be first every time, until the other one gives up. */
function ignoreOvertaken(error: unknown): void {
  if (!(error instanceof OverloadedError)) throw error;
}
