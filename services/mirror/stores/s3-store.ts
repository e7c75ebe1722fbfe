import { createHash } from "node:crypto";
import { addAbortSignal, type Readable } from "node:stream";
import {
  type _Object,
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  type HeadObjectOutput,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  type ListObjectVersionsRequest,
  PutObjectCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import type { S3Location } from "../../config/mirror-url.js";
import { spend } from "../../model/spent-buffers.js";
import { httpStatusOf, S3Connection, s3CauseOf } from "./s3-connection.js";
import {
  MirrorFileDeniedError,
  MirrorFileMissingError,
  MirrorFileUnreadableError,
  type MirrorStore,
  MirrorStoreError,
  type StoredFile,
  type StoredVersion,
  VersionsRefusedError,
} from "./store.js";

/** The least part size of multipart uploads. S3 demands 5 MiB of each part except the last. */
const PART_BYTES_MIN = 8 * 1024 * 1024;
/** S3 allows 10,000 parts. The rest is room for a file that is somewhat larger than announced. */
const PARTS_PLANNED_MAX = 9_900;
/** The limit of consecutive interrupted downloads without progress. */
const BREAKS_MAX = 6;
const PAGE_KEYS_MAX = 1_000;
/** The timeout for aborting a failed multipart upload. `removeDrafts` cleans up if the abort fails. */
const ABORT_MS_MAX = 5_000;
/** The storage classes whose objects must be restored before they can be read. GLACIER_IR is readable directly. */
const ARCHIVES = ["GLACIER", "DEEP_ARCHIVE"];
/** The HTTP statuses with which a server says that listing object versions is unsupported or forbidden. */
const NO_VERSIONS = [400, 403, 405, 501];
/**
 * The HTTP statuses for an object that this client may not read. The object may be encrypted with a customer-provided
 * key (SSE-C) or another account's KMS key, or may belong to another account.
 */
const DENIED = [400, 403];
/**
 * The error message for a successful status without a valid S3 result, such as a proxy's HTML page. Such a response
 * must not be mistaken for a success, a damaged file or an empty mirror.
 */
const NOT_S3 = "the server's answer is no result of S3; check the endpoint and the proxy";

interface Part {
  readonly Body: Buffer;
  readonly ContentMD5: string;
  readonly isLast: boolean;
}

/** A mirror in a bucket of S3 or an S3-compatible server. Credentials come from the SDK's default provider chain. */
export class S3Store implements MirrorStore {
  readonly url: string;
  private readonly connection: S3Connection;

  constructor(
    private readonly location: S3Location,
    private readonly pageKeysMax = PAGE_KEYS_MAX,
  ) {
    this.url = location.url;
    this.connection = new S3Connection(location);
  }

  async put(key: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal, aboutBytes = 0): Promise<void> {
    const call = this.connection.calls("written", signal);
    const object = this.objectOf(key);
    let UploadId: string | undefined;
    const Parts: CompletedPart[] = [];
    let sizeBytes = 0;
    try {
      for await (const { isLast, ...part } of partsOf(chunks, aboutBytes)) {
        if (isLast && !UploadId)
          return void (await call((s3, on) => s3.send(new PutObjectCommand({ ...object, ...part }), on).then(etagOf)));
        UploadId ??= await call(async (s3, on) =>
          present((await s3.send(new CreateMultipartUploadCommand(object), on)).UploadId),
        );
        const PartNumber = Parts.length + 1;
        const command = new UploadPartCommand({ ...object, ...part, UploadId, PartNumber });
        Parts.push({ PartNumber, ETag: await call((s3, on) => s3.send(command, on).then(etagOf)) });
        sizeBytes += part.Body.length;
      }
      const command = new CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload: { Parts } });
      await call(async (s3, on) => {
        try {
          etagOf(await s3.send(command, on));
        } catch (error) {
          // If the upload was completed but the response was lost, the SDK's retry fails with NoSuchUpload. Treat that
          // as a success if the object exists with the right size.
          if ((error as Error).name !== "NoSuchUpload") throw error;
          if ((await this.stat(key, signal).catch(() => undefined))?.sizeBytes !== sizeBytes) throw error;
        }
      });
    } catch (error) {
      const end = this.connection.calls("cleaned", AbortSignal.timeout(ABORT_MS_MAX));
      const ending = UploadId && end((s3, on) => s3.send(new AbortMultipartUploadCommand({ ...object, UploadId }), on));
      const ended = Promise.allSettled([ending]);
      if (!signal?.aborted) await ended;
      throw error;
    }
  }

  /** The SDK does not retry once the body is streaming, so this resumes an interrupted download by a range request. */
  async *get(key: string, signal?: AbortSignal, VersionId?: string): AsyncGenerator<Uint8Array> {
    const call = this.connection.calls("read", signal);
    let position = 0;
    let sizeBytes = Number.POSITIVE_INFINITY;
    let breaks = 0;
    let IfMatch: string | undefined;
    const refused = (error: Error): undefined => {
      if (error.name === "InvalidObjectState") throw new MirrorFileUnreadableError(this.url, key, true);
      return unlessNamed("NoSuchKey", "NoSuchVersion")(error);
    };
    while (position < sizeBytes) {
      const command = new GetObjectCommand({
        ...{ ...this.objectOf(key), VersionId },
        ...(position > 0 && { Range: `bytes=${position}-`, IfMatch }),
      });
      const answer = await call((s3, on) => s3.send(command, on).catch(refused)).catch(this.ofObject(key, signal));
      if (!answer) throw new MirrorFileMissingError(key);
      const body = answer.Body as Readable;
      if (!answer.ETag && !answer.$metadata.requestId) {
        body.destroy();
        throw new MirrorStoreError(this.url, "read", NOT_S3);
      }
      IfMatch = answer.ETag;
      // A server that ignores the Range header sends the whole object. The bytes already yielded are then skipped.
      let at = answer.ContentRange ? position : 0;
      sizeBytes = at + (answer.ContentLength ?? Number.POSITIVE_INFINITY);
      try {
        for await (const chunk of (signal ? addAbortSignal(signal, body) : body) as AsyncIterable<Buffer>) {
          const rest = chunk.subarray(Math.max(0, position - at));
          at += chunk.length;
          spend(chunk.length);
          position += rest.length;
          if (rest.length > 0) breaks = 0;
          if (rest.length > 0) yield rest;
        }
        return;
      } catch (error) {
        signal?.throwIfAborted();
        if (++breaks === BREAKS_MAX) throw new MirrorStoreError(this.url, "read", s3CauseOf(error), error);
      } finally {
        body.destroy();
      }
    }
  }

  /** Sends a HEAD request. Unlike a listing, it shows whether Intelligent-Tiering has archived the object. */
  async stat(key: string, signal?: AbortSignal): Promise<StoredFile | undefined> {
    const call = this.connection.calls("read", signal);
    const command = new HeadObjectCommand(this.objectOf(key));
    const asked = call((s3, on) => s3.send(command, on).catch(unlessNamed("NotFound", "NoSuchKey")));
    const found = await asked.catch(this.ofObject(key, signal));
    return found && fileOf(key, { ...found, Size: found.ContentLength });
  }

  async *list(directory: string, signal?: AbortSignal, afterKey?: string): AsyncGenerator<StoredFile> {
    const call = this.connection.calls("listed", signal);
    const { prefix } = this.location;
    const wanted = { ...this.pageOf(directory), ...(afterKey && { StartAfter: prefix + afterKey }) };
    for (let ContinuationToken: string | undefined; ; ) {
      const page = await call((s3, on) => s3.send(new ListObjectsV2Command({ ...wanted, ContinuationToken }), on));
      for (const { Key = "", ...found } of page.Contents ?? [])
        if (!Key.endsWith("/")) yield fileOf(Key.slice(prefix.length), found);
      if (page.IsTruncated === false) return;
      if (!page.NextContinuationToken || page.NextContinuationToken === ContinuationToken)
        throw new MirrorStoreError(this.url, "listed", NOT_S3);
      ContinuationToken = page.NextContinuationToken;
    }
  }

  async *versions(directory: string, signal?: AbortSignal): AsyncGenerator<StoredVersion> {
    const call = this.connection.calls("listed", signal);
    for (let from: Pick<ListObjectVersionsRequest, "KeyMarker" | "VersionIdMarker"> = {}; ; ) {
      const command: ListObjectVersionsCommand = new ListObjectVersionsCommand({ ...this.pageOf(directory), ...from });
      const page = await call((s3, on) => s3.send(command, on)).catch((error: unknown) => {
        if (from.KeyMarker || !(error instanceof MirrorStoreError) || !NO_VERSIONS.includes(httpStatusOf(error.cause)))
          throw error;
        throw new VersionsRefusedError(this.url, "listed", error.why, error.cause);
      });
      const deletions = (page.DeleteMarkers ?? []).map((marker) => ({ ...marker, Size: -1 }));
      for (const { Key = "", VersionId: id = "null", LastModified, Size = 0 } of [
        ...(page.Versions ?? []),
        ...deletions,
      ]) {
        const key = Key.slice(this.location.prefix.length);
        const storedMs = LastModified?.getTime() ?? 0;
        yield { key, id, storedMs, sizeBytes: Math.max(0, Size), isDeletion: Size < 0 };
      }
      if (page.IsTruncated === false) return;
      if (
        !page.NextKeyMarker ||
        (page.NextKeyMarker === from.KeyMarker && page.NextVersionIdMarker === from.VersionIdMarker)
      )
        throw new MirrorStoreError(this.url, "listed", NOT_S3);
      from = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
    }
  }

  async remove(key: string, signal?: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand(this.objectOf(key));
    await this.connection.calls("cleaned", signal)((s3, on) => s3.send(command, on).catch(unlessNamed("NoSuchKey")));
  }

  /**
   * Aborts unfinished multipart uploads from before `beforeMs`. One call handles up to 1,000 uploads per directory, and
   * leaves the rest to later calls.
   */
  async removeDrafts(beforeMs: number, signal?: AbortSignal): Promise<void> {
    const call = this.connection.calls("cleaned", signal);
    const { bucket: Bucket, prefix } = this.location;
    // Only uploads under these prefixes are aborted. Other uploads in the bucket may belong to other programs.
    const own = ["packs", "objects"].map((directory) => `${prefix}${directory}/`);
    // Also list without a prefix, because MinIO matches the prefix only against whole keys and would return nothing. A
    // bucket policy may forbid that listing, so its refusal is ignored.
    for (const Prefix of [...own, undefined]) {
      const listing = new ListMultipartUploadsCommand({ Bucket, Prefix });
      const listed = await call((s3, on) =>
        s3.send(listing, on).catch((error: unknown) => {
          if (Prefix || ![400, 403, 501].includes(httpStatusOf(error))) throw error;
          return undefined;
        }),
      );
      for (const { Key, UploadId, Initiated } of listed?.Uploads ?? []) {
        if (!Prefix && !own.some((each) => Key?.startsWith(each))) continue;
        if (Initiated && Initiated.getTime() >= beforeMs) continue;
        const command = new AbortMultipartUploadCommand({ Bucket, Key, UploadId });
        await call((s3, on) => s3.send(command, on).catch(unlessNamed("NoSuchUpload")));
      }
    }
  }

  close(): void {
    this.connection.close();
  }

  /**
   * Returns an error handler for a request on `key`. A DENIED status can mean bad credentials, or that only this object
   * is inaccessible. The handler tries a listing to tell which. If the listing works, it throws MirrorFileDeniedError,
   * and otherwise the original error.
   */
  private ofObject(key: string, signal: AbortSignal | undefined) {
    return async (error: unknown): Promise<never> => {
      if (!(error instanceof MirrorStoreError) || !DENIED.includes(httpStatusOf(error.cause))) throw error;
      const { Bucket, Key: Prefix } = this.objectOf(key);
      const command = new ListObjectsV2Command({ Bucket, Prefix, MaxKeys: 1 });
      const listing = this.connection.calls("listed", signal)((s3, on) => s3.send(command, on));
      throw (await listing.catch(() => undefined)) ? new MirrorFileDeniedError(this.url, key, error.why) : error;
    };
  }

  private objectOf(key: string) {
    return { Bucket: this.location.bucket, Key: this.location.prefix + key };
  }

  private pageOf(directory: string) {
    const { bucket: Bucket, prefix } = this.location;
    return { Bucket, MaxKeys: this.pageKeysMax, Prefix: `${prefix}${directory}/` };
  }
}

