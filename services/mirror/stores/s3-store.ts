import { createHash } from "node:crypto";
import { addAbortSignal, type Readable } from "node:stream";
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import type { S3Location } from "../../config/mirror-url.js";
import { abandoning } from "../../model/waiting.js";
import { MirrorFileMissingError, type MirrorStore, MirrorStoreError, type StoredFile } from "./store.js";

/** S3 takes up to 10,000 parts, of at least 5 MiB but for the last. Some servers want all of them equal. */
const PART_BYTES = 8 * 1024 * 1024;
/** Behind so many parts their size doubles every PARTS_A_DOUBLING, which makes room for more than a terabyte. */
const EQUAL_PARTS = 4_000;
const PARTS_A_DOUBLING = 1_000;
/** The client repeats a request after throttling, a 5xx answer, an error within a 200, or a broken connection. */
const ATTEMPTS_MAX = 6;
const PAGE_KEYS_MAX = 1_000;
const CONNECT_MS_MAX = 5_000;
const SILENT_MS_MAX = 30_000;
/** How long the end of a failed upload may take. `removeDrafts` removes one that stays. */
const ABORT_MS_MAX = 5_000;

type Doing = ConstructorParameters<typeof MirrorStoreError>[1];
type Options = { abortSignal?: AbortSignal };

interface Part {
  readonly Body: Buffer;
  readonly ContentMD5: string;
  readonly isLast: boolean;
}

/** A mirror in a bucket of S3, or of a server that speaks its protocol. Credentials come from the client's usual chain. */
export class S3Store implements MirrorStore {
  readonly url: string;
  private readonly client: S3Client;

  constructor(
    private readonly location: S3Location,
    private readonly pageKeysMax = PAGE_KEYS_MAX,
  ) {
    const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, AWS_REGION, AWS_DEFAULT_REGION } = process.env;
    const { endpoint } = location;
    const isOtherServer = Boolean(endpoint || AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL);
    // The client does not read AWS_DEFAULT_REGION. A signature needs a region, also for a server that has none.
    const region = location.region || AWS_REGION || AWS_DEFAULT_REGION || (isOtherServer ? "us-east-1" : undefined);
    this.url = location.url;
    this.client = new S3Client({
      ...(endpoint && { endpoint }),
      ...(region && { region }),
      forcePathStyle: location.isPathStyle ?? isOtherServer,
      followRegionRedirects: !isOtherServer,
      maxAttempts: ATTEMPTS_MAX,
      // Many other servers refuse the newer checksums. All know Content-MD5, which Object Lock accepts, too.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      requestHandler: { connectionTimeout: CONNECT_MS_MAX, socketTimeout: SILENT_MS_MAX },
    });
  }

  async put(key: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void> {
    const call = this.calls("written", signal);
    const object = this.objectOf(key);
    let UploadId: string | undefined;
    const Parts: CompletedPart[] = [];
    let sizeBytes = 0;
    try {
      for await (const { isLast, ...part } of partsOf(chunks)) {
        if (isLast && !UploadId)
          return void (await call((on) => this.client.send(new PutObjectCommand({ ...object, ...part }), on)));
        UploadId ??= (await call((on) => this.client.send(new CreateMultipartUploadCommand(object), on))).UploadId;
        const PartNumber = Parts.length + 1;
        const command = new UploadPartCommand({ ...object, ...part, UploadId, PartNumber });
        Parts.push({ PartNumber, ETag: (await call((on) => this.client.send(command, on))).ETag });
        sizeBytes += part.Body.length;
      }
      await call(async (on) => {
        const command = new CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload: { Parts } });
        await this.client.send(command, on).catch(async (error: Error) => {
          // A repeated request finds no upload if only the answer to the first one was lost.
          if (error.name !== "NoSuchUpload") throw error;
          const found = await this.client.send(new HeadObjectCommand(object), on).catch(() => undefined);
          if (found?.ContentLength !== sizeBytes) throw error;
        });
      });
    } catch (error) {
      const abortSignal = AbortSignal.timeout(ABORT_MS_MAX);
      const ending =
        UploadId && this.client.send(new AbortMultipartUploadCommand({ ...object, UploadId }), { abortSignal });
      const ended = Promise.allSettled([ending]);
      if (!signal?.aborted) await ended;
      throw error;
    }
  }

  /** The client repeats nothing once a body has begun. So this asks for the rest of one that breaks off. */
  async *get(key: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const call = this.calls("read", signal);
    let [position, sizeBytes, breaks] = [0, Number.POSITIVE_INFINITY, 0];
    let IfMatch: string | undefined;
    while (position < sizeBytes) {
      const command = new GetObjectCommand({
        ...this.objectOf(key),
        ...(position > 0 && { Range: `bytes=${position}-`, IfMatch }),
      });
      const answer = await call((on) => this.client.send(command, on).catch(unlessNamed("NoSuchKey")));
      if (!answer) throw new MirrorFileMissingError(key);
      const body = answer.Body as Readable;
      IfMatch = answer.ETag;
      // A server that ignores the range sends all of it again.
      let at = answer.ContentRange ? position : 0;
      sizeBytes = at + (answer.ContentLength ?? Number.POSITIVE_INFINITY);
      try {
        for await (const chunk of (signal ? addAbortSignal(signal, body) : body) as AsyncIterable<Buffer>) {
          const rest = chunk.subarray(Math.max(0, position - at));
          at += chunk.length;
          position += rest.length;
          if (rest.length > 0) breaks = 0;
          if (rest.length > 0) yield rest;
        }
        return;
      } catch (error) {
        signal?.throwIfAborted();
        if (++breaks === ATTEMPTS_MAX) throw new MirrorStoreError(this.url, "read", causeOf(error), error);
      } finally {
        body.destroy();
      }
    }
  }

  async *list(directory: string, signal?: AbortSignal, afterKey?: string): AsyncGenerator<StoredFile> {
    const call = this.calls("listed", signal);
    const { bucket: Bucket, prefix } = this.location;
    const wanted = {
      Bucket,
      MaxKeys: this.pageKeysMax,
      Prefix: `${prefix}${directory}/`,
      ...(afterKey && { StartAfter: prefix + afterKey }),
    };
    for (let ContinuationToken: string | undefined; ; ) {
      const page = await call((on) => this.client.send(new ListObjectsV2Command({ ...wanted, ContinuationToken }), on));
      for (const { Key = "", Size = 0 } of page.Contents ?? [])
        if (!Key.endsWith("/")) yield { key: Key.slice(prefix.length), sizeBytes: Size };
      if (page.IsTruncated === false) return;
      // Half a listing, or the page of a proxy, must not pass for an empty mirror.
      if (!page.NextContinuationToken || page.NextContinuationToken === ContinuationToken)
        throw new MirrorStoreError(this.url, "listed", "the server's answer is no listing of S3; check the endpoint");
      ContinuationToken = page.NextContinuationToken;
    }
  }

  async remove(key: string, signal?: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand(this.objectOf(key));
    await this.calls("cleaned", signal)((on) => this.client.send(command, on).catch(unlessNamed("NoSuchKey")));
  }

  /** One page of up to 1,000 for each directory. The next call gets the rest. */
  async removeDrafts(beforeMs: number, signal?: AbortSignal): Promise<void> {
    const call = this.calls("cleaned", signal);
    const { bucket: Bucket, prefix } = this.location;
    // Other uploads in the bucket are not the mirror's.
    for (const directory of ["packs", "objects"]) {
      const listing = new ListMultipartUploadsCommand({ Bucket, Prefix: `${prefix}${directory}/` });
      for (const { Key, UploadId, Initiated } of (await call((on) => this.client.send(listing, on))).Uploads ?? []) {
        if (Initiated && Initiated.getTime() >= beforeMs) continue;
        const command = new AbortMultipartUploadCommand({ Bucket, Key, UploadId });
        await call((on) => this.client.send(command, on).catch(unlessNamed("NoSuchUpload")));
      }
    }
  }

  close(): void {
    this.client.destroy();
  }

  private objectOf(key: string) {
    return { Bucket: this.location.bucket, Key: this.location.prefix + key };
  }

  /** Words the errors of requests. The client's pauses between attempts do not hear the signal, so this does. */
  private calls(doing: Doing, signal: AbortSignal | undefined) {
    return async <T>(request: (options: Options) => Promise<T>): Promise<T> => {
      signal?.throwIfAborted();
      const answered = request(signal ? { abortSignal: signal } : {}).catch((error: unknown) => {
        throw new MirrorStoreError(this.url, doing, causeOf(error), error);
      });
      return await abandoning(answered, signal);
    };
  }
}

