/**
 * A model of one change beside another program (docs/internals/other-programs.md). One step is one system call. Each
 * write of the program adds a letter, and so changes the file's stat. In the end each letter must be live, in the
 * history or in `found/`.
 *
 * The model exempts the two losses that no system call prevents: a write into a file that has lost its name, and a file
 * that the program renames onto the path between the service's last look and its own rename. Those two calls are one job
 * of the thread: "check" and "rename" for a single file, and "look" and "rename" after a commit point.
 */
import { type Space, type Step, Violation } from "../search.js";
import type { OutsidePlant, OutsideScenario } from "./scenarios.js";

const DISTURBANCES_MAX = 2;

type Call = "stat" | "back up" | "check" | "commit" | "compare" | "look" | "rename" | "examine" | "done" | "refused";

/** A file as a stat has shown it. */
type Seen = { readonly inode: number; readonly text: string } | null;

interface State {
  /** By inode number. */
  files: string[];
  live: number | null;
  history: string[];
  /** Copies, and the inodes of hard links. */
  found: (string | number)[];
  next: Call;
  disturbances: number;
  expected: Seen;
  held: Seen;
  /** The letters that were written, and must survive. */
  letters: string;
  /** The letters that were written before the last check, and so in time for a revision. */
  early: string;
  programSteps: number;
  open: number | null;
}

interface Node {
  readonly key: string;
}

const nodeOf = (state: State): Node => ({ key: JSON.stringify(state) });
const statOf = ({ files, live }: State): Seen => (live === null ? null : { inode: live, text: files[live]! });
const isSame = (left: Seen, right: Seen): boolean => left?.inode === right?.inode && left?.text === right?.text;

export class OutsideSpace implements Space<Node> {
  readonly first: Node;
  readonly actors = ["the service", "another program"];

  constructor(
    private readonly scenario: OutsideScenario,
    private readonly plant?: OutsidePlant,
  ) {
    const files = { files: ["-"], live: scenario.isNew ? null : 0, history: ["-"], found: [] };
    const program = { letters: "", early: "", programSteps: 0, open: null };
    this.first = nodeOf({ ...files, ...program, next: "stat", disturbances: 0, expected: null, held: null });
  }

  nextOf({ key }: Node): string {
    return (JSON.parse(key) as State).next;
  }

  steps({ key }: Node, actor: number): Step<Node>[] {
    const state: State = JSON.parse(key);
    const label = actor === 0 ? state.next : this.act(state);
    if (!label || label === "done" || label === "refused") return [];
    if (actor === 0) state.next = this.call(state);
    return [[label, nodeOf(state)]];
  }

  private act(state: State): string | undefined {
    const act = this.scenario.program[state.programSteps];
    if (act === "writes" && state.open === null) {
      state.live ??= state.files.push("") - 1;
      state.open = state.live;
      return "opens";
    }
    if (!act) return undefined;
    const letter = "abcd"[state.programSteps++]!;
    if (act === "writes") {
      state.files[state.open!] += letter;
      if (state.open === state.live && !this.isUnseen(state)) state.letters += letter;
      state.open = null;
      return act;
    }
    state.live = state.files.push(letter) - 1;
    // The program destroys its earlier letters itself.
    [state.letters, state.early] = [this.isUnseen(state) ? "" : letter, ""];
    return act;
  }

  /** Whether the service is about to replace another file than the one that it holds. */
  private isUnseen({ next, held, live }: State): boolean {
    return next === "rename" && this.scenario.change === "write" && held !== null && held.inode !== live;
  }

  private call(state: State): Call {
    const { change, hasCondition } = this.scenario;
    const isForced = state.disturbances >= DISTURBANCES_MAX && !hasCondition;
    const inDirectory = this.scenario.isTransaction || change === "delete" || isForced;
    const now = statOf(state);
    const again = (): Call => (state.disturbances++ < DISTURBANCES_MAX ? "stat" : "refused");
    switch (state.next) {
      case "stat":
        state.expected = now;
        return (hasCondition && now?.text !== "-") || (change === "delete" && !now) ? "refused" : "back up";
      case "back up":
        if (state.expected && now) state.history.push(now.text);
        return "check";
      case "check":
        state.held = inDirectory || !state.expected ? null : now;
        if (!isForced && this.plant !== "no last check" && !isSame(state.expected, now)) return again();
        state.early = isForced ? "" : state.letters;
        return inDirectory ? "commit" : "rename";
      case "commit":
        return change === "delete" ? "rename" : "compare";
      case "compare":
        state.held = now;
        if (now && !isSame(state.expected, now) && this.plant !== "no comparison after the commit point")
          state.found.push(now.inode);
        return "look";
      case "look":
        // Whatever is held in place of the compared file differs from it.
        if (state.held && now && now.inode !== state.held.inode && !this.plant?.startsWith("no look in the job"))
          state.held = { inode: now.inode, text: "?" };
        return "rename";
      case "rename":
        if (change === "delete") {
          // The file gets a name below `committed/`, and is compared there.
          state.held = now && { inode: now.inode, text: isSame(state.expected, now) ? now.text : "?" };
          state.live = null;
          return this.plant === "no look at the deleted file" ? "done" : "examine";
        }
        // A link, or a rename with RENAME_NOREPLACE, fails if the path has a file.
        if (!state.held && now && this.plant !== "a create that replaces") return inDirectory ? "compare" : again();
        state.live = state.files.push("new") - 1;
        return this.plant === "no look at the held file" ? "done" : "examine";
      default: {
        const text = state.held && state.files[state.held.inode]!;
        if (text && text !== state.held?.text) state.found.push(text);
        return "done";
      }
    }
  }

  check({ key }: Node): void {
    const { files, live, history, found, next, letters, early } = JSON.parse(key) as State;
    if (next !== "done" && next !== "refused") return;
    const inOrder = [files[live ?? -1], ...history].join();
    const all = [inOrder, ...found.map((each) => (typeof each === "number" ? files[each] : each))].join();
    for (const letter of letters) if (!all.includes(letter)) throw new Violation(`I4: the write "${letter}" is lost`);
    if (next === "refused") return;
    if (this.scenario.hasCondition && early) throw new Violation(`I3: the condition held despite "${early}"`);
    for (const letter of early)
      if (!inOrder.includes(letter)) throw new Violation(`I4: the write "${letter}" came in time, and is no revision`);
  }
}
