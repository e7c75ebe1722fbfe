import fs from "node:fs";
import { lstat, mkdir, readFile, readlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { setXattr } from "../../services/volume/native.js";
import { contentOf } from "../crash/content.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { readXattrs } from "../support/rights.js";
import type { Operation } from "./operations.js";
import type { Site } from "./site.js";

/** What is at a name: a file as a caller and `ls` see it, a directory, or nothing. */
export type Held = "nothing" | "directory" | HeldFile;

export interface HeldFile {
  /** For a symbolic link, its target. */
  readonly bytes: Buffer;
  readonly isLink?: boolean;
  readonly mode: number;
  /** Whether the file still has the extended attribute that `prepare` gave it. */
  readonly kept: boolean;
}

export const link = (target: string): HeldFile => ({
  bytes: Buffer.from(target),
  isLink: true,
  mode: 0o777,
  kept: false,
});

export const bytesOf = (held: Held): Buffer => (typeof held === "object" ? held.bytes : Buffer.alloc(0));

const XATTR = "user.kept";
const KEPT = Buffer.from("bit for bit");
/**
 * The size of files that `prepare` writes directly to the volume, so that the first revision of each comes from
 * outside.
 */
const OUTSIDE_BYTES = 300;
const open = promisify(fs.open);
const close = promisify(fs.close);

/** Puts into a directory what `operation` expects: files with a history, a mode and an extended attribute. */
export async function prepare(site: Site, directory: string, operation: Operation): Promise<void> {
  await mkdir(path.join(site.volume, directory));
  const give = () => giveToOrdinaryUser(path.join(site.volume, directory));
  give();
  for (const [name, held] of Object.entries(operation.before)) {
    const at = path.join(site.volume, directory, name);
    if (held === "nothing") continue;
    await mkdir(held === "directory" ? at : path.dirname(at), { recursive: true });
    give();
    if (held === "directory") continue;
    if (held.isLink) {
      await site.survivor.link(`${directory}/${name}`, operation.prepare ? "base" : held.bytes);
      continue;
    }
    await writeFile(at, contentOf("outside", OUTSIDE_BYTES), { mode: 0o600 });
    give();
    const fd = await open(at, "r+");
    await setXattr(fd, XATTR, KEPT);
    await promisify(fs.fchmod)(fd, held.mode);
    await close(fd);
    const bytes = operation.prepare ? contentOf("base", OUTSIDE_BYTES) : held.bytes;
    await site.survivor.write(`${directory}/${name}`, bytes);
  }
  await operation.prepare?.(site, directory);
}

/** Reads directly from the volume what is at each of `names`. */
export async function look(site: Site, directory: string, names: readonly string[]): Promise<Record<string, Held>> {
  const found: Record<string, Held> = {};
  for (const name of names) found[name] = await lookAt(path.join(site.volume, directory, name));
  return found;
}

async function lookAt(at: string): Promise<Held> {
  try {
    const stats = await lstat(at);
    if (stats.isDirectory()) return "directory";
    if (stats.isSymbolicLink()) return link(await readlink(at));
    const xattrs = await readXattrs(at, XATTR);
    return {
      bytes: await readFile(at),
      mode: stats.mode & 0o7777,
      kept: xattrs.some(([, value]) => KEPT.equals(value)),
    };
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return "nothing";
    throw error;
  }
}

export function isHeld(found: Readonly<Record<string, Held>>, wanted: Readonly<Record<string, Held>>): boolean {
  return Object.entries(wanted).every(([name, held]) => isSame(found[name], held));
}

const isSame = (found: Held | undefined, wanted: Held): boolean =>
  typeof found === "object" && typeof wanted === "object"
    ? found.bytes.equals(wanted.bytes) &&
      found.mode === wanted.mode &&
      found.kept === wanted.kept &&
      found.isLink === wanted.isLink
    : found === wanted;

/** The files as text for the message of a failure. */
export const show = (held: Readonly<Record<string, Held>>): string =>
  Object.entries(held)
    .map(([name, each]) =>
      typeof each === "object"
        ? `${name}: ${each.bytes.length} bytes ${JSON.stringify(each.bytes.subarray(0, 20).toString())}, mode ${each.mode.toString(8)}, xattr ${each.kept}`
        : `${name}: ${each}`,
    )
    .join("; ");
