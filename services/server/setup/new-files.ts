import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import path from "node:path";

export interface ModeAndOwner {
  readonly mode: number;
  /** `uid` and `gid` default to those of this process. */
  readonly uid?: number;
  readonly gid?: number;
}

/**
 * Creates new files and directories with exact modes, regardless of the umask. It remembers them, so `undo` can remove
 * them.
 */
export class NewFiles {
  readonly #made: string[] = [];

  directory(directory: string, { mode, uid = -1, gid = -1 }: ModeAndOwner): void {
    fs.mkdirSync(directory, 0o700);
    this.#made.push(directory);
    fs.chownSync(directory, uid, gid);
    fs.chmodSync(directory, mode);
  }

  /**
   * Creates a file. It starts with mode 0600, so that no other user can open it before its final owner and mode are
   * set.
   */
  file(file: string, text: string, { mode, uid = -1, gid = -1 }: ModeAndOwner): void {
    const handle = fs.openSync(file, "wx", 0o600);
    this.#made.push(file);
    try {
      fs.writeFileSync(handle, text);
      fs.fchownSync(handle, uid, gid);
      fs.fchmodSync(handle, mode);
      fs.fsyncSync(handle);
    } finally {
      fs.closeSync(handle);
    }
  }

  /** Fsyncs the parent directories of all that was created. */
  flush(): void {
    for (const directory of new Set(this.#made.map((each) => path.dirname(each)))) {
      const handle = fs.openSync(directory, "r");
      fs.fsyncSync(handle);
      fs.closeSync(handle);
    }
  }

  /**
   * Removes the files and directories that this object has created. A directory is kept if it has other entries by now.
   */
  undo(): void {
    for (const each of this.#made.toReversed()) {
      const found = fs.lstatSync(each, { throwIfNoEntry: false });
      if (found?.isFile()) fs.unlinkSync(each);
      else if (found && fs.readdirSync(each).length === 0) fs.rmdirSync(each);
    }
  }
}

/** Replaces a file by one rename, and keeps its mode, owner and group. */
export function replaceFile(file: string, text: string): void {
  const target = fs.realpathSync(file);
  const { mode, uid, gid } = fs.statSync(target);
  const files = new NewFiles();
  const next = `${target}.${randomBytes(6).toString("hex")}`;
  try {
    files.file(next, text, { mode: mode & 0o777, uid, gid });
    fs.renameSync(next, target);
    files.flush();
  } finally {
    files.undo();
  }
}
