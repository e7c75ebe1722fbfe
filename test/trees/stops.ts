/** The steps of a large transaction at which tests stop it, known by its calls to the volume. */
import assert from "node:assert/strict";
import { DELETED, FILES, REPLACED } from "./scenario.js";

export interface Stop {
  readonly name: string;
  /** The transaction is stopped before the last of these calls. Other calls may come between them. */
  readonly calls: readonly RegExp[];
  /** What a recovery must make of it. Until the commit is flushed, a power cut may take it back. */
  readonly outcome: "old" | "unflushed" | "new";
}

const SWAP = /^rename \S+\/history\/baton\./;
const LINK = /^link \S+\/packs\/draft\./;
const FLUSH = /^syncAll/;
/** Stops in the middle of a step that makes about `count` such calls. */
const halfOf = (count: number, call: RegExp): RegExp[] => Array.from({ length: 1 + Math.ceil(count / 2) }, () => call);

const STOPS: readonly Stop[] = [
  { name: "claim", calls: [SWAP, /./], outcome: "old" },
  { name: "retire", calls: [/^(unlink|removeDirectory) \S+\/batons\//], outcome: "old" },
  { name: "stage", calls: halfOf(FILES, /^create\w* \S+\/trees\/[^/]+\/put\//), outcome: "old" },
  { name: "plan", calls: [/^create\w* \S+\/trees\/[^/]+\/put\.\d/, FLUSH], outcome: "old" },
  { name: "link", calls: [LINK, SWAP], outcome: "old" },
  { name: "commit", calls: [LINK, SWAP, /./], outcome: "unflushed" },
  { name: "clear", calls: halfOf(2, /^rename \S+ \S+\/clear\/\d/), outcome: "new" },
  { name: "put", calls: halfOf(2 * REPLACED, /^rename \S+\/put\/\d\S* /), outcome: "new" },
  { name: "gone", calls: halfOf(DELETED, /^rename \S+ \S+\/gone\/\d/), outcome: "new" },
  { name: "flush", calls: [/^removeDirectory \S+\/gone\/\d/, FLUSH], outcome: "new" },
  { name: "release", calls: [/^removeDirectory \S+\/put$/, SWAP], outcome: "new" },
];

export function stopOf(name: string): Stop {
  const stop = STOPS.find((each) => each.name === name);
  assert(stop, `${name} is none of ${STOPS.map((each) => each.name).join(", ")}`);
  return stop;
}

const WANTED = process.env.SAFEFILE_TEST_TREE_STEPS;
export const IS_EACH_CALL = WANTED === "calls";

/** The stops that the environment names, or else `usual`, in the order in which they come. */
export function chosen(usual = "all"): readonly Stop[] {
  const wanted = WANTED ?? usual;
  const named = IS_EACH_CALL || wanted === "all" ? STOPS : wanted.split(",").map(stopOf);
  return STOPS.filter((stop) => named.includes(stop));
}

/** Returns a function that takes the lines of `counting`, and is true for the one call before which `stop` lies. */
export function watchFor({ calls }: Pick<Stop, "calls">): (line: string) => boolean {
  let seen = 0;
  return (line) => calls[seen]?.test(line) === true && ++seen === calls.length;
}
