/**
 * A model of appends in place (docs/internals/appends.md). Each writer appends two letters to one file. One step is one
 * system call, and each letter is a write of its own. A writer that takes no further step is dead or frozen, or has met
 * a full volume. The baton, the fence and the journal are those of the commit protocol, reduced to their outcome.
 */
import { type Space, type Step, Violation } from "../search.js";
import type { AppendPlant, AppendScenario } from "./scenarios.js";

interface Revision {
  readonly inode: number;
  readonly base: string;
  readonly text: string;
}

type Call = "stage" | "look" | "take" | "base" | "commit" | "release" | "done" | PublishCall;
type PublishCall = "open" | "ask" | "compare" | "first" | "second" | "sync" | "replace" | "unmark";

interface Writer {
  next: Call;
  /** Where its staged name is. */
  name?: "staged" | "fenced" | "committed" | "gone";
  record?: Revision;
  seenEpoch?: number;
  /** The writer whose append it publishes, and the inode that it has opened for that. */
  publishes?: number | undefined;
  open?: number | undefined;
}

interface State {
  /** By inode number. A number is used again when its file has no name, and is open nowhere. */
  files: { text: string; flushed: string }[];
  live: number;
  head: Revision;
  baton: { epoch: number; owner?: number };
  writers: Writer[];
  hasProgramRun: boolean;
  /** Acknowledged lines that the other program has not removed. */
  owed: string[];
}

interface Node {
  readonly key: string;
}

const nodeOf = (state: State): Node => ({ key: JSON.stringify(state) });
const lineOf = (writer: number): string => ["Aa", "Bb", "Cc"][writer]!;
const written = (text: string, at: number, bytes: string): string =>
  text.padEnd(at, "0").slice(0, at) + bytes + text.slice(at + bytes.length);

export class AppendSpace implements Space<Node> {
  readonly first: Node;
  readonly actors: readonly string[];

  constructor(
    private readonly scenario: AppendScenario,
    private readonly plant?: AppendPlant,
  ) {
    this.actors = [...scenario.writers.map((_, at) => `writer ${lineOf(at)}`), "another program"];
    this.first = nodeOf({
      files: [{ text: "-", flushed: "-" }],
      live: 0,
      head: { inode: 0, base: "", text: "-" },
      baton: { epoch: 0 },
      writers: scenario.writers.map(() => ({ next: "stage" })),
      hasProgramRun: false,
      owed: [],
    });
  }

  nextOf({ key }: Node, actor: number): string {
    return (JSON.parse(key) as State).writers[actor]?.next ?? `${this.scenario.program}`;
  }

  steps({ key }: Node, actor: number): Step<Node>[] {
    const state: State = JSON.parse(key);
    const writer = state.writers[actor];
    if (writer) {
      const call = writer.next;
      if (call === "done") return [];
      writer.next = this.call(state, writer, actor);
      return [[call, nodeOf(state)]];
    }
    const { program } = this.scenario;
    if (!program || state.hasProgramRun) return [];
    state.hasProgramRun = true;
    const file = state.files[state.live]!;
    if (program === "appends") file.text += "x";
    else {
      // The program also removes what is being published at this moment, and what a change under way has as its base.
      state.owed = state.writers.flatMap(({ record }, at) => (record ? `not ${lineOf(at)}` : []));
      if (program === "truncates") file.text = file.flushed = "";
      else replace(state, "");
    }
    return [[program, nodeOf(state)]];
  }

