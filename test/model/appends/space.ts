/**
 * A model of appends in place (docs/internals/appends.md). Each writer appends two letters to one file. One step is one
 * system call. A write may end after its first letter; the other program then waits for the second, unless that write
 * is fenced. A writer that takes no further step is dead or frozen, or has met a full volume. The baton, the fence and
 * the journal are those of the commit protocol, reduced to their outcome. The model leaves out that a publisher writes
 * bytes again that it has found.
 */
import { type Space, type Step, Violation } from "../search.js";
import type { AppendPlant, AppendScenario } from "./scenarios.js";

interface Revision {
  readonly inode: number;
  readonly base: string;
  readonly text: string;
}

type Call = "look" | "take" | "base" | "commit" | "release" | "done" | PublishCall;
type PublishCall = "payload" | "fence" | "open" | "search" | "ask" | "write" | "sync" | "unmark";

/** One attempt to publish the append of the writer `of`. */
interface Publishing {
  readonly of: number;
  /** The owner's first attempt. */
  isFirst?: boolean;
  /** Its payload is whole. On a network volume: its permit to write has not run out. */
  hasPayload?: boolean;
  /** On a network volume: its turn is the highest. */
  hasTurn?: boolean;
  open?: number;
  /** How many letters are in the file, and whether the others go to the record's offset instead of the end. */
  done?: number;
  isAtOffset?: boolean;
  isWriting?: boolean;
}

interface Writer {
  next: Call;
  /** Where its staged name is. */
  name: "staged" | "fenced" | "committed" | "gone";
  record?: Revision;
  seenEpoch?: number | undefined;
  publishing?: Publishing | undefined;
  /** An incident says that its line may be repeated. */
  isReported?: boolean;
  hasTaken?: boolean;
  isAcknowledged?: boolean;
}

interface State {
  /** By inode number. A number is used again when its file has no name, and is open nowhere. */
  files: { text: string; flushed: string }[];
  live: number;
  rotated?: number;
  /** What the other program has removed by its truncation. */
  removed: string;
  head: Revision;
  baton: { epoch: number; owner?: number };
  writers: Writer[];
  programSteps: number;
}

interface Node {
  readonly key: string;
}

/** Publishers that fence each other in the middle of each write add letters for ever. The search ends there. */
const LETTERS_MAX = 9;

