import assert from "node:assert/strict";
import fs from "node:fs";
import type { FileCalls } from "../../../services/volume/calls.js";
import { PosixHandle } from "../../../services/volume/handle.js";
import { pool } from "../../../services/volume/pool.js";
import { toStat } from "../../../services/volume/stat.js";
import type { Handle, Name } from "../../../services/volume/volume.js";
import type { Tamper } from "../../support/core.js";

const calls: FileCalls = {
  ...pool,
  read: async (fd, into, position) => fs.readSync(fd, into, 0, into.length, position),
  fstat: async (fd) => toStat(fs.fstatSync(fd, { bigint: true })),
  close: async (fd) => fs.closeSync(fd),
};

const open = async (_real: unknown, { at }: Name): Promise<Handle> =>
  new PosixHandle(calls, fs.openSync(at, "r"), assert.ifError, true);

/**
 * Reads the real files without the trips to a thread, which take most of the time of a test that reads little, often.
 */
export const DIRECT_READS: Tamper = {
  openRead: open,
  openFollowed: open,
  readPiece: async (_real, { at }, sizeBytes, position) => fs.readFileSync(at).subarray(position, position + sizeBytes),
  isThere: async (_real, { at }) => fs.existsSync(at),
  list: async (_real, { at }) => (fs.existsSync(at) ? fs.readdirSync(at) : undefined),
  stat: async (_real, { at }) => (fs.existsSync(at) ? toStat(fs.lstatSync(at, { bigint: true })) : undefined),
};
