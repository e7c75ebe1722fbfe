import type { Permit } from "../../access/shares.js";
import { DrainingError } from "../../errors/index.js";
import { givenId } from "../../model/owned-id.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import { uploadName } from "../../storage/protocol/names.js";
import { UnnamedEntry } from "../../volume/unnamed-entry.js";
import type { Volume } from "../../volume/volume.js";
import { KeptFiles } from "./kept-files.js";
import { keptKey } from "./kept-name.js";
import { KeptUpload } from "./kept-upload.js";
import { Upload, type UploadLimits } from "./upload.js";

export interface UploadsLimits extends UploadLimits {
  readonly uploadsKeptMax: number;
  readonly uploadKeepMs: number;
}

/** Identifies an upload that its client may resume. */
export interface UploadIdentity {
  readonly volume: string;
  readonly path: string;
  readonly uploadId: string;
}

/** Manages the directory `uploads/`, which holds incoming contents before their write operations begin. */
export class Uploads {
  private readonly files: KeptFiles;
  private readonly leaver = new AbortController();
  private underWay = 0;

  constructor(
    private readonly volume: Volume,
    private readonly incarnation: Incarnation,
    private readonly limits: UploadsLimits,
  ) {
    this.files = new KeptFiles(volume, limits.uploadsKeptMax);
  }

  /** Begins an upload that cannot be resumed. */
  begin(): Upload {
    return new Upload(this.volume, this.incarnation.nextOperation(), this.limits);
  }

  /**
   * Locates a directory entry whose name cannot be expressed as a valid API path. To be read, the entry gets a
   * temporary second name below `uploads/`.
   */
  entry(directory: FilePath | "", name: Uint8Array): Promise<UnnamedEntry> {
    return UnnamedEntry.locate(this.volume, directory, name, () => uploadName(this.incarnation.nextOperation()));
  }

  /** How many bytes a stream could resume from. Does not take the upload over, so a stream under way can go on. */
  async heldBytes({ volume, path, uploadId }: UploadIdentity): Promise<number> {
    return (await this.files.best(keptKey(volume, path, uploadId)))?.trustedBytes ?? 0;
  }

  /**
   * Takes the upload over from any earlier stream, and runs `work` with it. The bytes stay for a later stream unless
   * `work` calls `drop`.
   */
  async resume<T>(
    identity: UploadIdentity,
    permit: Permit,
    signal: AbortSignal,
    work: (upload: KeptUpload) => Promise<T>,
    uploadBytesMax = this.limits.uploadBytesMax,
  ): Promise<T> {
    const { volume, path, uploadId } = identity;
    const key = keptKey(volume, path, uploadId);
    const facts = { key, permit, operation: this.incarnation.nextOperation(), path, uploadId: givenId(uploadId) };
    this.underWay += 1;
    try {
      await using upload = new KeptUpload(this.files, facts, { ...this.limits, uploadBytesMax });
      await upload.takeOver(signal);
      return await work(upload);
    } finally {
      this.underWay -= 1;
    }
  }

  /** The number of resumable uploads in progress. At shutdown, the replica waits until they have stored their bytes. */
  get size(): number {
    return this.underWay;
  }

  /** Fires when this replica begins to shut down, so that clients resume their uploads on another replica at once. */
  get leaving(): AbortSignal {
    return this.leaver.signal;
  }

  leave(): void {
    this.leaver.abort(new DrainingError());
  }

  /** Removes uploads older than `uploadKeepMs`. Streams under way are safe, since they keep writing. */
  clean(nowMs: number): Promise<number> {
    return this.files.removeOlder(nowMs - this.limits.uploadKeepMs);
  }
}
