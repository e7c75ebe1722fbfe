import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile, stat, utimes, writeFile } from "node:fs/promises";
import nodePath from "node:path";
import { type TestContext, test } from "node:test";
import type { FileInfo } from "../../../services/model/file-info.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Name } from "../../../services/volume/volume.js";
import { type Core, World } from "../../support/core.js";

const PATH = "f" as FilePath;
/** All texts have the same length, so that only bytes and times tell them apart. */
const textOf = (change: number): string => `text ${String(change).padStart(4, "0")}`;

/** Runs once, after a reader has found the file and before it looks up which revision the file is. */
interface Gap {
  meanwhile: (() => Promise<unknown>) | undefined;
}

async function begin(t: TestContext) {
  const world = await World.start(t);
  const gap: Gap = { meanwhile: undefined };
  const after = async <T>(name: Name, found: T): Promise<T> => {
    const { meanwhile } = gap;
    if (!meanwhile || !name.at.endsWith(`/${PATH}`)) return found;
    gap.meanwhile = undefined;
    await meanwhile();
    return found;
  };
  const reader = await world.core({
    tamper: {
      statAndRead: async () => undefined,
      openRead: async (real, name) => {
        const handle = await real.openRead(name);
        // Keeps the stat from the time of opening, as if the reader had been paused right after it.
        const stats = await handle.stat();
        handle.stat = async () => stats;
        return await after(name, handle);
      },
      stat: async (real, name) => after(name, await real.stat(name)),
    },
  });
  const writers = [await world.core(), await world.core()] as const;
  return { world, reader, writers, gap };
}

async function opened({ files }: Core): Promise<{ info: FileInfo; text: string }> {
  const { handle, info } = await files.open(PATH);
  await using open = handle;
  const bytes = Buffer.alloc(info.sizeBytes);
  await open.read(bytes, 0);
  return { info, text: bytes.toString() };
}

/** Asserts that everything in an answer belongs to the same revision. */
function assertIsRevision(info: FileInfo, revision: number, text: string): void {
  assert.equal(info.externallyChanged, false);
  assert.equal(info.revision, revision);
  assert.deepEqual(Buffer.from(info.sha256 ?? []), createHash("sha256").update(text).digest());
}

for (const changes of [1, 2, 3, 50])
  test(`a file replaced ${changes} times while it is being described is still described as the revision that was found`, async (t) => {
    const { reader, writers, gap } = await begin(t);
    let made = 0;
    const write = async () => {
      const writer = writers[made % 2] as Core;
      await writer.write(PATH, textOf(++made));
    };
    const meanwhile = async () => {
      for (let change = 0; change < changes; change++) await write();
    };
    for (let first = 0; first < 3; first++) await write();

    for (const look of [reader.files.stat, reader.files.peek]) {
      const before = made;
      gap.meanwhile = meanwhile;
      const info = await look.call(reader.files, PATH);
      assert.equal(made, before + changes);
      assert(info);
      assertIsRevision(info, before, textOf(before));
    }
    const before = made;
    gap.meanwhile = meanwhile;
    const { info, text } = await opened(reader);
    assert.equal(made, before + changes);
    assert.equal(text, textOf(before));
    assertIsRevision(info, before, text);
  });

test("a file replaced more often than the reader follows records back is looked up again", async (t) => {
  const { reader, writers, gap } = await begin(t);
  await writers[0].write(PATH, textOf(1));
  gap.meanwhile = async () => {
    for (let change = 2; change <= 300; change++) await writers[0].write(PATH, textOf(change));
  };
  const { info, text } = await opened(reader);
  assert.equal(text, textOf(300));
  assertIsRevision(info, 300, text);
});

test("a file deleted and created again while it is being described is still described as the revision that was found", async (t) => {
  const { reader, writers, gap } = await begin(t);
  await writers[0].write(PATH, textOf(1));
  gap.meanwhile = async () => {
    await writers[1].remove(PATH);
    await writers[0].write(PATH, textOf(3));
    await writers[1].remove(PATH);
  };
  const { info, text } = await opened(reader);
  assert.equal(text, textOf(1));
  assertIsRevision(info, 1, text);
  assert.equal(await reader.files.peek(PATH), undefined);
});

test("an outside change is reported as such, even if the file then looks like an older revision", async (t) => {
  const { world, reader, writers, gap } = await begin(t);
  const live = nodePath.join(world.root, PATH);
  const inodes: bigint[] = [];
  const times: Date[] = [];
  for (let change = 1; change <= 6; change++) {
    await writers[change % 2]?.write(PATH, textOf(change));
    const { ino, mtime } = await stat(live, { bigint: true });
    inodes.push(ino);
    times.push(mtime);
  }
  // ext4 often reuses the inode of the revision before last. Then nothing in the records tells the two apart.
  const older = Math.max(1, inodes.slice(0, -1).lastIndexOf(inodes.at(-1) as bigint) + 1);
  const putBack = async () => {
    await writeFile(live, textOf(older));
    await utimes(live, times[older - 1] as Date, times[older - 1] as Date);
  };
  await putBack();
  const { info, text } = await opened(reader);
  assert.equal(text, textOf(older));
  assert.equal(info.externallyChanged, true);
  assert.equal(info.revision, 0);
  assert.equal((await reader.files.peek(PATH))?.externallyChanged, true);

  // The file is replaced while it is being read: the answer must describe the new revision.
  gap.meanwhile = () => writers[0].write(PATH, textOf(8));
  const next = await opened(reader);
  assert.equal(next.text, textOf(8));
  assertIsRevision(next.info, 8, next.text);
  assert.equal(await readFile(live, "utf8"), textOf(8));
});
