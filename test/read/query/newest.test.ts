import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { type Core, World } from "../../support/core.js";

const PATH = "f" as FilePath;

async function newestOf({ revisions }: Core): Promise<string | undefined> {
  const { revisions: newest } = await revisions.page(PATH, 0, 1);
  return newest[0] && `${newest[0].revision} ${newest[0].kind}`;
}

/** A writer that stops forever at its first rename to a name that matches `leadsTo`. */
async function writerThatStops(world: World, leadsTo: RegExp): Promise<{ writer: Core; stopped: Promise<void> }> {
  const stopped = Promise.withResolvers<void>();
  const writer = await world.core({
    tamper: {
      rename: async (real, from, to) => {
        if (!leadsTo.test(to.at)) return real.rename(from, to);
        stopped.resolve();
        return new Promise(() => undefined);
      },
    },
  });
  return { writer, stopped: stopped.promise };
}

test("after a revision list has shown a deletion, the file is gone for that reader, even if the writer has not removed it yet", async (t) => {
  const world = await World.start(t);
  const reader = await world.core();
  const { writer, stopped } = await writerThatStops(world, /committed\/.*\/d0\//);
  await writer.write(PATH, "text");
  assert.equal((await reader.files.peek(PATH))?.revision, 1);
  void writer.remove(PATH).catch(() => undefined);
  await stopped;
  assert.equal((await reader.files.peek(PATH))?.revision, 1);
  assert.equal(await newestOf(reader), "2 DELETE");
  assert.equal(await reader.files.peek(PATH), undefined);
});

test("a committed change is listed as the newest, even if its replica is declared dead while the list is read", async (t) => {
  const world = await World.start(t);
  const survivor = await world.core();
  let dead: Core | undefined;
  const reader = await world.core({
    tamper: {
      stat: async (real, name) => {
        // The reader has seen the baton and now checks whether its owner's staged name still exists.
        const owner = dead;
        if (owner && name.at.includes("staging/")) {
          dead = undefined;
          await survivor.survivor.end(owner.incarnation.id);
        }
        return real.stat(name);
      },
    },
  });
  await survivor.write(PATH, "one");
  const { writer, stopped } = await writerThatStops(world, /batons\/.*\.(\S+)\.\1$/);
  void writer.write(PATH, "two").catch(() => undefined);
  await stopped;
  dead = writer;
  assert.equal(await newestOf(reader), "2 WRITE");
});