  private call(state: State, own: Writer, actor: number): Call {
    const live = state.files[state.live]!;
    switch (own.next) {
      case "stage":
        own.name = "staged";
        return "look";
      case "look": {
        own.seenEpoch = state.baton.epoch;
        const owner = state.writers[state.baton.owner ?? -1];
        if (owner?.name === "staged") owner.name = "fenced";
        if (owner?.name !== "committed" || this.plant === "no finish before the takeover") return "take";
        own.publishes = state.baton.owner;
        return "open";
      }
      case "take":
        if (state.baton.epoch !== own.seenEpoch) return "look";
        state.baton = { epoch: state.baton.epoch + 1, owner: actor };
        return "base";
      case "base": {
        if (own.name !== "staged") return "done";
        const how = this.scenario.writers[actor];
        const hasLost = state.head.inode === state.live && !live.text.startsWith(state.head.text);
        const isInPlace = how === "in place" && (!hasLost || this.plant === "a truncated file is used again");
        const text = how === "rolls back" ? "-" : live.text + lineOf(actor);
        own.record = { inode: isInPlace ? state.live : -1, base: live.text, text };
        if (isInPlace && this.plant === "write before the commit point") live.text = text;
        return "commit";
      }
      case "commit":
        if (own.name !== "staged") return "done";
        state.head = own.record!;
        if (state.head.inode >= 0) {
          [own.name, own.publishes] = ["committed", actor];
          return "open";
        }
        own.name = "gone";
        replace(state, state.head.text);
        return "release";
      case "release":
        if (state.baton.owner === actor) state.baton = { epoch: state.baton.epoch };
        if (!state.owed.includes(`not ${lineOf(actor)}`)) state.owed = [...state.owed, lineOf(actor)].sort();
        return "done";
      default:
        return this.publish(state, own, actor);
    }
  }

  private publish(state: State, own: Writer, actor: number): Call {
    const owner = state.writers[own.publishes!]!;
    const { inode, base, text } = owner.record!;
    const file = state.files[own.open ?? state.live]!;
    const end = (): Call => {
      const isOwn = own.publishes === actor;
      own.publishes = own.open = undefined;
      return isOwn ? "release" : "take";
    };
    switch (own.next as PublishCall) {
      case "open":
        own.open = state.live;
        return "ask";
      case "ask":
        return owner.name === "committed" || this.plant === "no look at the marker" ? "compare" : end();
      case "compare":
        if (own.open !== inode) return "replace";
        if (file.text.startsWith(text) && file.text !== text) return "sync";
        return file.text.startsWith(base) && text.startsWith(file.text) ? "first" : "replace";
      case "first":
      case "second": {
        const at = base.length + Number(own.next === "second");
        file.text = written(file.text, this.plant === "write at the end" ? file.text.length : at, text[at]!);
        return own.next === "first" ? "second" : "sync";
      }
      case "sync":
        if (this.plant !== "no flush of the live file") file.flushed = file.text;
        return "unmark";
      case "replace":
        // The copy is staged inside the marker, so its rename fails once that is gone.
        if (owner.name === "committed") replace(state, text);
        return "unmark";
      case "unmark":
        owner.name = "gone";
        return end();
    }
  }

  check({ key }: Node): void {
    const { files, live, head, writers, hasProgramRun, owed } = JSON.parse(key) as State;
    const { text, flushed } = files[live]!;
    for (const [at, { name }] of writers.entries())
      if (name !== "committed" && name !== "gone" && text.includes(lineOf(at)[0]!))
        throw new Violation(`I2: "${text}" has bytes that are not committed`);
    const isSettled = writers.every(({ name }) => name !== "committed");
    if (!hasProgramRun && (isSettled ? text !== head.text : !head.text.startsWith(text)))
      throw new Violation(`I2: the file is "${text}", and the newest revision "${head.text}"`);
    if (this.scenario.writers.includes("rolls back")) return;
    for (const line of owed.filter((each) => !each.startsWith("not"))) {
      if (text.split(line).length !== 2) throw new Violation(`I3: "${text}" does not have ${line} once`);
      if (!flushed.includes(line)) throw new Violation(`I1: a power cut leaves "${flushed}", without ${line}`);
    }
  }
}

function replace(state: State, text: string): void {
  let inode = 0;
  while (inode === state.live || state.writers.some(({ open }) => open === inode)) inode++;
  state.files[inode] = { text, flushed: text };
  state.live = inode;
}
