import { lstatSync } from "node:fs";
import { readdir, stat as statOf } from "node:fs/promises";
import path from "node:path";
import type { LeftOut } from "./left-out.js";
import { localReason } from "./local-reason.js";
import { shownName, textOfName } from "./names.js";

/** A regular file on this machine. */
export interface LocalFile {
  readonly local: string;
  /** The path below the target, in NFC, with "/" between names. */
  readonly relative: string;
  readonly sizeBytes: number;
  /** Permission bits. */
  readonly mode: number;
  readonly mtimeNs: bigint;
}

export interface LocalDirectory extends Pick<LocalFile, "relative" | "mode"> {
  /** No file or directory is taken from it, so nothing else would make it on the volume. */
  readonly isEmpty: boolean;
}

export interface LocalTree {
  readonly files: readonly LocalFile[];
  /** With the root, whose `relative` is empty. */
  readonly directories: readonly LocalDirectory[];
  /** Symbolic links, sockets, pipes and devices, which a volume does not take from a tree. */
  readonly skipped: readonly LeftOut[];
  readonly symlinks: number;
  /** How many sockets, pipes and devices were skipped. */
  readonly others: number;
  /** Entries that should be uploaded and cannot be: names that a volume does not take, unreadable files, and collisions. */
  readonly leftOut: readonly LeftOut[];
  /** Names that are equal in NFC to another one in their directory; only the first of them is in `files`. */
  readonly collisions: readonly string[];
}

/**
 * Finds all regular files below `root`, sorted. It follows no symbolic link, so it cannot loop. What cannot be read is
 * in `leftOut`; only an unreadable `root` is an error.
 */
export async function walkLocal(root: string, signal: AbortSignal): Promise<LocalTree> {
  const files: LocalFile[] = [];
  const skipped: LeftOut[] = [];
  const leftOut: LeftOut[] = [];
  const collisions: string[] = [];
  const directories: LocalDirectory[] = [];
  const counts = { symlinks: 0, others: 0 };
  // Loaded here, because its tables of Unicode would slow down the start of each other put.
  const { problemOfPath } = await import("#services/model/path-problem.js");
  const pending = [{ local: root, relative: "", mode: (await statOf(root)).mode & 0o777 }];
  for (let at = pending.pop(); at !== undefined; at = pending.pop()) {
    signal.throwIfAborted();
    const names = await namesIn(at.local, at.relative === "" ? undefined : leftOut);
    const taken = new Map<string, string>();
    for (const bytes of names ?? []) {
      const raw = Buffer.concat([Buffer.from(`${at.local}/`), bytes]);
      const shown = shownName(raw);
      try {
        const stat = lstatSync(raw, { bigint: true });
        if (!stat.isDirectory() && !stat.isFile()) {
          const isSymlink = stat.isSymbolicLink();
          if (isSymlink) counts.symlinks++;
          else counts.others++;
          const type = isSymlink ? "symlink" : "other";
          const reason = isSymlink ? "a symbolic link" : "neither a file nor a directory";
          skipped.push({ path: shown, type, reason });
          continue;
        }
        const type = stat.isDirectory() ? "directory" : "file";
        const name = textOfName(bytes);
        if (name === undefined) {
          leftOut.push({ path: shown, type, reason: "its name is not UTF-8; rename it" });
          continue;
        }
        const local = path.join(at.local, name);
        const nfc = name.normalize("NFC");
        const problem = problemOfPath(nfc);
        if (problem !== undefined) {
          leftOut.push({ path: shown, type, reason: `a volume takes no path that ${problem}` });
          continue;
        }
        const first = taken.get(nfc);
        if (first !== undefined) {
          collisions.push(local);
          leftOut.push({ path: shown, type, reason: `in NFC it has the same name as ${shownName(first)}; rename one` });
          continue;
        }
        taken.set(nfc, name);
        const relative = at.relative === "" ? nfc : `${at.relative}/${nfc}`;
        if (stat.isDirectory()) pending.push({ local, relative, mode: Number(stat.mode & 0o777n) });
        else files.push(fileOf(local, relative, stat));
      } catch (error) {
        const reason = localReason(error);
        if (reason === undefined) throw error;
        leftOut.push({ path: shown, type: "file", reason });
      }
    }
    if (names) directories.push({ relative: at.relative, mode: at.mode, isEmpty: taken.size === 0 });
  }
  files.sort((a, b) => (a.relative < b.relative ? -1 : 1));
  return { files, directories, skipped, leftOut, collisions, ...counts };
}

/** The names in a directory as bytes, sorted. Undefined when the directory is unreadable and was added to `leftOut`. */
async function namesIn(directory: string, leftOut: LeftOut[] | undefined): Promise<Buffer[] | undefined> {
  try {
    return (await readdir(directory, { encoding: "buffer" })).sort(Buffer.compare);
  } catch (error) {
    const reason = localReason(error);
    if (leftOut === undefined || reason === undefined) throw error;
    leftOut.push({ path: shownName(directory), type: "directory", reason });
    return undefined;
  }
}

export function fileOf(
  local: string,
  relative: string,
  stat: { readonly size: bigint; readonly mode: bigint; readonly mtimeNs: bigint },
): LocalFile {
  return {
    local,
    relative,
    sizeBytes: Number(stat.size),
    mode: Number(stat.mode & 0o777n),
    mtimeNs: stat.mtimeNs,
  };
}
