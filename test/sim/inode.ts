import type { EntryType } from "../../services/volume/volume.js";
import { LINK } from "./paths.js";

/**
 * After a power cut, pieces of this size are old or new as a whole. They are smaller than a page because simulated
 * files are small.
 */
const SECTOR_BYTES = 512;

export interface Rights {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly xattrs: Readonly<Record<string, Uint8Array>>;
}

/** A file, directory or other entry of a fake disk, with any number of names. */
export class Inode {
  links = 0;
  mtimeNs: bigint;
  ctimeNs: bigint;
  flushedMtimeNs: bigint | undefined;
  /** The boot id of the host that took its last name; undefined for another program. */
  lastUnlinker: string | undefined;
  /** The rights that survive a power cut for certain. */
  durableRights: Rights;

  constructor(
    readonly number: bigint,
    readonly type: EntryType,
    public rights: Rights,
    nowNs: bigint,
  ) {
    this.mtimeNs = nowNs;
    this.ctimeNs = nowNs;
    this.durableRights = rights;
  }
}

export class DirectoryInode extends Inode {
  readonly entries = new Map<string, Inode>();
  /** The names that survive a power cut for certain. */
  durableEntries = new Map<string, Inode>();
  parent: DirectoryInode | undefined;
  name = "";
  /** The directory was removed, so nothing can be created in it. */
  removed = false;

  constructor(
    number: bigint,
    rights: Rights,
    nowNs: bigint,
    /** Whether the directory is `.safefile/` or below it. */
    readonly isControl: boolean,
  ) {
    super(number, "directory", rights, nowNs);
  }

  get path(): string {
    return this.parent ? `${this.parent.path === "" ? "" : `${this.parent.path}/`}${this.name}` : "";
  }
}

/** A symbolic link. Its target is metadata, so it survives a power cut whenever one of its names does. */
export class LinkInode extends Inode {
  constructor(
    number: bigint,
    rights: Rights,
    nowNs: bigint,
    readonly target: Buffer,
  ) {
    super(number, "symlink", rights, nowNs);
  }
}

interface Change {
  readonly position: number;
  /** Undefined when the change sets the size to `position`. */
  readonly bytes: Buffer | undefined;
}

const NOTHING = Buffer.alloc(0);

function applied(content: Buffer, { position, bytes }: Change): Buffer {
  const sizeBytes = bytes ? Math.max(content.length, position + bytes.length) : position;
  const next = sizeBytes === content.length ? content : Buffer.alloc(sizeBytes);
  if (next !== content) content.copy(next, 0, 0, sizeBytes);
  bytes?.copy(next, position);
  return next;
}

/** A plain file: the content that processes see, and the content that would survive a power cut. */
export class FileInode extends Inode {
  content: Buffer = NOTHING;
  /** How many handles have it open to append in place. */
  appenders = 0;
  /** An append in place has opened it, and none has flushed it since. */
  awaitsAppend = false;
  private durable: Buffer = NOTHING;
  private changes: Change[] = [];

  get isDirty(): boolean {
    return this.changes.length > 0;
  }

  write(bytes: Uint8Array, position: number): void {
    this.change({ position, bytes: Buffer.from(bytes) });
  }

  resize(sizeBytes: number): void {
    this.change({ position: sizeBytes, bytes: undefined });
  }

  private change(change: Change): void {
    this.content = applied(this.content, change);
    this.changes.push(change);
  }

  /** Makes content, size and rights durable. */
  sync(): void {
    this.writeBack();
    this.awaitsAppend = false;
    this.durableRights = this.rights;
  }

  /** Writes content and size to the disk, so that they precede any name that the file gets from now on. */
  writeBack(): void {
    for (const change of this.changes) this.durable = applied(this.durable, change);
    this.changes = [];
  }

  /**
   * Drops all changes that are not durable. Linux does the same after a failed flush, and a repeated flush succeeds
   * without them.
   */
  failSync(): void {
    this.changes = [];
  }

  /** The content after a power cut: everything that was flushed, and any part of the rest. */
  survivor(random: () => number): Buffer {
    const draw = random();
    let old: Buffer = Buffer.from(this.durable);
    if (!this.isDirty || draw < 0.25) return old;
    const kept = draw < 0.5 ? this.changes.length : Math.floor(random() * (this.changes.length + 1));
    for (const change of this.changes.slice(0, kept)) old = applied(old, change);
    if (draw < 0.65) return old;
    // Any sectors of later changes may survive, too. The size may be larger than what was written, as with delayed
    // allocation.
    const all = this.content;
    const left = Buffer.alloc(random() < 0.5 ? all.length : old.length);
    for (let at = 0; at < left.length; at += SECTOR_BYTES) {
      const from = random() < 0.5 ? all : old;
      if (at < from.length) from.copy(left, at, at, Math.min(at + SECTOR_BYTES, from.length));
    }
    return left;
  }

  /** Sets the content to what a power cut left. */
  restoreAs(content: Buffer): void {
    this.content = content;
    this.durable = Buffer.from(content);
  }
}

/** The content of a file, or the target of a link. One that should be the other gets a text that nobody wrote. */
export function textOf(inode: Inode | undefined): string | undefined {
  const text = (
    inode instanceof FileInode ? inode.content : inode instanceof LinkInode ? inode.target : undefined
  )?.toString();
  return text === undefined || text.startsWith(LINK) === inode instanceof LinkInode ? text : `wrong type: ${text}`;
}