const unlessNamed =
  (...names: string[]) =>
  (error: Error): undefined => {
    if (!names.includes(error.name)) throw error;
  };

function present(result: string | undefined): string {
  if (!result) throw new Error(NOT_S3);
  return result;
}

const etagOf = ({ ETag }: { ETag?: string | undefined }): string => present(ETag);

function fileOf(key: string, found: _Object & Pick<HeadObjectOutput, "ArchiveStatus">): StoredFile {
  const { Size: sizeBytes = 0, ETag, LastModified, StorageClass = "", ArchiveStatus } = found;
  const isArchived = ARCHIVES.includes(StorageClass) || ArchiveStatus !== undefined;
  // Normalize the ETag, because servers and proxies differ in its quotes and its `W/` prefix.
  return { key, sizeBytes, tag: ETag?.replace(/^W\/|"/g, ""), storedMs: LastModified?.getTime(), isArchived };
}

/**
 * Splits `chunks` into the parts of an upload, each buffered so that it can be retried. All but the last have one size,
 * as Cloudflare R2 demands. They share one buffer, so a part must be sent before the next is asked for. The last part
 * is yielded only if `chunks` ends without an error, so a failed stream never completes an upload.
 */
async function* partsOf(chunks: AsyncIterable<Uint8Array>, aboutBytes: number): AsyncGenerator<Part> {
  const partBytes = Math.max(PART_BYTES_MIN, Math.ceil(aboutBytes / PARTS_PLANNED_MAX));
  let buffer = Buffer.allocUnsafe(Math.min(partBytes, aboutBytes));
  let sizeBytes = 0;
  let md5 = createHash("md5");
  const take = (isLast: boolean): Part => {
    const part = { Body: buffer.subarray(0, sizeBytes), ContentMD5: md5.digest("base64"), isLast };
    [sizeBytes, md5] = [0, createHash("md5")];
    return part;
  };
  for await (let rest of chunks)
    while (rest.length > 0) {
      if (sizeBytes === partBytes) yield take(false);
      const piece = rest.subarray(0, partBytes - sizeBytes);
      rest = rest.subarray(piece.length);
      const endBytes = sizeBytes + piece.length;
      if (endBytes > buffer.length) buffer = Buffer.concat([buffer], Math.min(partBytes, 2 * endBytes));
      buffer.set(piece, sizeBytes);
      md5.update(piece);
      sizeBytes = endBytes;
    }
  yield take(true);
}
