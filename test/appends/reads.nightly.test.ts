/** Each way in which an open log can differ from the revision that a read has announced. */
import assert from "node:assert/strict";
import { appendFileSync, globSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { ContentSender } from "../../services/api/content-sender.js";
import type { StateDependencies } from "../../services/read/query/state/dependencies.js";
import { Entries } from "../../services/read/query/state/entries.js";
import type { StateScope } from "../../services/read/query/state/scope.js";
import type { Handle, Name } from "../../services/volume/volume.js";
import type { Tamper } from "../support/core.js";
import { LOG } from "../write/pipeline/queued.js";
import { append, withLog } from "./fixture.js";

/** Four chunks of a download. */
const OLD = "an old line\n".repeat(80_000);
const LINE = `${"new ".repeat(100)}\n`;
const TEXT = OLD + LINE;

async function begin(t: TestContext, volumeKind: "local" | "network" = "local") {
  /** Changes what reads of the live file return, through the page cache or past it. */
  const seen: Partial<Record<"cached" | "direct", (bytes: Uint8Array) => number>> = {};
  const wrapped = (file: Handle, name: Name, how: keyof typeof seen): Handle => {
    const read: Handle["read"] = (into, at) => file.read(into, at).then((n) => seen[how]?.(into.subarray(0, n)) ?? n);
    return "path" in name ? Object.assign(Object.create(file), { read, readCached: undefined }) : file;
  };
  const tamper: Tamper = {
    openRead: async (real, name) => wrapped(await real.openRead(name), name, "cached"),
    openFollowed: async (real, name) => wrapped(await real.openFollowed(name), name, "direct"),
  };
  const { world, core, file } = await withLog(t, { tamper, config: { volumeKind, compactBytesPerSecond: 0 } });
  const reset = () => core.write(LOG, OLD).then(() => append(core, LINE));
  await reset();
  /** Runs the first of `steps` after the header, and the others after one chunk each. */
  const read = async (steps: (() => unknown)[] = [], offset = 0): Promise<string> => {
    const sender = new ContentSender("volume", core.files, core.revisions, core.store);
    let text = "";
    for await (const { part } of await sender.live({ path: LOG, offset, limit: 0 })) {
      if (part.case === "chunk") text += Buffer.from(part.value.data);
      await steps.shift()?.();
    }
    return text;
  };
  const damageStore = (): void => {
    for (const name of globSync(`${world.root}/.safefile/objects/*/*`)) writeFileSync(name, "#", { flag: "r+" });
  };
  return { core, file, seen, reset, read, damageStore };
}

const zeros = (bytes: Uint8Array): number => bytes.fill(0).length;
const wait = (): void => undefined;

test("I2: a read gives its revision, whatever happens to the log meanwhile", async (t) => {
  const { core, file, reset, read } = await begin(t);
  const events = {
    truncation: [() => truncateSync(file)],
    "truncation and new lines": [wait, () => writeFileSync(file, "x".repeat(TEXT.length + 1))],
    "truncation beside a writer without O_APPEND": [() => [0, 2 ** 20].map((size) => truncateSync(file, size))],
    "a foreign line": [() => appendFileSync(file, "a\n")],
    rotation: [() => renameSync(file, `${file}.1`), () => append(core, "a\n")],
    compaction: [() => append(core, "a\n"), () => core.history.settle(undefined)],
  };
  for (const [name, steps] of Object.entries(events))
    await t.test(name, async () => {
      for (const offset of [0, 5]) {
        await reset();
        assert.ok((await read([...steps], offset)) === TEXT.slice(offset));
      }
    });
});

for (const [name, stale] of Object.entries({ page: zeros, size: () => 0 }))
  test(`I2: a stale ${name} of a shared log does not reach a reader`, async (t) => {
    const { seen, read } = await begin(t, "network");
    assert.ok((await read([() => Object.assign(seen, { cached: stale, direct: stale })])) === TEXT);
  });

test("I9: wrong bytes are damage only if a second read confirms them", async (t) => {
  const { core, seen, read } = await begin(t);
  seen.cached = zeros;
  await assert.rejects(read(), { reason: "PRECONDITION_FAILED" });
  seen.direct = zeros;
  await assert.rejects(read(), { reason: "REVISION_CORRUPT" });
  await core.write(LOG, OLD.slice(0, 100_000));
  await assert.rejects(read(), { reason: "REVISION_CORRUPT" });
  delete seen.direct;
  assert.ok((await read()) === OLD.slice(0, 100_000));
});

test("the truncation of a log that is no revision ends its read as a conflict", async (t) => {
  const { file, read } = await begin(t);
  appendFileSync(file, "a\n");
  await assert.rejects(read([() => truncateSync(file)]), { reason: "PRECONDITION_FAILED", message: /read it again/ });
});

test("I18: a shared log is read from its file if the store is damaged", async (t) => {
  const { read, damageStore } = await begin(t, "network");
  damageStore();
  assert.ok((await read()) === TEXT);
});

test("I18: a state reads a log again that is truncated while the store is damaged", async (t) => {
  const { core, file, seen, damageStore } = await begin(t);
  damageStore();
  seen.cached = ({ length }) => {
    delete seen.cached;
    writeFileSync(file, "short\n");
    return length;
  };
  const scope = { targets: [LOG], fixed: [LOG], request: { withContents: true } } as unknown as StateScope;
  const call = { signal: t.signal, reserve: async () => undefined, admit: wait };
  const entries = new Entries(core as unknown as StateDependencies, scope, call);
  await entries.readLive(undefined);
  assert.equal(Buffer.from(entries.found.get(LOG)?.bytes ?? []).toString(), "short\n");
});
