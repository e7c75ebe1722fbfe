import { until, waitFor } from "../../services/model/async/waiting.js";
import { PACE_MS } from "./activities.js";
import { type Activity, CATCH_UP, type Caller } from "./caller.js";

/** Transactions give two files the same number. Each state of `follow` must have one number, which never falls. */
export const following: Activity = async (caller) => {
  const path = `${caller.directory}/pair`;
  /** When each round was acknowledged that no state has shown yet. */
  const unseenMs = new Map<number, number>();
  let seen = 0;
  const write = async (round: number): Promise<void> => {
    const steps = ["a", "b"].map((name) => ({
      action: "write",
      path: `${path}/${name}`,
      content: { text: `${round}` },
    }));
    await caller.tell("transaction", { steps });
    if (round > seen) unseenMs.set(round, performance.now());
  };
  // Ends with an error when the client is closed.
  const follow = async (): Promise<never> => {
    for (;;) {
      type State = { found: { content: { text: string } }[] };
      const { found } = await caller.tell<State>("nextState", { path, handle: path }, Infinity);
      const [a = Number.NaN, b] = found.map(({ content }) => Number(content.text));
      if (a === b && a >= seen) seen = a;
      else caller.noticed.miscounts.push(`followed ${a} and ${b} after ${seen}`);
      for (const [round, ms] of unseenMs) if (round <= seen && unseenMs.delete(round)) caller.notePause("follow", ms);
    }
  };
  await write(0);
  follow().catch(caller.failed);
  caller.repeat(2 * PACE_MS, write);
  return async () => {
    if (!(await until(CATCH_UP, () => unseenMs.size === 0))) throw new Error("the follower has stalled");
  };
};

export const leadPaths = ({ directory }: Caller) => ({ path: `${directory}/lead`, target: `${directory}/terms` });

/** Stands for the lead. The function resigns, and returns how many terms there were. */
export function stand(caller: Caller, owner: string, options: object): () => Promise<number | undefined> {
  const handle = `${caller.directory}-${owner}`;
  const led = caller
    .tell<{ terms: number }>("lead", { ...leadPaths(caller), owner, handle, ...options }, Infinity)
    .then(
      ({ terms }) => terms,
      (error: Error) => void caller.failed(error),
    );
  return async () => {
    await caller.tell("resign", { handle });
    if (!(await waitFor(led, CATCH_UP.msMax))) throw new Error(`${owner} leads on after it has resigned`);
    return await led;
  };
}

export async function leaderOf(caller: Caller) {
  type Found = { lock?: { owner: { name: string }; waiters?: number } };
  return (await caller.tell<Found>("leader", { path: leadPaths(caller).path })).lock;
}

/** A leader keeps its one term through the event, and a second candidate gets none. */
export const leading: Activity = async (caller) => {
  const options = { pauseMs: 2 * PACE_MS };
  const first = stand(caller, "first", options);
  if (!(await until(CATCH_UP, () => leaderOf(caller)))) throw new Error(`nobody leads: ${caller.noticed.failures}`);
  const second = stand(caller, "second", options);
  return async () => {
    const [ofSecond = 0, ofFirst = 1] = [await second(), await first()];
    if (ofSecond > 0 || ofFirst !== 1) caller.noticed.lostLocks += 1;
  };
};