const unlessNamed =
  (name: string) =>
  (error: Error): undefined => {
    if (error.name !== name) throw error;
  };

function causeOf(error: unknown): string {
  const { name, message, code } = error as NodeJS.ErrnoException;
  const line = (message || code || name).split("\n")[0]!.slice(0, 300);
  if (error instanceof S3ServiceException)
    return `the server answers ${error.$metadata.httpStatusCode} ${name}: ${line}`;
  if (name === "CredentialsProviderError")
    return "there are no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or role";
  return line.startsWith("Region is missing") ? "it has no region; add ?region=NAME, or set AWS_REGION" : line;
}

/** A part is in memory, so that the client can send it again. The last one comes only after `chunks` has ended well. */
async function* partsOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Part> {
  let [pieces, sizeBytes, md5, count] = [[] as Uint8Array[], 0, createHash("md5"), 0];
  const take = (isLast: boolean): Part => {
    const part = { Body: Buffer.concat(pieces), ContentMD5: md5.digest("base64"), isLast };
    [pieces, sizeBytes, md5, count] = [[], 0, createHash("md5"), count + 1];
    return part;
  };
  const room = (): number =>
    PART_BYTES * 2 ** Math.max(0, Math.ceil((count - EQUAL_PARTS) / PARTS_A_DOUBLING)) - sizeBytes;
  for await (let rest of chunks)
    while (rest.length > 0) {
      if (room() === 0) yield take(false);
      const piece = rest.subarray(0, room());
      rest = rest.subarray(piece.length);
      pieces.push(piece);
      md5.update(piece);
      sizeBytes += piece.length;
    }
  yield take(true);
}