/** Fixes the order of the fields that are set in any order, so that equal states have equal keys. */
const ordered = ({ seenEpoch, publishing, isReported, ...rest }: Writer) => ({
  ...rest,
  seenEpoch,
  publishing,
  isReported,
});
const nodeOf = (state: State): Node => ({ key: JSON.stringify({ ...state, writers: state.writers.map(ordered) }) });
const lineOf = (writer: number): string => ["Aa", "Bb", "Cc"][writer]!;
const countOf = (part: string, text: string): number => text.split(part).length - 1;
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
      removed: "",
      head: { inode: 0, base: "", text: "-" },
      baton: { epoch: 0 },
      writers: scenario.writers.map(() => ({ next: "look", name: "staged" })),
      programSteps: 0,
    });
  }

  nextOf({ key }: Node, actor: number): string {
    return (JSON.parse(key) as State).writers[actor]?.next ?? `${this.scenario.program}`;
  }

  steps({ key }: Node, actor: number): Step<Node>[] {
    const state: State = JSON.parse(key);
    const file = state.files[state.live]!;
    if (file.text.length > LETTERS_MAX) return [];
    const writer = state.writers[actor];
    if (writer) {
      const call = writer.next;
      if (call === "done") return [];
      // Equal writers are interchangeable, so they take the baton in their order.
      const isSecond = this.scenario.writers[actor - 1] === this.scenario.writers[actor];
      if (call === "take" && isSecond && !state.writers[actor - 1]!.hasTaken && writer.seenEpoch === state.baton.epoch)
        return [];
      writer.next = this.call(state, writer, actor);
      return [[call, nodeOf(state)]];
    }
    const act = this.scenario.program?.[state.programSteps++];
    const isLocked = state.writers.some(({ publishing }) => publishing?.isWriting && publishing.hasPayload);
    if (!act || (isLocked && act !== "rotates")) return [];
    if (act === "appends") file.text += "x";
    else if (act === "truncates") [state.removed, file.text, file.flushed] = [file.text, "", ""];
    else {
      state.rotated = state.live;
      replace(state, "");
    }
    return [[act, nodeOf(state)]];
  }

  private call(state: State, own: Writer, actor: number): Call {
    const live = state.files[state.live]!;
    switch (own.next) {
      case "look": {
        own.seenEpoch = state.baton.epoch;
        const owner = state.writers[state.baton.owner ?? -1];
        if (owner?.name === "staged") owner.name = "fenced";
        if (owner?.name !== "committed" || this.plant === "no finish before the takeover") return "take";
        own.publishing = { of: state.baton.owner! };
        return "payload";
      }
      case "take": {
        const hasMoved = state.baton.epoch !== own.seenEpoch;
        own.seenEpoch = undefined;
        if (hasMoved) return "look";
        state.baton = { epoch: state.baton.epoch + 1, owner: actor };
        own.hasTaken = true;
        return "base";
      }
      case "base": {
        if (own.name !== "staged") return "done";
        const how = this.scenario.writers[actor];
        const text = how === "rolls back" ? "-" : live.text + lineOf(actor);
        own.record = { inode: how === "in place" ? state.live : -1, base: live.text, text };
        if (this.plant === "write before the commit point") live.text = text;
        return "commit";
      }
      case "commit":
        if (own.name !== "staged") return "done";
        state.head = own.record!;
        if (state.head.inode >= 0) {
          own.name = "committed";
          own.publishing = { of: actor, isFirst: true, hasPayload: !this.scenario.isNetwork, hasTurn: true };
          return "open";
        }
        own.name = "gone";
        replace(state, state.head.text);
        return "release";
      case "release":
        if (state.baton.owner === actor) state.baton = { epoch: state.baton.epoch };
        own.isAcknowledged = true;
        return "done";
      default:
        return this.publish(state, own, actor);
    }
  }

  private publish(state: State, own: Writer, actor: number): Call {
    const { isNetwork } = this.scenario;
    const attempt = own.publishing!;
    const owner = state.writers[attempt.of]!;
    const file = state.files[attempt.open ?? state.live]!;
    const end = (): Call => {
      own.publishing = undefined;
      return attempt.of === actor ? "release" : "take";
    };
    const again = (): Call => {
      own.publishing = { of: attempt.of };
      return "payload";
    };
    const fenceOthers = (): void => {
      if (this.plant === "no fence of other payloads" || this.plant === "no wait for the permit") return;
      for (const { publishing } of state.writers)
        if (publishing !== attempt && publishing?.of === attempt.of) publishing.hasPayload &&= false;
    };
    switch (own.next as PublishCall) {
      case "payload":
        for (const { publishing } of isNetwork ? state.writers : [])
          if (publishing?.of === attempt.of) publishing.hasTurn = publishing === attempt;
        attempt.hasPayload = !isNetwork;
        return owner.name === "committed" ? "fence" : end();
      // On a network volume this is the wait after which the permits of earlier turns have run out.
      case "fence":
        if (!isNetwork || attempt.hasTurn) fenceOthers();
        return "open";
      case "open":
        attempt.open = state.live;
        return "search";
      case "search":
        this.search(state, attempt);
        return "ask";
      case "ask":
        if (owner.name !== "committed") return end();
        if (isNetwork && !attempt.hasTurn && this.plant !== "no look at the turn") return again();
        attempt.hasPayload ||= isNetwork === true;
        return attempt.done === 2 ? "sync" : "write";
      case "write": {
        if (!attempt.hasPayload) return again();
        const done = attempt.done!;
        // A file server appends what one request holds.
        const letters = lineOf(attempt.of).slice(done, isNetwork && !attempt.isAtOffset ? 2 : done + 1);
        const at = attempt.isAtOffset ? owner.record!.base.length + done : file.text.length;
        file.text = written(file.text, at, letters);
        attempt.done = done + letters.length;
        attempt.isWriting = attempt.done < 2;
        return attempt.isWriting ? "write" : "sync";
      }
      case "sync":
        if (this.plant !== "no flush of the live file") file.flushed = file.text;
        return "unmark";
      case "unmark":
        if (!isNetwork) fenceOthers();
        owner.name = "gone";
        return end();
    }
  }

  /** Finds out what earlier attempts have written, and where the rest goes. */
  private search(state: State, attempt: Publishing): void {
    const { plant } = this;
    const owner = state.writers[attempt.of]!;
    const { inode, base, text } = owner.record!;
    const line = lineOf(attempt.of);
    const found = state.files[attempt.open!]!.text;
    const isRecorded = attempt.open === inode && found.startsWith(base) && text.startsWith(found);
    attempt.isAtOffset = isRecorded && plant === "write at the offset";
    attempt.done = 0;
    if (attempt.isFirst || plant === "no search for the bytes") return;
    if (attempt.open !== inode && state.rotated === inode && state.files[inode]!.text.includes(line))
      [attempt.open, attempt.done] = [inode, 2];
    else if (found.startsWith(base) ? found.includes(line) : found === line) attempt.done = 2;
    else if (found === base + line[0] || found === line[0]) attempt.done = 1;
    if (!attempt.isFirst && !isRecorded && plant !== "no report of a repeat") owner.isReported = true;
  }

  check({ key }: Node): void {
    const { files, live, rotated, removed, head, writers, programSteps } = JSON.parse(key) as State;
    const { text } = files[live]!;
    const allOf = (what: "text" | "flushed") => [removed, files[rotated ?? -1]?.[what], files[live]![what]].join("|");
    const all = allOf("text");
    const isSettled = writers.every(({ name }) => name !== "committed");
    if (programSteps === 0 && (isSettled ? text !== head.text : !head.text.startsWith(text)))
      throw new Violation(`I2: the file is "${text}", and the newest revision "${head.text}"`);
    const hasAppended = this.scenario.program?.slice(0, programSteps).includes("appends") ?? false;
    if (countOf("x", all) !== Number(hasAppended) || countOf("-", all) !== 1 || all.includes("0"))
      throw new Violation(`I4: "${all}" has lost the other program's bytes, or has removed ones again`);
    for (const [at, { name, isAcknowledged, isReported }] of writers.entries()) {
      const line = lineOf(at);
      if (name !== "committed" && name !== "gone" && all.includes(line[0]!))
        throw new Violation(`I2: "${all}" has bytes that are not committed`);
      if (!isAcknowledged || this.scenario.writers.includes("rolls back")) continue;
      if (countOf(line, all) > 1 && !isReported) throw new Violation(`I3: "${all}" repeats ${line} without a report`);
      // The other program may have cut a line in two that a fenced write had begun.
      if (!allOf("flushed").replaceAll(/[x|]/g, "").includes(line))
        throw new Violation(`I1: a power cut leaves "${allOf("flushed")}", without ${line}`);
    }
  }
}

function replace(state: State, text: string): void {
  let inode = 0;
  while (inode === state.live || state.writers.some(({ publishing }) => publishing?.open === inode)) inode++;
  state.files[inode] = { text, flushed: text };
  state.live = inode;
}
