import { until } from "../../services/model/async/waiting.js";
import { PACE_MS } from "./activities.js";
import { type Activity, CATCH_UP, type Revision } from "./caller.js";

const keyOf = ({ path, revision }: Revision): string => `revision ${revision} of ${path}`;

/**
 * Watches all files of the program. Each acknowledged change must be reported, or a gap after its call began. One file
 * also shows the order and the delay.
 */
export const watching: Activity = async (caller) => {
  const { directory: handle, noticed } = caller;
  const path = `${handle}/watched`;
  const heard = new Set<string>();
  const writtenMs = new Map<number, number>();
  let newest = 0;
  await caller.tell("watch", { path: handle, recursive: true, handle });
  let gapMs = performance.now();

  // Ends with an error when the client is closed.
  const listen = async (): Promise<void> => {
    type Events = { events: { gap?: object; change?: { revision: Revision } }[] };
    for (let isAfterGap = false; ; ) {
      const { events } = await caller.tell<Events>("watchNext", { handle, changes: 1 }, Infinity);
      if (events.length === 0) return;
      for (const { gap, change } of events) {
        if (gap) {
          noticed.gaps += 1;
          gapMs = performance.now();
          isAfterGap = true;
        }
        if (change) heard.add(keyOf(change.revision));
        if (change?.revision.path !== path) continue;
        const revision = Number(change.revision.revision);
        if (revision !== newest + 1 && !isAfterGap) noticed.miscounts.push(`watched ${revision} after ${newest}`);
        caller.notePause("watch", writtenMs.get(revision) ?? performance.now());
        newest = revision;
        isAfterGap = false;
      }
    }
  };
  listen().catch(caller.failed);

  const write = async (text: string): Promise<number> => {
    const { result } = await caller.tell<{ result: { revision: Revision } }>("write", { path, content: { text } });
    return Number(result.revision.revision);
  };
  caller.repeat(PACE_MS, async (round) => {
    const revision = await write(`${round}`);
    writtenMs.set(revision, performance.now());
    if (revision > round || revision < writtenMs.size)
      noticed.miscounts.push(`write ${round} made revision ${revision}`);
  });

  return async () => {
    const last = await write("last");
    if (!(await until(CATCH_UP, () => newest >= last))) throw new Error("the watch has stalled");
    const missed = () =>
      [...caller.acknowledged].filter(([each, begunMs]) => begunMs > gapMs && !heard.has(keyOf(each)));
    await until(CATCH_UP, () => missed().length === 0);
    for (const [each] of missed()) noticed.miscounts.push(`the watch has missed ${keyOf(each)} without a gap`);
  };
};
