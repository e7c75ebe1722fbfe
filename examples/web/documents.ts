import { randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { type SafefileClient, SafefileError } from "@safefile/client";

const DOCUMENT = /^\/documents\/(\w[\w.-]{0,199})$/;
const HTTP_STATUS: Record<string, number> = { INVALID_ARGUMENT: 400, NOT_FOUND: 404, ABORTED: 409, UNAVAILABLE: 503 };

/** The content of index/NAME.json. The worker adds `words`. */
export interface Entry {
  readonly name: string;
  readonly sizeBytes: number;
  readonly words?: number;
}

/** A web service for documents. Each has an entry in the index that fits it, even after a crash. */
export class Documents {
  constructor(private readonly client: SafefileClient) {}

  async store(name: string, body: AsyncIterable<Uint8Array>): Promise<Entry> {
    // The body may be large and slow, so it is streamed to a name of its own. That survives the loss of a replica.
    const incoming = `incoming/${randomUUID()}`;
    const { file } = await this.client.upload(incoming, body);
    const entry = { name, sizeBytes: Number(file?.sizeBytes) };
    try {
      // Both changes commit, or neither does.
      await this.client.transaction((tx) =>
        tx.move(incoming, `documents/${name}`, { overwrite: true }).write(`index/${name}.json`, JSON.stringify(entry)),
      );
    } catch (error) {
      await this.client.remove(incoming).catch(() => undefined);
      throw error;
    }
    return entry;
  }

  async remove(name: string): Promise<void> {
    await this.client.transaction((tx) => tx.remove(`documents/${name}`).remove(`index/${name}.json`));
  }

  /** Reads the whole index as it was at one moment. */
  async list(): Promise<Entry[]> {
    const { files } = await this.client.readTree("index");
    return [...files.values()].map(({ bytes }) => JSON.parse(new TextDecoder().decode(bytes)));
  }

  readonly serve = (request: IncomingMessage, response: ServerResponse): void => {
    this.route(request, response).catch((error: Error) => {
      // A download that breaks must not look complete.
      if (response.headersSent) response.destroy();
      else
        answer(response, (error instanceof SafefileError && HTTP_STATUS[error.status]) || 500, {
          error: error.message,
        });
    });
  };

  private async route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = "" } = request;
    if (method === "GET" && url === "/documents") return answer(response, 200, await this.list());
    const name = DOCUMENT.exec(url)?.[1];
    if (!name) return answer(response, 404, { error: "Use /documents or /documents/NAME." });
    switch (method) {
      case "PUT":
        return answer(response, 201, await this.store(name, request));
      case "GET":
        response.setHeader("content-type", "application/octet-stream");
        return await pipeline(await this.client.download(`documents/${name}`), response);
      case "DELETE":
        await this.remove(name);
        return answer(response, 200, { name });
      default:
        return answer(response, 405, { error: "Use PUT, GET or DELETE." });
    }
  }
}

function answer(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { "content-type": "application/json" }).end(`${JSON.stringify(body)}\n`);
}
