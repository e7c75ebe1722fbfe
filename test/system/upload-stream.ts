import { once } from "node:events";
import { readdir, stat } from "node:fs/promises";
import path from "node:path";
import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { crc32c } from "@node-rs/crc32";
import type { ContentChunkSchema } from "#gen/common_pb.js";
import {
  FileOpsService,
  UploadFileRequestSchema,
  type UploadFileResponse,
  type UploadHeaderSchema,
} from "#gen/file_ops_service_pb.js";
import type { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { type Answer, answerOf } from "../support/raw.js";

export type Header = MessageInitShape<typeof UploadHeaderSchema>;

const CHUNK_BYTES = 256 * 1024;
const DEADLINE_MS = 120_000;

/**
 * One UploadFile call, message by message, over its own connection, which a test can cut. Without a size or a digest it
 * marks its end.
 */
export class UploadStream {
  readonly answer: Promise<Answer<UploadFileResponse>>;
  readonly #call: grpc.ClientDuplexStream<Uint8Array, UploadFileResponse>;
  readonly #marksEnd: boolean;
  #endOffset = 0n;

  constructor(cleanup: Cleanup, address: string, header: Header, metadata = new grpc.Metadata()) {
    const client = new grpc.Client(address, grpc.credentials.createInsecure(), { "grpc.enable_retries": 0 });
    cleanup.defer(() => client.close());
    const { parent, name, output } = FileOpsService.method.uploadFile;
    this.#call = client.makeBidiStreamRequest(
      `/${parent.typeName}/${name}`,
      (bytes: Uint8Array) => Buffer.from(bytes),
      (bytes: Buffer) => fromBinary(output, bytes),
      metadata,
      { deadline: Date.now() + DEADLINE_MS },
    );
    const messages: UploadFileResponse[] = [];
    this.#call.on("data", (message: UploadFileResponse) => messages.push(message));
    this.#call.on("error", () => undefined); // "status" reports errors too.
    this.answer = new Promise((resolve) =>
      this.#call.on("status", (status: grpc.StatusObject) => resolve(answerOf(status, messages))),
    );
    this.#marksEnd = header.explicitEnd ?? (header.sizeBytes === undefined && !header.sha256?.length);
    this.#write({ part: { case: "header", value: { ...header, explicitEnd: this.#marksEnd } as never } });
  }

  /** Sends `bytes` as chunks that start at `offset`, as fast as the server accepts them. */
  async send(bytes: Uint8Array, offset = 0): Promise<this> {
    for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
      const data = bytes.subarray(at, at + CHUNK_BYTES);
      if (!this.sendChunk({ data, offset: BigInt(offset + at), crc32c: crc32c(data) }))
        await Promise.race([once(this.#call, "drain"), this.answer]);
    }
    return this;
  }

  /** Sends one chunk without any checks. Returns false when the server is slower. */
  sendChunk(value: MessageInitShape<typeof ContentChunkSchema>): boolean {
    this.#endOffset = (value.offset ?? 0n) + BigInt(value.data?.length ?? 0);
    return this.#write({ part: { case: "chunk", value: value as never } });
  }

  #write(message: MessageInitShape<typeof UploadFileRequestSchema>): boolean {
    return this.#call.write(toBinary(UploadFileRequestSchema, create(UploadFileRequestSchema, message)));
  }

  /** Ends the stream, which requests the commit. */
  end(): Promise<Answer<UploadFileResponse>> {
    if (this.#marksEnd) this.sendChunk({ offset: this.#endOffset });
    this.#call.end();
    return this.answer;
  }

  /** Cancels the stream, like a client that disappears. */
  async cut(): Promise<void> {
    this.#call.cancel();
    await this.answer;
  }
}

const uploads = (volume: string) => path.join(volume, ".safefile/uploads");

/** The names in `uploads/`, sorted. */
export const uploadNames = async (volume: string): Promise<string[]> => (await readdir(uploads(volume))).sort();

export interface Kept {
  readonly file: string;
  readonly state: string;
  readonly sizeBytes: number;
}

/** The files that hold the bytes of unfinished uploads. */
export async function keptFiles(volume: string): Promise<Kept[]> {
  const names = (await uploadNames(volume)).filter((name) => /^r-[0-9a-f]+\.\d+\.\w+\.\d+$/.test(name));
  const files = names.map(async (name) => {
    const file = path.join(uploads(volume), name);
    // Undefined if the file was removed after it was listed.
    const sizeBytes = (await stat(file).catch(() => undefined))?.size;
    return sizeBytes === undefined ? [] : [{ file, state: `${file}.state`, sizeBytes }];
  });
  return (await Promise.all(files)).flat();
}

/** Waits until one file holds at least `sizeBytes`. */
export const received = (volume: string, sizeBytes: number): Promise<Kept> =>
  until(async () => (await keptFiles(volume)).find((kept) => kept.sizeBytes >= sizeBytes));
