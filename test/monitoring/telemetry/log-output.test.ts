import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { asHint } from "../../../services/model/async/hint.js";
import { LogOutput } from "../../../services/monitoring/telemetry/log-output.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";

const LINE = `${"x".repeat(999)}\n`;

/** A log that goes to a FIFO, whose reader can stop, leave and come back. */
async function piped(t: TestContext) {
  const fifo = `${await tempDir(Cleanup.of(t))}/fifo`;
  execFileSync("mkfifo", [fifo]);
  const open = (flags: number): number => openSync(fifo, flags | constants.O_NONBLOCK);
  let reader = open(constants.O_RDONLY);
  const fd = open(constants.O_WRONLY);
  t.after(() => [reader, fd].map((each) => closeSync(each)));
  const output: LogOutput = new LogOutput({ fd }, (dropped) => output.write(`dropped ${dropped}\n`));
  let text = "";
  const read = (): string[] => {
    const bytes = Buffer.alloc(65_536);
    text += bytes.toString("utf8", 0, asHint(() => readSync(reader, bytes)) ?? 0);
    return text.split("\n").slice(0, -1);
  };
  return {
    output,
    read,
    hasText: () => text !== "",
    leave: () => closeSync(reader),
    comeBack: () => (reader = open(constants.O_RDONLY)),
  };
}

test("lines for a full disk are dropped and counted, also at the exit", async (t) => {
  const fd = openSync("/dev/full", "w");
  t.after(() => closeSync(fd));
  const output = new LogOutput({ fd }, () => assert.fail("nothing was written"));
  for (let at = 0; at < 3; at++) output.write(LINE);
  output.flushSync();
  await eventually(() => assert.equal(output.dropped, 3));
});

test("a reader that pauses gets each line whole, up to a limit, and then the count of the others", async (t) => {
  const { output, read } = await piped(t);
  for (let at = 0; at < 2_000; at++) output.write(LINE);
  const { dropped } = output;
  assert(dropped > 900 && dropped < 1_000, `${dropped}`);
  await eventually(() => assert.equal(read().at(-1), `dropped ${dropped}`));
  assert.deepEqual(read().slice(0, -1), Array(2_000 - dropped).fill(LINE.trim()));
});

test("a line that was cut off is not joined to the next one", async (t) => {
  const { output, read, hasText, leave, comeBack } = await piped(t);
  output.write(`${"x".repeat(500_000)}\n`);
  await eventually(() => assert(read().length === 0 && hasText()));
  leave();
  await eventually(() => assert.equal(output.dropped, 1));
  comeBack();
  output.write("next\n");
  await eventually(() => assert.deepEqual(read().slice(1), ["next", "dropped 1"]));
});
