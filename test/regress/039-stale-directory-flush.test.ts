import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { failNext, failNoMore } from "../support/fs-faults.js";
import { tempVolume } from "../support/volume.js";

// Importing the faults first makes the calls fail that the volume's modules import.
const { PosixVolume } = await import("../../services/volume/posix.js");

/** As Node names it. */
const ESTALE = "Unknown system error -116";

// A file server says ESTALE, and GlusterFS also ENOENT, when another host has replaced the open directory.
for (const [kind, code, ends] of [
  ["network", ESTALE, false],
  ["network", "ENOENT", false],
  ["network", "EIO", true],
  ["local", ESTALE, true],
] as const)
  test(`I10: a flush of a directory that meets ${code === ESTALE ? "ESTALE" : code} on a ${kind} volume ${ends ? "ends the incarnation" : "is repeated"}`, async (t) => {
    const cleanup = Cleanup.of(t);
    t.after(failNoMore);
    const left: unknown[] = [];
    const volume = await PosixVolume.open(await tempVolume(cleanup), kind, (error) => left.push(error));
    cleanup.defer(() => volume.close());
    const directory = volume.control("flushed");
    await volume.makeDirectory(directory);
    // Twice, and each must be met: only a flush that succeeds may end the call well.
    const fault = failNext("fsync", /\/flushed$/, 2, code);
    const flush = volume.syncDirectory(directory);
    await (ends ? assert.rejects(flush) : flush);
    assert.deepEqual([left.length, fault.left], ends ? [1, 1] : [0, 0]);
  });
