/**
 * A file name on disk need not be valid UTF-8. The service holds such a name as a string with escapes, called a
 * *spelling* (model/paths/spelling.ts). This file converts between spellings and the raw bytes that the kernel uses.
 */
import fs from "node:fs";
import { promisify } from "node:util";
import { bytesOfSpelling, hasEscapes, spelled } from "../model/paths/spelling.js";

const readDirectory = promisify(fs.readdir);

/** Converts an escaped path to an argument for node:fs. */
export const onDisk = (at: string): string | Buffer => (hasEscapes(at) ? bytesOfSpelling(at) : at);

/** Converts an escaped path to a C string, for a libc call through the FFI library koffi. */
export const cString = (at: string): string | Buffer => (hasEscapes(at) ? bytesOfSpelling(`${at}\0`) : at);

/** Wraps a function of node:fs so that its first argument can be an escaped path. */
export const atPath =
  <Rest extends unknown[], Result>(call: (path: string | Buffer, ...rest: Rest) => Result) =>
  (path: string, ...rest: Rest): Result =>
    call(onDisk(path), ...rest);

/** As `atPath`, for a call with two paths. */
export const atPaths =
  <Result>(call: (source: string | Buffer, target: string | Buffer) => Result) =>
  (source: string, target: string): Result =>
    call(onDisk(source), onDisk(target));

/**
 * Lists a directory as escaped names. Listing as buffers is several times slower than as strings, so that is done only
 * if a name is not valid UTF-8.
 */
export async function spelledNames(at: string): Promise<string[]> {
  const names = await readDirectory(onDisk(at));
  return (names.some(hasEscapes) ? await readDirectory(onDisk(at), "buffer") : names).map((name) => spelled(name));
}

/** As `spelledNames`, on this thread. */
export function spelledNamesSync(at: string): string[] {
  const names = fs.readdirSync(onDisk(at));
  return (names.some(hasEscapes) ? fs.readdirSync(onDisk(at), "buffer") : names).map((name) => spelled(name));
}
