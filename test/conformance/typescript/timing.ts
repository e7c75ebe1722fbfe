import { createReadStream } from "node:fs";
import { readFile } from "node:fs/promises";
import type { SafefileClient } from "@safefile/client";
import type { Args } from "./calls.js";

/** The verb `time`. */
export async function timing(client: SafefileClient, { call, path, files = [], times }: Args): Promise<object> {
  const ms: number[] = [];
  let received = 0;
  for (let at = 0; at < times; at++) {
    const data = call === "write" ? await readFile(files[at]) : undefined;
    const startMs = performance.now();
    if (data) await client.write(path, data);
    else if (call === "upload") await client.upload(path, () => createReadStream(files[at]));
    else if (call === "read") received += (await client.read(path)).bytes.length;
    else if (call === "download") for await (const piece of await client.download(path)) received += piece.length;
    else if (call === "list") for await (const _file of client.list(path)) received++;
    else throw new Error(`${call} cannot be timed`);
    ms.push(performance.now() - startMs);
  }
  return { ms, received };
}
