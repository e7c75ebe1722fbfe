import { stat } from "node:fs/promises";
import path from "node:path";
import { CliError, EXIT } from "../failure.js";
import type { Output } from "../output.js";
import { renameBoundaries } from "./boundaries.js";
import { type Check, type Examined, examine, type Verdict } from "./check.js";
import { clockSkew, timestamps } from "./clock.js";
import { directoryExclusive } from "./directories.js";
import { syncDirectory, syncFile } from "./durability.js";
import { inodes, largeFiles } from "./inode.js";
import { mountCheck } from "./mount.js";
import { caseSensitive, createExclusive, linkExclusive, modeBits, unicodeNames } from "./names.js";
import { kernelCheck, libcCheck, procFd, replicaStart } from "./platform.js";
import { reflink } from "./reflink.js";
import { replicaWrites } from "./rehearsal.js";
import { openReader, renameAtomic, renameSource } from "./rename.js";
import { Scratch } from "./scratch.js";
import { space } from "./space.js";

/** All checks in the order of the output. Those on which safety depends come first. */
export const CHECKS: readonly Check[] = [
  renameAtomic,
  renameSource,
  createExclusive,
  linkExclusive,
  directoryExclusive,
  openReader,
  replicaWrites,
  syncFile,
  syncDirectory,
  inodes,
  timestamps,
  caseSensitive,
  unicodeNames,
  modeBits,
  largeFiles,
  reflink,
  clockSkew,
  mountCheck(),
  renameBoundaries,
  space,
  kernelCheck(),
  procFd,
  libcCheck(),
  replicaStart,
];

const MARKS: Readonly<Record<Verdict, string>> = { ok: "ok  ", warn: "WARN", fail: "FAIL" };

/** `doctor DIR`. Returns true when no check failed. */
export async function doctor(dir: string, output: Output, checks: readonly Check[] = CHECKS): Promise<boolean> {
  const volume = path.resolve(dir);
  if (!(await stat(volume)).isDirectory()) throw new CliError(`${volume} is not a directory`, EXIT.usage);
  await using scratch = await Scratch.make(volume);
  const found: Examined[] = [];
  for (const check of checks) {
    const examined = await examine(check, scratch);
    found.push(examined);
    // In text mode, print each result at once, because a check may take a second. With --json, all results are printed
    // as one document at the end.
    if (!output.json) await show(examined, output);
  }
  const number = (result: Verdict) => found.filter((examined) => examined.result === result).length;
  const failed = number("fail");
  await output.result(
    { dir: volume, result: failed > 0 ? "fail" : number("warn") > 0 ? "warn" : "ok", checks: found },
    "",
    `${volume}: ${number("ok")} ok, ${number("warn")} warnings, ${failed} failed. ${conclusion(failed, number("warn"))}`,
  );
  return failed === 0;
}

function conclusion(failed: number, warned: number): string {
  if (failed > 0) return "Do not use it as a volume.";
  return warned > 0 ? "It can be a volume, with the limits that the warnings name." : "It can be a volume.";
}

async function show({ result, name, seen, follows }: Examined, output: Output): Promise<void> {
  await output.item({}, `${MARKS[result]}  ${name.padEnd(20)}${seen}`);
  await output.item({}, `      ${"".padEnd(20)}${follows}`);
}
