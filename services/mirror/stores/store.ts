export interface StoredFile {
  /** The file's name in the mirror, a slash-separated path such as `packs/<name>`. */
  readonly key: string;
  readonly sizeBytes: number;
  /** A value that changes when the file is overwritten, such as an ETag. Undefined if the store reports none. */
  readonly tag?: string | undefined;
  /** When the file was stored, by the store's clock. Undefined if the store reports no time. */
  readonly storedMs?: number | undefined;
  /** The file is in an archive tier, and is readable only after a restore, which takes hours. */
  readonly isArchived?: boolean;
}

/** One version of an object, or a delete marker, in a versioned bucket. */
export interface StoredVersion extends Pick<StoredFile, "key" | "sizeBytes"> {
  readonly id: string;
  readonly storedMs: number;
  readonly isDeletion: boolean;
}

/**
 * The read-only part of a mirror's storage backend, which suffices for a rebuild. Each method throws MirrorStoreError
 * on failure, or `signal.reason` when it is aborted.
 */
export interface MirrorSource {
  /** The mirror's URL. It contains no credentials, so it may appear in messages. */
  readonly url: string;
  /**
   * Streams a file. Buffers are not reused, so the caller may keep the chunks. Throws MirrorFileMissingError or
   * MirrorFileUnreadableError.
   */
  get(key: string, signal?: AbortSignal, versionId?: string): AsyncIterable<Uint8Array>;
  /** The files at any depth below `directory`, in any order. With `afterKey`, only those that sort after it. */
  list(directory: string, signal?: AbortSignal, afterKey?: string): AsyncIterable<StoredFile>;
  /**
   * Makes `get` read the next stored version of the file. After the last version it returns false, and resets `get` to
   * the first version.
   */
  passOver?(key: string): boolean;
}

/** The storage backend of a mirror. It needs only atomic puts, and list-after-write consistency. */
export interface MirrorStore extends MirrorSource {
  /**
   * Stores a file atomically and durably. If `chunks` throws, that error is rethrown unchanged and nothing is stored.
   * A file of more than 64 GiB needs `aboutBytes`, its size to within a percent.
   */
  put(key: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal, aboutBytes?: number): Promise<void>;
  /**
   * Returns a file's metadata, or undefined if it is missing. Throws MirrorFileDeniedError if access to it is denied.
   */
  stat(key: string, signal?: AbortSignal): Promise<StoredFile | undefined>;
  /** All versions below `directory`, those of one key newest first. Throws VersionsRefusedError. */
  versions?(directory: string, signal?: AbortSignal): AsyncIterable<StoredVersion>;
  /** Deletes a file. Succeeds if the file is already gone. */
  remove(key: string, signal?: AbortSignal): Promise<void>;
  /** Removes what is left of unfinished puts that began before `beforeMs`. */
  removeDrafts(beforeMs: number, signal?: AbortSignal): Promise<void>;
  /**
   * Reserves at least `sizeBytes` of disk space with a filler file; 0 releases the space. Only the directory backend
   * implements this, because its disk can become full.
   */
  keepSpare?(sizeBytes: number, signal?: AbortSignal): Promise<void>;
  /** Whether the mirror's location has never been created, as opposed to being unmounted. */
  isNotMadeYet?(): Promise<boolean>;
  close(): void;
}

export type Doing = "read" | "written" | "listed" | "cleaned";

/**
 * The mirror does not answer, or refuses a call. This error has no `code` property, so that callers cannot mistake it
 * for a file system error of the volume, such as ENOSPC.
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

/** The bucket is reachable, but denies access to this object, which has another owner or encryption key. */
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
