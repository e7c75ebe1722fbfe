/** Small worlds of one path in which every order of steps can be searched. */
import { NOTHING } from "../state.js";
import type { Situation } from "./actor.js";
import { lateBirth, lock, otherProgram, reader, retirer, writer } from "./actors.js";
import { transaction } from "./claims.js";
import { capturer, forgetter } from "./reservations.js";
import { type Operations, OUTSIDE, type State } from "./state.js";

export const ACTORS = {
  A: writer(false),
  B: writer(false),
  C: capturer,
  D: writer(true),
  F: forgetter,
  G: reader,
  K: lock,
  L: lock,
  N: lateBirth,
  R: retirer,
  S: retirer,
  T: transaction,
  U: transaction,
  X: otherProgram(OUTSIDE),
  Y: otherProgram(NOTHING),
};

/** The actors that take batons. */
export const TAKERS = "ABDKL";

export interface ColdScenario {
  readonly start: State;
  /** Letters of ACTORS. */
  readonly actors: string;
  /** Those that a survivor may close. They may still wake and go on. */
  readonly mortal: Operations;
  readonly reaches: readonly Situation[];
  readonly isBirthInSteps?: true;
}

const NEW: State = {
  directory: null,
  intents: [],
  manifest: { generation: 0, epochFloor: 0, packed: [], passed: "", offer: NOTHING, forgotten: "" },
  live: NOTHING,
  records: [],
  aborts: "",
  staged: "",
  fenced: "",
  closed: "",
  begun: "",
  ended: "",
  covered: "",
  oldBatons: [],
  oldManifests: [],
  promises: { acknowledged: "", token: 0, barred: "" },
  head: NOTHING,
  revision: 0,
  epoch: 0,
  outside: "",
};

/** Operation P has made revision 1, and its baton is still there. */
const hot = (content: string): State => ({
  ...NEW,
  directory: [{ epoch: 1, owner: "P", last: "P" }],
  live: content,
  records: [{ operation: "P", epoch: 1, base: NOTHING, baseRevision: 0, revision: 1, content }],
  begun: "P",
  ended: "P",
  covered: "P",
  promises: { acknowledged: "P", token: 1, barred: "" },
  head: "P",
  revision: 1,
  epoch: 1,
});

const retired = (state: State): State => ({
  ...state,
  directory: null,
  manifest: { ...state.manifest, epochFloor: 1, packed: state.records, passed: "P" },
});

const HOT = hot("P");
const DELETED = hot(NOTHING);
const COLD = retired(HOT);

const of = (start: State, actors: string, mortal: Operations, ...reaches: Situation[]): ColdScenario => ({
  start,
  actors,
  mortal,
  reaches,
});
const inSteps = (scenario: ColdScenario): ColdScenario => ({ ...scenario, isBirthInSteps: true });

const STRAY = "blank beside a baton";
const COMMITTED = "transaction committed";
const DROPPED = "offer dropped by a writer";

export const COLD_SCENARIOS = {
  "a birth and a reader": inSteps(of(HOT, "AGR", "", "born again", "read cold")),
  "a birth and forgetting": inSteps(of(DELETED, "AFR", "A", "created after forgetting", DROPPED)),
  "two births": inSteps(of(NEW, "AL", "A", "birth stopped by a rival", "blank of a rival removed", STRAY)),
  "three births": inSteps(of(NEW, "AKL", "", STRAY)),
  "two births and retirement": inSteps(of(COLD, "ALR", "", "birth stopped by a rival", STRAY, "retired")),
  "two births and a reader": inSteps(of(COLD, "AGL", "", STRAY, "read cold")),
  "a birth and capture": inSteps(of(COLD, "ACX", "A", "captured", DROPPED)),
  "a birth and a transaction": inSteps(of(COLD, "ATR", "", COMMITTED, "claim stopped")),
  "two writers and retirement": of(
    NEW,
    "ABR",
    "A",
    "born again",
    "born again by a closed actor",
    "retirement lost to a writer",
  ),
  "a writer, a lock and retirement": of(COLD, "ALR", "AL", "retired"),
  "a late birth": of(NEW, "ALNR", "A", "born again by a closed actor"),
  "two retirers": of(HOT, "ARS", "A", "born again", "retirement lost to a writer"),
  "a reader of a cold path": of(HOT, "AGR", "", "read cold"),
  "capture of a hot path": of(HOT, "ACXR", "A", "captured", DROPPED, "built on a capture"),
  "capture of a new path": of(NEW, "ACXR", "A", "captured", DROPPED, "built on a capture"),
  "capture of a removal": of(COLD, "ACYR", "", "captured a deletion", "built on a capture"),
  "capture and two writers": of(NEW, "ABCXR", "", "captured", DROPPED, "born again"),
  "capture and a lock": of(COLD, "ALCX", "A", "captured", DROPPED),
  forgetting: of(DELETED, "AFR", "A", "forgotten", "created after forgetting", DROPPED),
  "forgetting, a lock and a writer": of(retired(DELETED), "AFLR", "A", "created after forgetting", DROPPED),
  "forgetting and a reader": of(NEW, "DFGR", "D", "forgotten", "read cold"),
  "capture and forgetting": of(NEW, "DCXFR", "", "captured", "forgotten"),
  "all offers": of(DELETED, "ACXFR", "A", "captured", "forgotten", "born again by a closed actor"),
  "a transaction and a writer": of(COLD, "ATR", "A", COMMITTED, "claim stopped", "claim published by a rival"),
  "a transaction on a hot path": of(HOT, "ATGR", "", COMMITTED, "claim stopped", "read cold"),
  "a transaction and a lock": of(COLD, "ALTR", "", COMMITTED, "claim published by a rival"),
  "two transactions": of(COLD, "ATUX", "", COMMITTED, "claim stopped", "claim published by a rival"),
  "a transaction and capture": of(COLD, "ACTX", "", COMMITTED, "captured"),
  "a transaction and forgetting": of(DELETED, "AFTR", "", COMMITTED, "forgotten"),
} satisfies Record<string, ColdScenario>;
