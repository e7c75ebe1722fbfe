import assert from "node:assert/strict";
import { test } from "node:test";
import type { Volume } from "../../services/volume/volume.js";
import { Cleanup } from "../support/cleanup.js";
import { failNext, failNoMore } from "../support/fs-faults.js";
import { tempVolume } from "../support/volume.js";

// Importing the faults first makes the calls fail that the volume's modules import.
const { PosixVolume } = await import("../../services/volume/posix.js");

const BYTES = Buffer.from("content");

/** What is done with a file before its close fails, and whether the failed close may then lose data. */
const USES: Readonly<Record<string, { readonly mayLose: boolean; readonly use: (volume: Volume) => Promise<void> }>> = {
  "was only read": {
    mayLose: false,
    async use(volume) {
      await using handle = await volume.openRead(volume.control("f"));
      await handle.inspect(BYTES.length);
    },
  },
  "was read to be copied": {
    mayLose: false,
    async use(volume) {
      await using copy = await volume.create(volume.control("copy"));
      await copy.copyFrom(volume.control("f"));
      await copy.sync();
    },
  },
  "was read to be kept": {
    mayLose: false,
    use: (volume) => volume.copyDurably(volume.control("f"), volume.control("kept")),
  },
  "is a directory": { mayLose: false, use: (volume) => volume.syncDirectory(volume.control("")) },
  "was written and flushed": {
    mayLose: false,
    use: (volume) => volume.createWith(volume.control("new"), "new", true),
  },
  "was written and not flushed": {
    mayLose: true,
    use: (volume) => volume.createWith(volume.control("new"), "new", false),
  },
  "was written again after the flush": {
    mayLose: true,
    async use(volume) {
      await using handle = await volume.openWrite(volume.control("f"));
      await handle.sync();
      await handle.truncate(0);
    },
  },
  "may hold what an earlier handle wrote": {
    mayLose: true,
    async use(volume) {
      await using handle = await volume.openWrite(volume.control("f"));
      await handle.stat();
    },
  },
};

for (const kind of ["local", "network"] as const)
  for (const [what, { mayLose, use }] of Object.entries(USES))
    test(`I10: a failed close of a file that ${what} ${mayLose ? "ends" : "does not end"} the incarnation on a ${kind} volume`, async (t) => {
      const cleanup = Cleanup.of(t);
      t.after(failNoMore);
      const left: unknown[] = [];
      const volume = await PosixVolume.open(await tempVolume(cleanup), kind, (error) => left.push(error));
      cleanup.defer(() => volume.close());
      await volume.createWith(volume.control("f"), BYTES.toString(), true);
      const fault = failNext("close", /\.safefile(\/\w+)?$/, 10);
      await use(volume);
      assert(fault.left < 10, "nothing failed, so nothing was tested");
      assert.equal(left.length > 0, mayLose);
    });
