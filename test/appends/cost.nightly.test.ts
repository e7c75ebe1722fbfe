import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { schema } from "../../services/config/config.js";
import { policy, prune } from "../history/kept.js";
import { Fixture } from "../mirror/fixture.js";
import { append } from "./fixture.js";

const ROUNDS = 3;
const LINE_BYTES = 16 * 1024;

/** The bytes that this process has read and written. */
const moved = (): number[] => readFileSync("/proc/self/io", "utf8").match(/\d+/g)!.slice(0, 2).map(Number);

/** Two replicas with a mirror. `round` appends at both in turn, and then compacts and ships the history. */
async function start(t: TestContext) {
  const fixture = await Fixture.start(t);
  const { inlineBytesMax, segmentBytesMax } = schema.parse({});
  const options = { config: { inlineBytesMax, segmentBytesMax } };
  const [one, other] = [await fixture.member(options), await fixture.member(options)];
  const round = async (lines: number, lineBytes = LINE_BYTES): Promise<void> => {
    for (let line = 0; line < lines; line++)
      assert.ok((await append(line % 8 < 4 ? one : other, randomBytes(lineBytes / 2).toString("hex"))).inPlace);
    await one.history.settle(undefined);
    await one.history.compact();
    await one.ship();
  };
  return { one, round };
}

test("appends, their compaction and their shipping move fewer bytes than the log has", async (t) => {
  const { one, round } = await start(t);
  const sizeBytes = 8 << 20;
  await one.write("log", randomBytes(sizeBytes));
  await round(8, 64);
  const before = moved();
  for (let done = 0; done < ROUNDS; done++) await round(8, 64);
  const cost = moved().map((bytes, at) => bytes - before[at]!);
  t.diagnostic(`read and written: ${cost} bytes`);
  assert.ok(Math.max(...cost) < sizeBytes);
});

test("ten times the appends cost at most twelve times the bytes, with compaction, retention and the mirror", async (t) => {
  const costOf = async (lines: number): Promise<number[]> => {
    const { one, round } = await start(t);
    const before = moved();
    for (let done = 0; done < ROUNDS; done++) await round(lines);
    await one.history.setPolicies(() => [policy({ last: 2 })]);
    assert.ok((await prune(one)).revisionsRemoved > 0);
    await one.ship();
    return moved().map((bytes, at) => bytes - before[at]!);
  };
  const [few, many] = [await costOf(8), await costOf(80)];
  const ratios = many.map((bytes, at) => bytes / few[at]!);
  t.diagnostic(`read and written: ${few} and ${many} bytes, ${ratios.map((ratio) => ratio.toFixed(1))} times`);
  assert.ok(Math.max(...ratios) <= 12);
});
