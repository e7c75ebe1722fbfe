/** Small worlds in which every order of steps can be searched. Each is named after the programs that meet in it. */
import { LOCK_FILE, type Program, unlink } from "./calls.js";
import type { Scenario } from "./commit-space.js";
import type { Plant } from "./plants.js";
import { Replica, type Spec } from "./programs.js";
import { isFrom } from "./replay.js";
import { type Operation, type Path, State } from "./state.js";

/** The operation that left the first file of a path. */
const OLDEST: Operation = "0";

interface World {
  /** Paths that have a file. */
  readonly files?: readonly Path[];
  /** Paths that never had a file. */
  readonly missing?: readonly Path[];
  /** Whether a client lock has its file. */
  readonly isLocked?: boolean;
}

function world({ files = [], missing = [], isLocked }: World): State {
  const names = new Map([..."ABCD"].map((incarnation) => [`staging/${incarnation}`, "directory"]));
  for (const path of files) {
    names.set(`live/${path}`, OLDEST);
    names.set(`batons/${path}`, `0 ${OLDEST} ${OLDEST}`);
    names.set(`born/${path}`, "births/lost");
  }
  if (isLocked) names.set(LOCK_FILE, "file");
  const heads = new Map<Path, readonly Operation[]>(missing.map((path) => [path, []]));
  for (const path of files) heads.set(path, [OLDEST]);
  return new State(names, new Map(names), [], new Map(), new Set(), heads, new Map(), new Map());
}

const write = (operation: Operation, ...paths: Path[]): Spec => ({
  operation,
  changes: Object.fromEntries(paths.map((path) => [path, "write"])),
});

const TWICE: Spec = { ...write("A1", "p"), next: write("A2", "p") };
const GROUP: Spec = { ...write("A3", "p"), followers: ["A1", "A2"] };
const STUCK: Spec = { ...write("A1", "p", "q"), obstructed: ["q"] };

type Make = (replica: Replica) => Scenario;

const of = (state: State, ...programs: (() => Program)[]): Scenario => ({ start: state, programs });

/** Runs programs one after the other, as a single process does. */
const inTurn = (...programs: (() => Program)[]) =>
  function* (): Program {
    for (const program of programs) yield* program();
  };

function* release(): Program {
  yield* unlink(LOCK_FILE);
}

