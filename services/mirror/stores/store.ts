export interface StoredFile {
  /** Parts with slashes in between, such as `packs/<name>`. */
  readonly key: string;
  readonly sizeBytes: number;
  /** Changes when the file is overwritten, like an ETag. Undefined, like `storedMs`, if the store reports none. */
  readonly tag?: string | undefined;
  /** By the clock of the store. */
  readonly storedMs?: number | undefined;
  /** The file is in an archive tier, and is readable only after a restore, which takes hours. */
  readonly isArchived?: boolean;
}

/** What a key has held from `storedMs` on, in a bucket that keeps versions. */
export interface StoredVersion extends Pick<StoredFile, "key" | "sizeBytes"> {
  readonly id: string;
  readonly storedMs: number;
  readonly isDeletion: boolean;
}

/** What a rebuild needs of a store. Each method throws MirrorStoreError, or the reason of its signal. */
export interface MirrorSource {
  /** Holds no secret. */
  readonly url: string;
  /** Throws MirrorFileMissingError and MirrorFileUnreadableError. Each chunk has a buffer of its own. */
  get(key: string, signal?: AbortSignal, versionId?: string): AsyncIterable<Uint8Array>;
  /** The files at any depth below `directory`, in any order. With `afterKey`, only those that sort behind it. */
  list(directory: string, signal?: AbortSignal, afterKey?: string): AsyncIterable<StoredFile>;
  /** Makes `get` read another version of the file. False if none is left; it then reads the first one again. */
  passOver?(key: string): boolean;
}

/** The storage backend of a mirror. It needs only atomic puts, and list-after-write consistency. */
export interface MirrorStore extends MirrorSource {
  /**
   * The file appears whole and durable, or not at all. An error of `chunks` is thrown as it is, and nothing appears.
   */
  put(key: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void>;
  /** Undefined for a file that is missing. Throws MirrorFileDeniedError. */
  stat(key: string, signal?: AbortSignal): Promise<StoredFile | undefined>;
  /** All versions below `directory`, those of one key newest first. Throws VersionsRefusedError. */
  versions?(directory: string, signal?: AbortSignal): AsyncIterable<StoredVersion>;
  /** It is no error if the file is gone already. */
  remove(key: string, signal?: AbortSignal): Promise<void>;
  /** Removes what is left of unfinished puts that began before that time. */
  removeDrafts(beforeMs: number, signal?: AbortSignal): Promise<void>;
  /** Reserves at least `sizeBytes` of free space, in stores that share it with other files. 0 releases it. */
  keepSpare?(sizeBytes: number, signal?: AbortSignal): Promise<void>;
  /** Whether the mirror's location has never been created, as opposed to being unmounted. */
  isNotMadeYet?(): Promise<boolean>;
  close(): void;
}

export type Doing = "read" | "written" | "listed" | "cleaned";

/**
 * The mirror does not answer, or refuses a call. It has no `code`, so that it never passes for an error of the volume.
 */
export class MirrorStoreError extends Error {
  constructor(
    url: string,
    doing: Doing,
    readonly why: string,
    cause?: unknown,
  ) {
    super(`The mirror ${url} cannot be ${doing}: ${why.replace(/\.$/, "")}.`, { cause });
    this.name = "MirrorStoreError";
  }
}

/** The file exists but cannot be read: it is archived, or lies on a bad sector. This does not prove it lost. */
export class MirrorFileUnreadableError extends MirrorStoreError {
  constructor(
    url: string,
    key: string,
    readonly isArchived: boolean,
    what = isArchived ? "is archived" : "gives an I/O error",
  ) {
    super(url, "read", `${key} ${what}`);
  }
}

/** The bucket answers, and refuses this object: it has a foreign encryption key, or a foreign owner. */
export class MirrorFileDeniedError extends MirrorFileUnreadableError {
  constructor(url: string, key: string, why: string) {
    super(url, key, false, `is refused (${why.replace(/\.$/, "")})`);
  }
}

/** The server has no versions, or does not show them to these credentials. */
export class VersionsRefusedError extends MirrorStoreError {}

export class MirrorFileMissingError extends Error {
  constructor(readonly key: string) {
    super(`${key} is missing in the mirror`);
    this.name = "MirrorFileMissingError";
  }
}
