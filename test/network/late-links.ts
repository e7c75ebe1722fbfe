/** A new file whose link reaches the file server, which links by file handle, while another host fences it. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { open, readFile } from "node:fs/promises";
import { basename } from "node:path";
import { mock } from "node:test";
import { promisify } from "node:util";
import type { OperationId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { unless, type Volume } from "../../services/volume/volume.js";
import { outcomeOf } from "../locks/client-locks/deposed.js";
import { toWrite } from "../support/core.js";
import type { Pair } from "./cases.js";

const CALLS = ["rename", "stat", "createWith", "unlink", "link", "peek"] as const;

/** Begins a create at `one`, and holds it between the lookup of its staged name and its link. */
async function holdCreate({ one, tamper, roots }: Pair, path: FilePath) {
  const held = Promise.withResolvers<{ operation: OperationId; send(): Promise<unknown> }>();
  const answered = Promise.withResolvers<void>();
  tamper.link = async (real, source, target) => {
    if (!source.controlPath?.startsWith("staging/")) return await real.link(source, target);
    const staged = await open(`${roots[0]}/.safefile/${source.controlPath}`);
    const byHandle = ["-L", `/proc/${process.pid}/fd/${staged.fd}`, `${roots[0]}/${path}`];
    let isLinked = false;
    const send = () =>
      promisify(execFile)("ln", byHandle).then(
        () => (isLinked = true),
        () => undefined,
      );
    held.resolve({ operation: source.controlPath.split("/").at(-1) as OperationId, send });
    await answered.promise;
    await unless(["ESTALE", "ENOENT"], staged.close());
    if (!isLinked) await real.link(source, target);
  };
  const outcome = outcomeOf(one, { intents: [toWrite(path, "new", { ifRevision: 0 })] });
  const { operation, send } = await held.promise;
  delete tamper.link;
  /** Lets the writer go on, and gives its outcome. */
  const resume = () => {
    answered.resolve();
    return outcome;
  };
  return { operation, send, resume };
}

/** Runs `event` ahead of the call number `at` to `volume`. */
function interrupt(volume: Volume, at: number, event: () => Promise<void>) {
  let calls = 0;
  const mocks = CALLS.map((call) => {
    const real = volume[call] as (...values: unknown[]) => Promise<unknown>;
    return mock.method(volume, call, async (...values: unknown[]) => {
      if (calls++ === at) await event();
      return await real.apply(volume, values);
    });
  });
  return {
    hasRun: () => calls > at,
    [Symbol.dispose]() {
      for (const each of mocks) each.mock.restore();
    },
  };
}

/** What happens after the link, while the fence waits. */
const SEQUELS = ["the writer stays frozen", "the writer ends", "the writer ends and replaces the file"] as const;

async function race(pair: Pair, path: FilePath, at: number, sequel: (typeof SEQUELS)[number]) {
  const { one, other, roots } = pair;
  const { operation, send, resume } = await holdCreate(pair, path);
  let content = "new";
  const arrive = async () => {
    await send();
    if (sequel === "the writer stays frozen" || (await resume()) !== "OK" || sequel === "the writer ends") return;
    content = "replaced";
    await one.write(path, content);
  };
  let isInTime: boolean;
  let resolution: string;
  {
    using interrupted = interrupt(other.volume, at, arrive);
    resolution = await other.resolver.fence(operation);
    isInTime = interrupted.hasRun();
  }
  if (!isInTime) await arrive();
  const outcome = await resume();
  await other.volume.refresh(path);
  const found = await unless(["ENOENT"], readFile(`${roots[1]}/${path}`, "utf8"));
  const about = `the link comes before call ${at}, and ${sequel}`;
  const expected = resolution === "COMMITTED" ? ["OK", content] : ["LOCK_FENCED", undefined];
  assert.deepEqual([outcome, found], expected, `${resolution}: ${about}`);
  assert.equal(await other.resolver.fence(operation), resolution, about);
  assert.equal(await other.resolver.hasCommitted(operation), resolution === "COMMITTED", about);
  assert(isInTime || resolution === "STOPPED", about);
  return { isInTime, resolution };
}

export const LATE_LINK_CASES: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  async "I3, I5: a link that meets a fence has one outcome, and none lands after the fence"(pair) {
    await pair.one.write("d/first", "makes the directory");
    for (const [index, sequel] of SEQUELS.entries()) {
      const resolutions = new Set<string>();
      for (let at = 0, isInTime = true; isInTime; at++) {
        const result = await race(pair, `d/${index}.${at}` as FilePath, at, sequel);
        resolutions.add(result.resolution);
        isInTime = result.isInTime;
      }
      assert.deepEqual([...resolutions], ["COMMITTED", "STOPPED"], sequel);
    }
  },

  async "I10: a writer that is fenced before it has flushed its file goes on serving"({ one, other, tamper }) {
    for (const sizeBytes of [10, 2_000_000]) {
      await one.write("file", "first");
      tamper.create = async (real, name, mode) => {
        const file = await real.create(name, mode);
        if (!name.controlPath?.startsWith("staging/")) return file;
        delete tamper.create;
        const sync = file.sync.bind(file);
        file.sync = async () => {
          await other.resolver.fence(basename(name.at) as OperationId);
          await sync();
        };
        return file;
      };
      assert.equal(await outcomeOf(one, { intents: [toWrite("file", "x".repeat(sizeBytes))] }), "LOCK_FENCED");
    }
    await one.write("file", "last");
  },

  async "I7: a replica that dies while it fences a create leaves the outcome to the next"(pair) {
    const { one, other } = pair;
    await one.write("d/first", "makes the directory");
    for (const isLinked of [false, true])
      for (let at = 0, hasDied = true; hasDied; at++) {
        const path = `d/${isLinked}.${at}` as FilePath;
        const { operation, send, resume } = await holdCreate(pair, path);
        {
          using interrupted = interrupt(other.volume, at, () => Promise.reject(new Error("killed")));
          await other.resolver.fence(operation).catch((error: Error) => assert.equal(error.message, "killed"));
          hasDied = interrupted.hasRun();
        }
        if (isLinked) await send();
        const resolution = await other.resolver.fence(operation);
        const outcome = await resume();
        const revision = (await other.files.peek(path))?.revision;
        const expected = resolution === "COMMITTED" ? ["OK", 1] : ["LOCK_FENCED", undefined];
        assert.deepEqual([outcome, revision], expected, `${resolution} after a death at call ${at}`);
      }
  },
};
