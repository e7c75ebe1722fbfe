/** Loads the files that settings refer to, such as certificates and policies, and reloads them when they change. */
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Emitter } from "../model/async/emitter.js";
import { TextError, textOf } from "./text.js";

/** How long changed files must be stable before they are used, since a writer may not have finished. */
const SETTLE_MS = 100;
/** Errors of a read that say nothing about the file. */
const PASSING = ["EMFILE", "ENFILE", "ENOMEM", "EAGAIN", "EIO", "ESTALE"];

/** A file that a setting names cannot be used. The message says which setting, and why. */
export class NamedFileError extends Error {
  constructor(
    readonly setting: string,
    problem: string,
    cause?: unknown,
  ) {
    super(`${setting}: ${problem}`, { cause });
  }
}

/** The code of the failed read, if that is the cause. */
const readCodeOf = ({ cause }: NamedFileError): string | undefined => {
  const { code, syscall } = (cause ?? {}) as NodeJS.ErrnoException;
  return syscall && code;
};

const isUnusable = (error: unknown): error is NamedFileError =>
  error instanceof NamedFileError && !PASSING.includes(readCodeOf(error) ?? "");

/** A `catch` handler that takes a file that cannot be used for none. */
export function unlessUnusable(error: unknown): undefined {
  if (!isUnusable(error)) throw error;
}

/**
 * Reads the file of a setting, and normalizes it to UTF-8 with line feeds and no byte-order mark. Throws NamedFileError
 * if the file cannot be read or decoded. With `isAscii`, an undecodable file is returned unchanged instead. That is for
 * PEM files, where only the ASCII blocks matter.
 */
export type ReadNamed = (setting: string, file: string, isAscii?: boolean) => Promise<Buffer>;

export const readNamed: ReadNamed = async (setting, file, isAscii) =>
  asText(setting, file, await readBytes(setting, file), isAscii);

function asText(setting: string, file: string, bytes: Buffer, isAscii = false): Buffer {
  try {
    return Buffer.from(textOf(bytes));
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    if (isAscii) return bytes;
    throw new NamedFileError(setting, `${file}: ${error.placed}`, error);
  }
}

async function readBytes(setting: string, file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const user = process.geteuid?.();
    const why =
      code === "ENOENT"
        ? "does not exist"
        : code === "EACCES"
          ? `may not be read by user ${user}`
          : `cannot be read (${code ?? message})`;
    throw new NamedFileError(setting, `${file} ${why}`, error);
  }
}

/**
 * Builds a value from files, which it must read through `read`. `inUse` is the previous value; undefined at startup.
 */
export type Make<T> = (read: ReadNamed, inUse: T | undefined) => Promise<T>;

/** Builds the value that counts while the files are invalid. `lastValid` is what `Make` has built last. */
export type Fallback<T> = (read: ReadNamed, lastValid: T, inUse: T) => Promise<T>;

interface Seen {
  readonly setting: string;
  readonly bytes: Buffer;
}

/** A value built from one or more files, and rebuilt when one of them changes. */
export class Reloaded<T> {
  readonly renewed = new Emitter<[value: T]>();

  /** The result of `fallback`, while the files are invalid. */
  private interim: T | undefined;
  /** Whether the last poll has found a file missing or unreadable. */
  private wasAbsent = false;

  private constructor(
    private readonly make: Make<T>,
    private readonly fallback: Fallback<T> | undefined,
    private current: T,
    private seen: ReadonlyMap<string, Seen>,
  ) {}

  /** Builds the first value. Errors of `make` are passed on. */
  static async of<T>(make: Make<T>, fallback?: Fallback<T>): Promise<Reloaded<T>> {
    const { value, seen } = await made(make);
    return new Reloaded(make, fallback, value, seen);
  }

  get value(): T {
    return this.interim ?? this.current;
  }

  /**
   * Reloads the value if a file has changed. While the files are invalid, it throws NamedFileError, and the value is
   * that of `fallback`, or else the old one. Changes are detected by comparing contents. A file watch would miss
   * Kubernetes secrets, which are updated by swapping the symlink of a parent directory.
   */
  async poll(): Promise<boolean> {
    if (!this.fallback) return await this.reload();
    const { wasAbsent } = this;
    this.wasAbsent = false;
    try {
      // The first failure may have met a writer that had not finished.
      return await this.reload().catch(async (error: unknown) => {
        if (!(error instanceof NamedFileError)) throw error;
        await sleep(SETTLE_MS);
        return await this.reload();
      });
    } catch (error) {
      if (!isUnusable(error)) throw error;
      // A file that is absent only once may be between its removal and its copy. To shut all callers out ends their jobs.
      this.wasAbsent = readCodeOf(error) !== undefined;
      if (wasAbsent || !this.wasAbsent) {
        this.interim = await this.fallback(readNamed, this.current, this.value);
        this.renewed.emit(this.interim);
      }
      throw error;
    }
  }

  private async reload(): Promise<boolean> {
    if (this.interim === undefined && (await isSame(this.seen))) return false;
    const { value, seen } = await made(this.make, this.current);
    await sleep(SETTLE_MS);
    if (!(await isSame(seen))) return false; // still changing; the next poll retries
    this.current = value;
    this.interim = undefined;
    this.seen = seen;
    this.renewed.emit(value);
    return true;
  }
}

async function made<T>(make: Make<T>, inUse?: T): Promise<{ value: T; seen: Map<string, Seen> }> {
  const seen = new Map<string, Seen>();
  const value = await make(async (setting, file, isAscii) => {
    const bytes = await readBytes(setting, file);
    seen.set(file, { setting, bytes });
    return asText(setting, file, bytes, isAscii);
  }, inUse);
  return { value, seen };
}

async function isSame(seen: ReadonlyMap<string, Seen>): Promise<boolean> {
  for (const [file, { setting, bytes }] of seen) if (!(await readBytes(setting, file)).equals(bytes)) return false;
  return true;
}

/** Receives the results of reloads. */
export interface NamedFilesListener {
  /** Changed files were loaded, and are now in effect. */
  renewed(what: string): void;
  /** Changed files are invalid. Not called again while the message is the same. */
  refused(what: string, message: string): void;
  /** Files that were refused can be used again. */
  accepted(what: string): void;
}

/** All files that settings name. `poll` is called regularly. */
export class NamedFiles {
  private readonly all = new Map<string, Reloaded<unknown>>();
  private readonly messages = new Map<string, string>();

  constructor(private readonly listener: NamedFilesListener) {}

  /** Reads files at the start. `what` names them in logs and incidents, such as "identityFile". */
  async open<T>(what: string, make: Make<T>, fallback?: Fallback<T>): Promise<Reloaded<T>> {
    const reloaded = await Reloaded.of(make, fallback);
    this.all.set(what, reloaded as Reloaded<unknown>);
    return reloaded;
  }

  async poll(): Promise<void> {
    for (const [what, reloaded] of this.all) {
      try {
        if (await reloaded.poll()) this.listener.renewed(what);
        if (this.messages.delete(what)) this.listener.accepted(what);
      } catch (error) {
        // A failure must not prevent the other files from being reloaded: one of them may revoke a caller.
        const message = error instanceof NamedFileError ? error.message : `${what}: ${String(error)}`;
        if (this.messages.get(what) === message) continue;
        this.messages.set(what, message);
        this.listener.refused(what, message);
      }
    }
  }
}
