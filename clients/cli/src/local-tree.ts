import { lstatSync } from "node:fs";
import { readdir } from "node:fs/promises";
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

export interface LocalTree {
  readonly files: readonly LocalFile[];
  /** Symbolic links, sockets, pipes, devices and empty directories, which a volume does not take from a tree. */
  readonly skipped: readonly LeftOut[];
  readonly symlinks: number;
  /** How many sockets, pipes and devices were skipped. */
  readonly others: number;
  /** How many empty directories were skipped: they hold nothing to upload. */
  readonly emptyDirectories: number;
  /** Entries that should be uploaded and cannot be: names that are not UTF-8, unreadable files, and collisions. */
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
  const counts = { symlinks: 0, others: 0, emptyDirectories: 0 };
  const pending = [{ local: root, relative: "" }];
  for (let at = pending.pop(); at !== undefined; at = pending.pop()) {
    signal.throwIfAborted();
    const names = await namesIn(at.local, at.relative === "" ? undefined : leftOut);
    if (names?.length === 0 && at.relative !== "") {
      counts.emptyDirectories++;
      skipped.push({ path: shownName(at.local), type: "directory", reason: "an empty directory" });
    }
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
        const first = taken.get(nfc);
        if (first !== undefined) {
          collisions.push(local);
          leftOut.push({ path: shown, type, reason: `in NFC it has the same name as ${shownName(first)}; rename one` });
          continue;
        }
        taken.set(nfc, name);
        const relative = at.relative === "" ? nfc : `${at.relative}/${nfc}`;
        if (stat.isDirectory()) pending.push({ local, relative });
        else files.push(fileOf(local, relative, stat));
      } catch (error) {
        const reason = localReason(error);
        if (reason === undefined) throw error;
        leftOut.push({ path: shown, type: "file", reason });
      }
    }
  }
  files.sort((a, b) => (a.relative < b.relative ? -1 : 1));
  return { files, skipped, leftOut, collisions, ...counts };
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
