/**
 * Long calls meet each other and the background work, at real engines on a simulated volume, in virtual time. Nothing
 * goes wrong around them, so each call must succeed, and some call must always make progress.
 *
 *  SEEDS=500 make sim-meetings
 */
import type { FilePath } from "../../services/model/paths/path.js";
import type { Engine } from "../../services/replica/wiring/engine.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { purge } from "../history/forget/fixture.js";
import { policy } from "../history/kept.js";
import { snap } from "../history/snapshots/fixture.js";
import { submit, writeOne, writing } from "../trees/scenario.js";
import { Simulation, Violation } from "./cluster.js";
import { FakeVolume } from "./fake-volume.js";

const CALLERS = 3;
const CALLS_EACH = 2;
/** A replica of the simulation notes a barrier at its next heartbeat. No call needs this many of them. */
const STALL_MS = 7_000;

/** Each call works on a tree of its own, in which a file has just changed. */
const CALLS: Readonly<Record<string, (engine: Engine, tree: FilePath) => Promise<unknown>>> = {
  snapshot: (engine, path) => snap(engine, path, { path }),
  sync: (engine, tree) => submit(engine, { intents: [], large: writing({ [`${tree}/file`]: "synced" }) }, ""),
  purge: (engine, tree) => purge(engine, `${tree}/file`, { revision: 1 }),
  prune: (engine, path) => engine.history.applyRetention({ path, dryRun: false }),
  capture: (engine, tree) => engine.captures.capture({ tree }),
};

async function meet(world: Simulation): Promise<void> {
  world.calm();
  await openFormat(new FakeVolume(world.disk, world.kind, "first"));
  const replicas = Array.from({ length: world.pick([1, 2, 2]) }, (_, slot) => world.start(slot));
  await world.until("the start", () => replicas.every(({ isServing }) => isServing));
  const atAny = <T>(call: (engine: Engine) => Promise<T>): Promise<T> => {
    const { ground, engine } = world.pick(replicas);
    return ground.actor.run(() => call(engine as Engine));
  };
  await world.settled(
    "the policy",
    atAny(async ({ history }) => await history.setPolicies(() => [policy({ last: 1 })])),
  );
  let open = CALLERS;
  let endedMs = performance.now();
  const work = async (caller: number): Promise<void> => {
    for (let call = 0; call < CALLS_EACH; call++) {
      const tree = `tree-${caller}-${call}` as FilePath;
      const kind = world.pick([...Object.keys(CALLS), "snapshot", "sync"]);
      for (const text of ["1", "2"]) await atAny((engine) => writeOne(engine, `${tree}/file`, text));
      await atAny((engine) => CALLS[kind]!(engine, tree)).catch((cause: unknown) => {
        throw new Violation(`a ${kind} has failed: ${String(cause)}`, { cause });
      });
      world.count(kind);
      longestMs = Math.max(longestMs, performance.now() - endedMs);
      endedMs = performance.now();
    }
    open -= 1;
  };
  for (let caller = 0; caller < CALLERS; caller++) work(caller).catch((error: unknown) => world.fail(error));
  await world.until("the calls", () => open === 0 || performance.now() - endedMs > STALL_MS);
  const tasks = replicas.map(({ engine }) => JSON.stringify(engine?.scheduler.list()));
  if (open > 0) throw new Violation(`calls wait without progress:\n${tasks.join("\n")}`);
}

let longestMs = 0;
const from = Number(process.env.FROM ?? 1);
const seeds = Number(process.env.SEEDS ?? 100);
let violation = "";
for (let seed = from; seed < from + seeds && !violation; seed++) {
  const world = new Simulation(seed, undefined, true);
  const restore = world.scheduler.install();
  await meet(world).catch((error: unknown) => {
    violation = `FROM=${seed} SEEDS=1: ${error instanceof Error ? error.stack : String(error)}\n`;
  });
  world.stop();
  restore();
}
const summary = `${seeds} seeds; the longest time in which no call ended was ${Math.round(longestMs)} ms\n`;
// After a violation there may be replicas that would go on for ever.
process.stdout.write(violation || summary, () => process.exit(violation ? 1 : 0));
