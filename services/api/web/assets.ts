import { hash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { gzipSync } from "node:zlib";

/**
 * The directory of the web console's static files. It is next to the compiled services, both in a build and in a
 * package.
 */
const DIRECTORY = new URL("../../../console/", import.meta.url);

const TYPES = {
  "index.html": "text/html",
  "console.js": "text/javascript",
  "console.css": "text/css",
  "icon.svg": "image/svg+xml",
  "licenses.txt": "text/plain",
};

/** A static file of the console. It is served from memory, so a request's URL is never used as a path on disk. */
export class Asset {
  private readonly etag: string;
  private readonly gzipped: Buffer;

  constructor(
    private readonly type: string,
    private readonly bytes: Buffer,
  ) {
    this.etag = `W/"${hash("sha256", bytes, "base64url")}"`;
    // A `memLevel` below the default makes deflate start a new block, with a new Huffman table, more often. That
    // compresses the console's script better, because its code and its base64 data need different tables.
    this.gzipped = gzipSync(bytes, { level: 9, memLevel: 6 });
  }

  send({ headers }: IncomingMessage, response: ServerResponse): void {
    response.setHeader("etag", this.etag).setHeader("cache-control", "no-cache").setHeader("vary", "accept-encoding");
    if (headers["if-none-match"] === this.etag) {
      response.writeHead(304).end();
      return;
    }
    const takesGzip = /\bgzip\b(?!; ?q=0(?!\.\d*[1-9]))/.test(headers["accept-encoding"] ?? "");
    if (takesGzip) response.setHeader("content-encoding", "gzip");
    response.setHeader("content-type", `${this.type}; charset=utf-8`).end(takesGzip ? this.gzipped : this.bytes);
  }
}

/** All files of the console, by the path of their URL. */
export async function readAssets(): Promise<ReadonlyMap<string, Asset>> {
  const assets = new Map<string, Asset>();
  for (const [name, type] of Object.entries(TYPES))
    assets.set(name === "index.html" ? "/" : `/${name}`, new Asset(type, await readFile(new URL(name, DIRECTORY))));
  return assets;
}