const SCENARIOS = {
  "two writers": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.change(write("B1", "p")),
    ),
  "a writer whose caller leaves": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change({ ...write("A1", "p"), isCancelled: true }),
      () => by.change(write("B1", "p")),
    ),
  "the first two of a path": (by) =>
    of(
      world({ missing: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.change(write("B1", "p")),
    ),
  "a create and a write": (by) =>
    of(
      world({ missing: ["p"] }),
      () => by.change({ operation: "A1", changes: { p: "create" } }),
      () => by.change(write("B1", "p")),
    ),
  "a delete and a write": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change({ operation: "A1", changes: { p: "delete" } }),
      () => by.change(write("B1", "p")),
    ),
  "a transaction and a write": (by) =>
    of(
      world({ files: ["p", "q"] }),
      () => by.change(write("A1", "p", "q")),
      () => by.change(write("B1", "q")),
    ),
  "a file that follows its copy, and a write": (by) =>
    of(
      world({ files: ["p", "q"] }),
      () => by.change({ operation: "A1", changes: { p: "delete", q: "write" }, movesTo: "q" }),
      () => by.change(write("B1", "q")),
    ),
  "a transaction that only looks at a path": (by) =>
    of(
      world({ files: ["p", "q"] }),
      () => by.change({ operation: "A1", changes: { p: "write", q: "look" } }),
      () => by.change(write("B1", "q")),
    ),
  "a request made twice": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change({ ...write("A1", "p"), request: "r" }),
      () => by.change({ ...write("B1", "p"), request: "r" }),
    ),
  "a slow writer that is declared dead": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.end("B", "A"),
    ),
  "a slow transaction that is declared dead": (by) =>
    of(
      world({ files: ["p", "q"] }),
      () => by.change(write("A1", "p", "q")),
      () => by.end("B", "A"),
    ),
  "fenced names that go": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.change(write("B1", "p")),
      () => by.forget("A"),
    ),
  "a lock and a writer": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.raise("B1", "p"),
    ),
  "a lock, a create and a writer": (by) =>
    of(
      world({ missing: ["p"] }),
      () => by.change({ operation: "A1", changes: { p: "create" } }),
      inTurn(
        () => by.raise("B1", "p"),
        () => by.change(write("B2", "p")),
      ),
    ),
  "two locks": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.raise("A1", "p"),
      () => by.raise("B1", "p"),
    ),
  "a leader's write and the next leader": (by) =>
    of(
      world({ files: ["p"], isLocked: true }),
      () => by.change({ ...write("A1", "p"), namesLock: true }),
      () => by.grant(["A1"]),
    ),
  "a leader's create and the next leader's write": (by) =>
    of(
      world({ missing: ["p"], isLocked: true }),
      () => by.change({ operation: "A1", changes: { p: "create" }, namesLock: true }),
      inTurn(
        () => by.grant(["A1"]),
        () => by.change(write("B1", "p")),
      ),
    ),
  "a leader's transaction, a release and the next leader": (by) =>
    of(
      world({ files: ["p", "q"], isLocked: true }),
      () => by.change({ operation: "A1", changes: { p: "write", q: "delete" }, namesLock: true }),
      inTurn(release, () => by.grant(["A1"])),
    ),
  "a leader's write and two grants": (by) =>
    of(
      world({ files: ["p"], isLocked: true }),
      () => by.change({ ...write("A1", "p"), namesLock: true }),
      // Either may stop for ever at any step, as if it were killed.
      () => by.grant(["A1"]),
      () => by.grant(["A1"]),
    ),
  "a leader's write, a writer and the next leader": (by) =>
    of(
      world({ files: ["p"], isLocked: true }),
      () => by.change({ ...write("A1", "p"), namesLock: true }),
      () => by.change(write("B1", "p")),
      () => by.grant(["A1"]),
    ),
  "a checkpoint between writers": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.checkpoint("A"),
      () => by.change(write("B1", "p")),
    ),
  "a checkpoint of a survivor": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.end("B", "A"),
      () => by.checkpoint("B"),
    ),
  "a kept baton and a writer": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(TWICE),
      () => by.change(write("B1", "p")),
    ),
  "a kept baton and a checkpoint": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(TWICE),
      () => by.checkpoint("A"),
    ),
  "a kept baton of a writer that is declared dead": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(TWICE),
      () => by.end("B", "A"),
    ),
  "a group and a writer": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(GROUP),
      () => by.change(write("B1", "p")),
    ),
  "two groups": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(GROUP),
      () => by.change({ ...write("B2", "p"), followers: ["B1"] }),
    ),
  "a group that gives up": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change({ ...GROUP, isCancelled: true }),
      () => by.checkpoint("A"),
    ),
  "a group and a lock": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(GROUP),
      () => by.raise("B1", "p"),
    ),
  "a slow group that is declared dead": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(GROUP),
      () => by.end("B", "A"),
    ),
  "a transaction that waits and a writer": (by) =>
    of(
      world({ files: ["p", "q"] }),
      inTurn(
        () => by.change(STUCK),
        () => by.checkpoint("A"),
        () => by.retry("q"),
      ),
      () => by.change(write("B1", "q")),
    ),
  "a transaction that waits and a lock": (by) =>
    of(
      world({ files: ["p", "q"] }),
      inTurn(
        () => by.change(STUCK),
        () => by.checkpoint("A"),
        () => by.retry("q"),
      ),
      () => by.raise("B1", "q"),
    ),
  "a survivor that lets a transaction wait": (by) =>
    of(
      world({ files: ["p", "q"] }),
      () => by.change(write("A1", "p", "q")),
      inTurn(
        () => by.end("B", "A", ["q"]),
        () => by.change(write("B1", "q")),
      ),
    ),
  "three writers": (by) =>
    of(
      world({ files: ["p"] }),
      () => by.change(write("A1", "p")),
      () => by.change(write("B1", "p")),
      () => by.change(write("C1", "p")),
    ),
  "a transaction and a writer of each path": (by) =>
    of(
      world({ files: ["p", "q"] }),
      () => by.change(write("A1", "p", "q")),
      () => by.change(write("B1", "p")),
      () => by.change(write("C1", "q")),
    ),
  "two replays of a path": (by) => {
    const state = world({ files: ["p"] });
    // An acknowledged change whose names were lost in the power cut.
    state.journal.push({
      by: "A",
      record: "A1",
      changes: [{ path: "p", kind: "write", epoch: 1, base: OLDEST }],
      request: undefined,
    });
    state.heads.set("p", [OLDEST, "A1"]);
    const replay = (incarnation: string): Program => by.redo(`${incarnation}1`, "p", isFrom("BCX"));
    const start = (incarnation: string) =>
      inTurn(
        () => replay(incarnation),
        () => by.change(write(`${incarnation}2`, "p")),
      );
    return { ...of(state, start("B"), start("C")), first: replay };
  },
} satisfies Record<string, Make>;

export type ScenarioName = keyof typeof SCENARIOS;
export const SCENARIO_NAMES = Object.keys(SCENARIOS) as ScenarioName[];
export const scenario = (name: ScenarioName, plant?: Plant): Scenario => SCENARIOS[name](new Replica(plant));
