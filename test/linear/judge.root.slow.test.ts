import assert from "node:assert/strict";
import { test } from "node:test";
import { type Answer, type Asked, type Call, History, sha256Of } from "./history.js";
import { Judge } from "./judge.js";

const judge = Judge.build();
const skip = typeof judge === "string" ? judge : false;

/** One call by its own caller, from one moment to another; the end is null when there was no answer. */
type Reported = readonly [start: number, end: number | null, asked: Partial<Asked>, answer: Answer | null];

function historyOf(calls: readonly Reported[]): History {
  const history = new History();
  for (const [caller, [start, end, asked, answer]] of calls.entries())
    history.calls.push({ path: "a", do: "read", if: null, caller, start, end, answer, ...asked } satisfies Call);
  return history;
}

const file = (revision: number, text: string): Answer => ({ revision, sha256: sha256Of(text) });
const made = (revision: number, text: string, before: number): Answer => ({ ...file(revision, text), before });
const NOTHING: Answer = { revision: 0, sha256: "" };

const FIRST: Reported = [0, 1, { do: "write", text: "x" }, made(1, "x", 0)];
const SECOND: Reported = [2, 5, { do: "append", text: "y" }, made(2, "xy", 1)];
const REMOVED: Reported = [6, 7, { do: "remove" }, { revision: 3, sha256: "", before: 2 }];

const SOUND: Readonly<Record<string, readonly Reported[]>> = {
  "a read sees a change that is under way, or does not": [
    FIRST,
    SECOND,
    [3, 4, {}, file(2, "xy")],
    [3, 4, {}, file(1, "x")],
  ],
  "a removed file is not there, and its history names the removal": [
    ...[FIRST, SECOND, REMOVED],
    ...([
      [8, 9, {}, NOTHING],
      [8, 9, {}, { revision: 3, sha256: "" }],
    ] as const),
    [10, 11, { do: "write", text: "z", if: 0 }, made(4, "z", 0)],
  ],
  "a change without an answer was made": [
    FIRST,
    [2, null, { do: "append", text: "y" }, null],
    [8, 9, {}, file(2, "xy")],
  ],
  "a change without an answer was not made": [
    FIRST,
    [2, null, { do: "append", text: "y" }, null],
    [8, 9, {}, file(1, "x")],
  ],
  "a condition that does not hold is refused, with what is there": [
    FIRST,
    [2, 3, { do: "write", text: "z", if: 4 }, { refused: true, revision: 1 }],
    [2, 3, { do: "write", text: "z", if: 0 }, { refused: true }],
  ],
};

const UNSOUND: Readonly<Record<string, readonly Reported[]>> = {
  "a stale read": [FIRST, SECOND, [6, 7, {}, file(1, "x")]],
  "a stale listing": [FIRST, SECOND, REMOVED, [8, 9, {}, file(2, "xy")]],
  "one reader after the other, and back": [FIRST, SECOND, [2, 3, {}, file(2, "xy")], [4, 5, {}, file(1, "x")]],
  "the right bytes without a revision": [FIRST, [2, 3, {}, { revision: 0, sha256: sha256Of("x") }]],
  "the right revision with other bytes": [FIRST, [2, 3, {}, file(1, "y")]],
  "a change that names another one as what was there": [FIRST, [2, 5, { do: "write", text: "y" }, made(2, "y", 0)]],
  "a lost change": [FIRST, SECOND, [6, 7, { do: "append", text: "z" }, made(3, "xz", 2)]],
  "two changes of one revision": [
    FIRST,
    [2, 3, { do: "write", text: "y", if: 1 }, made(2, "y", 1)],
    [2, 3, { do: "write", text: "z", if: 1 }, made(2, "z", 1)],
  ],
  "a refusal although the condition holds": [FIRST, [2, 3, { do: "write", text: "z", if: 1 }, { refused: true }]],
  "a refusal that names an older revision": [
    FIRST,
    SECOND,
    [6, 7, { do: "write", text: "z", if: 4 }, { refused: true, revision: 1 }],
  ],
};

for (const [title, calls] of Object.entries(SOUND))
  test(`linearizable: ${title}`, { skip }, () => {
    const { isLinearizable, reasons } = (judge as Judge).judge(historyOf(calls));
    assert(isLinearizable, reasons);
  });

for (const [title, calls] of Object.entries(UNSOUND))
  test(`not linearizable: ${title}`, { skip }, () => {
    const { isLinearizable, reasons } = (judge as Judge).judge(historyOf(calls));
    assert(!isLinearizable);
    assert.match(reasons, /a: NOT linearizable/);
    assert.match(reasons, /impossible: caller \d/);
  });

test("each path is judged by itself, and a path that is not linearizable is reported", { skip }, () => {
  const other = historyOf([FIRST, [2, 3, {}, NOTHING]]).calls.map((call) => ({ ...call, path: "b" }));
  const history = historyOf([FIRST, SECOND]);
  history.calls.push(...other);
  const { isLinearizable, reasons } = (judge as Judge).judge(history);
  assert(!isLinearizable);
  assert.match(reasons, /a: linearizable, 2 calls\nb: NOT linearizable/);
});
