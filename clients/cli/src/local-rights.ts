/** The permissions of local files that the command reads and writes. */
import { execFile } from "node:child_process";
import { chmodSync, chownSync, closeSync, fstatSync, lstatSync, openSync, type Stats, unlinkSync } from "node:fs";
import { realpath, stat } from "node:fs/promises";
import { promisify } from "node:util";
import type { SourceMode } from "@safefile/client/internal/source-mode";
import type { Chain } from "@safefile/client/internal/sync/chain";
import { localAttributesOf } from "@safefile/client/internal/sync/local-attributes";
import { fileOf, type LocalFile } from "@safefile/client/internal/sync/local-tree";
import { asHint } from "#services/model/async/hint.js";
import { modeWithoutGroup } from "#services/model/attributes/acl-text.js";
import { keptMode, shutOutBy } from "#services/model/attributes/umask.js";
import { rawTextOf } from "#services/model/paths/spelling.js";
import { onDisk } from "./names.js";
import { stagedBeside } from "./staged-names.js";

const O_PATH = 0o10000000;

export const UMASK = process.umask();

/** The mode of a new copy: that of its source, but nothing for users whom the umask or `denied` denies reading. */
export const newModeOf = (copied: number, denied = 0): number => copied & ~shutOutBy(UMASK | denied);

/** The mode that a copy of a local file gets, which is narrower if the file has an ACL, and what the copy lacks. */
export async function copiedModeOf(file: Omit<LocalFile, "relative">, signal: AbortSignal) {
  // Resolve symbolic links, so that the attributes are read from the target. That fails for a deleted file behind
  // /dev/fd, so fall back to the given path.
  const real = (await asHint(realpath(onDisk(file.local), "buffer").then(rawTextOf))) ?? file.local;
  const { plainModes, uncopied } = await localAttributesOf([{ ...file, local: real }], signal);
  return { mode: plainModes.get(real) ?? file.mode, uncopied };
}

/** The options that pass on the mode of `local`. Empty unless that is a regular file. */
export async function sourceModeOf(local: string, signal: AbortSignal): Promise<SourceMode> {
  const found = local === "-" ? undefined : await stat(onDisk(local), { bigint: true });
  if (!found?.isFile()) return {};
  return { mode: (await copiedModeOf(fileOf(local, "", found), signal)).mode, keepRights: true };
}

/**
 * The bits that the kernel denies a new file in the place of `file`. They depend on the directory's default ACL, which
 * Node cannot read, so this creates an empty file and looks.
 */
export function deniedBeside(file: string): number {
  const probe = onDisk(stagedBeside(file));
  const fd = openSync(probe, "wx", 0o644);
  try {
    return 0o644 & ~fstatSync(fd).mode;
  } finally {
    closeSync(fd);
    unlinkSync(probe);
  }
}

/** A complete temporary file that is to replace `file`. `mode` is that of its source. */
export interface Replacement {
  readonly staged: string;
  readonly file: string;
  readonly mode: number;
  /** For a file of a tree. */
  readonly chain?: Chain;
}

/** The plain file at `local`, if there is one. */
export function plainFileAt(local: string): Stats | undefined {
  const found = lstatSync(onDisk(local), { throwIfNoEntry: false });
  return found?.isFile() ? found : undefined;
}

/** Whether the file `other` may take the place of `local`, as far as their owners and modes tell. */
export function haveSameRights(local: string, other: string): boolean {
  const [one, two] = [plainFileAt(local), plainFileAt(other)];
  return !one || (one.mode === two?.mode && one.uid === two.uid && one.gid === two.gid);
}

/**
 * Reads the ACLs of many files at once, and returns a function that gives a temporary file the owner, mode and ACL of
 * the file that it replaces. Where one of them cannot be kept, the mode is narrowed, so that nobody gains a right.
 * The function returns the mode if `chain` has narrowed it.
 */
export async function rightsKeeperFor(all: readonly Replacement[]) {
  // The temporary file may have inherited an ACL that the old one lacks.
  const entries = all.flatMap(({ staged, file }) => [staged, file].map((local) => ({ local, mode: 0o777 })));
  const { plainModes } = await localAttributesOf(entries, new AbortController().signal);
  return async ({ staged, file, mode, chain }: Replacement): Promise<number | undefined> => {
    const old = plainFileAt(file);
    const wanted = old ? keptMode(old.mode & 0o777, mode) : newModeOf(mode, deniedBeside(file));
    let bits = chain?.narrowed(wanted, "file") ?? wanted;
    const isNarrowed = bits !== wanted;
    if (!old) {
      chmodSync(onDisk(staged), bits);
      return isNarrowed ? bits : undefined;
    }
    const made = lstatSync(onDisk(staged));
    const hasGroup = made.gid === old.gid || gives(staged, -1, old.gid);
    const mayHaveAcl = plainModes.has(file) || plainModes.has(staged);
    // A copy of the ACL brings the old mode with it, which would expose the new content for a moment.
    if (mayHaveAcl && !(hasGroup && !isNarrowed && (await copiesAcl(file, staged))))
      bits = modeWithoutGroup(bits & (plainModes.get(file) ?? 0o777));
    if (!hasGroup) bits = modeWithoutGroup(bits);
    chmodSync(onDisk(staged), bits);
    if (made.uid !== old.uid) gives(staged, old.uid, -1);
    return isNarrowed ? bits : undefined;
  };
}

/** Only root may give a file away, and some file systems have no owners. */
function gives(local: string, uid: number, gid: number): boolean {
  try {
    chownSync(onDisk(local), uid, gid);
    return true;
  } catch (error) {
    if (["EPERM", "EINVAL", "ENOTSUP", "ENOSYS"].includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
}

/** Node cannot set an ACL, but GNU cp can. It gets descriptors, because an argument must be valid UTF-8. */
async function copiesAcl(from: string, to: string): Promise<boolean> {
  const held: number[] = [];
  try {
    for (const local of [from, to]) held.push(openSync(onDisk(local), O_PATH));
    const names = held.map((fd) => `/proc/${process.pid}/fd/${fd}`);
    await promisify(execFile)("cp", ["--attributes-only", "--preserve=mode", ...names]);
    return true;
  } catch (error) {
    // The code is an errno's name or cp's exit code.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return false;
  } finally {
    for (const fd of held) closeSync(fd);
  }
}
