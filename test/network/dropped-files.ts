/** Renames that come too late, while another program on their host reads the file for just a moment. */
import assert from "node:assert/strict";
import { open, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { basename } from "node:path";
import { mock } from "node:test";
import type { OperationId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { type Name, unless } from "../../services/volume/volume.js";
import { type Core, refusal, toRemove, toWrite } from "../support/core.js";
import { eventually } from "../support/eventually.js";
import type { Pair } from "./cases.js";

const FILE = "d/file" as FilePath;

/**
 * Runs `overtake` right before the first rename of `one` onto the file. The reader has the file open from before that,
 * and closes it as soon as the rename has returned.
 */
function overtaken({ roots }: Pair, overtake: (source: Name) => Promise<unknown>): Disposable {
  const { rename } = PosixVolume.prototype;
  const mocked = mock.method(PosixVolume.prototype, "rename", async function (this: PosixVolume, source, target) {
    if (!target.at.endsWith("/file")) return await rename.call(this, source, target);
    mocked.mock.restore();
    const reader = await open(`${roots[0]}/${FILE}`);
    try {
      // As any publisher but the first does. This host then has the name in its cache.
      await this.stat(source);
      await overtake(source);
      await rename.call(this, source, target);
    } finally {
      await unless(["ESTALE", "ENOENT"], reader.close());
      await eventually(async () => assert(!(await readdir(`${roots[0]}/d`)).some((name) => name.startsWith(".nfs"))));
    }
  } as typeof rename);
  return { [Symbol.dispose]: () => mocked.mock.restore() };
}

async function assertHolds({ one, other, roots }: Pair, content: string, revision: number): Promise<void> {
  for (const [at, core] of [one, other].entries()) {
    await core.volume.refresh(FILE);
    assert.equal(await readFile(`${roots[at]}/${FILE}`, "utf8"), content);
    assert.equal((await stat(`${roots[at]}/${FILE}`)).mode & 0o777, 0o640);
    const { revision: found, externallyChanged } = await core.files.stat(FILE);
    assert.deepEqual([found, externallyChanged], [revision, false]);
  }
}

const begin = (core: Core) => core.changeAll([{ ...toWrite(FILE, "first"), mode: 0o640 }]);

export const DROPPED_FILE_CASES: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  async "I2: a file outlasts a short read and the second publisher of its transaction"(pair) {
    const { one, other } = pair;
    await begin(one);
    await one.write("other", "to be deleted");
    using _late = overtaken(pair, ({ controlPath }) =>
      other.resolver.finish(controlPath?.split("/")[1] as OperationId),
    );
    // A deletion is published later. A second write would refresh this host's cache of the transaction's directory.
    await one.changeAll([toWrite(FILE, "acknowledged"), toRemove("other")]);
    await assertHolds(pair, "acknowledged", 2);
  },

  async "I2: a file outlasts a short read and a fenced writer"(pair) {
    const rival = await pair.rival();
    await begin(pair.one);
    using _late = overtaken(pair, () => rival.write(FILE, "acknowledged"));
    assert.equal((await refusal(pair.one.write(FILE, "fenced"))).reason, "LOCK_FENCED");
    await assertHolds(pair, "acknowledged", 2);
  },

  async "I4: a file without a revision outlasts a short read and a fenced writer"(pair) {
    const { one, other, roots } = pair;
    await one.write("d/first", "makes the directory");
    await writeFile(`${roots[0]}/${FILE}`, "from outside");
    using _late = overtaken(pair, ({ controlPath }) => other.resolver.fence(basename(controlPath!) as OperationId));
    assert.equal((await refusal(one.write(FILE, "fenced"))).reason, "LOCK_FENCED");
    assert.equal(await readFile(`${roots[1]}/${FILE}`, "utf8"), "from outside");
  },

  async "I1: a deletion outlasts a short read and a fenced writer"(pair) {
    const rival = await pair.rival();
    await begin(pair.one);
    using _late = overtaken(pair, () => rival.remove(FILE));
    assert.equal((await refusal(pair.one.write(FILE, "fenced"))).reason, "LOCK_FENCED");
    assert.deepEqual(await pair.other.volume.listLive("d" as FilePath), []);
  },
};
