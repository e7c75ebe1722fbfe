/** A small S3 in memory, for what SeaweedFS cannot do: archives, wrong answers, and standing in for a proxy. */
import { hash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type OutgoingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import type { Cleanup } from "../support/cleanup.js";
import { S3_ENV } from "./s3.js";

export type Answer = readonly [status: number, body?: string | Buffer, headers?: OutgoingHttpHeaders];

interface FakeObject {
  readonly bytes: Buffer;
  /** A listing shows GLACIER. Only the answer about one object shows the tier ARCHIVE_ACCESS. */
  archive?: "GLACIER" | "ARCHIVE_ACCESS";
  /** The answer to each read of an object with a foreign key: 400 for SSE-C, 403 for KMS. */
  readonly refusal?: 400 | 403;
}

export const errorOf = (code: string): string => `<Error><Code>${code}</Code><Message>${code}</Message></Error>`;
const etagOf = ({ bytes }: FakeObject): string => `"${hash("md5", bytes)}"`;

export class FakeS3 {
  readonly objects = new Map<string, FakeObject>();
  /** May answer in the place of the server. */
  onRequest: ((request: IncomingMessage, body: Buffer) => Answer | undefined) | undefined;
  /** The first line of each CONNECT, which it refuses. */
  readonly tunnels: string[] = [];
  endpoint = "";

  static async start(cleanup: Cleanup): Promise<FakeS3> {
    Object.assign(process.env, S3_ENV);
    const s3 = new FakeS3();
    const server = createServer(async (request, response) => {
      const bytes = await buffer(request);
      const [status, body = "", headers] = s3.onRequest?.(request, bytes) ?? s3.answer(request, bytes);
      response.writeHead(status, { "content-length": Buffer.byteLength(body), ...headers }).end(body);
    });
    server.on("connect", ({ url = "" }, socket) => {
      s3.tunnels.push(url);
      socket.on("error", () => undefined).end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanup.defer(() => {
      server.close();
      server.closeAllConnections();
    });
    s3.endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return s3;
  }

  get url(): string {
    return `s3://bucket?endpoint=${this.endpoint}`;
  }

  private answer({ method, url = "" }: IncomingMessage, bytes: Buffer): Answer {
    const { pathname, searchParams: query } = new URL(url, this.endpoint);
    const key = decodeURIComponent(pathname).slice("/bucket/".length);
    if (query.has("versions")) return [501, errorOf("NotImplemented")];
    if (query.has("uploads")) return [200, "<Result><UploadId>1</UploadId></Result>"];
    if (key === "") return [200, this.listing(query.get("prefix") ?? "", query.get("start-after") ?? "")];
    if (method === "DELETE") return this.objects.delete(key) ? [204] : [404, errorOf("NoSuchKey")];
    if (method === "PUT" && !query.has("uploadId")) this.objects.set(key, { bytes });
    if (method === "PUT") return [200, "", { etag: etagOf({ bytes }) }];
    const object = this.objects.get(key);
    if (!object) return [404, errorOf("NoSuchKey")];
    if (object.refusal) return [object.refusal, errorOf(object.refusal === 400 ? "InvalidRequest" : "AccessDenied")];
    if (method === "GET" && object.archive) return [403, errorOf("InvalidObjectState")];
    const header = object.archive === "GLACIER" ? "x-amz-storage-class" : "x-amz-archive-status";
    return [200, object.bytes, { etag: etagOf(object), ...(object.archive && { [header]: object.archive }) }];
  }

  private listing(prefix: string, afterKey: string): string {
    const entries = [...this.objects]
      .filter(([key]) => key.startsWith(prefix) && key > afterKey)
      .map(([key, object]) => {
        const kind = `<StorageClass>${object.archive === "GLACIER" ? "GLACIER" : "INTELLIGENT_TIERING"}</StorageClass>`;
        return `<Contents><Key>${key}</Key><Size>${object.bytes.length}</Size><ETag>${etagOf(object)}</ETag>${kind}</Contents>`;
      });
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${entries.join("")}</ListBucketResult>`;
  }
}
