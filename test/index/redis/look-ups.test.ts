import assert from "node:assert/strict";
import { test } from "node:test";
import { LookUps } from "../../../services/index/redis/look-ups.js";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";

const operation = (sequence: number) => `01ARZ3NDEKTSV4RRFFQ69G5FAV.${sequence}`;
const file = (at: number) => `f${at}` as FilePath;

test("I5: of many questions that are sent together, each gets its own answer", async () => {
  const answers = new Map<string, string>();
  for (let at = 0; at < 1_500; at++) {
    if (at % 3 === 0) answers.set(`r:${at}`, operation(at + 1));
    answers.set(`f:${pathHash(file(at))}`, `7 ${operation(10_000 + at)}`);
  }
  const asked: number[] = [];
  const lookUps = new LookUps(async (keys) => {
    asked.push(keys.length);
    return ["ready", ...keys.map((key) => answers.get(key) ?? null)];
  });
  const known = await Promise.all(Array.from({ length: 1_500 }, (_, at) => lookUps.ask(`${at}`, [file(at)])));
  for (const [at, each] of known.entries()) {
    assert.equal(each?.earlier, at % 3 === 0 ? operation(at + 1) : undefined);
    assert.deepEqual([...(each?.heads ?? [])], [[file(at), operation(10_000 + at)]]);
  }
  assert.ok(asked.length < 10 && Math.max(...asked) <= 1_000, `${asked}`);
});
