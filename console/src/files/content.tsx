import type { Point } from "#gen/common_pb.js";
import { files, infoOf, past, recovery } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { bytes, nameOf, visible } from "../parts/format.js";
import { readable } from "../parts/names.js";
import { Loaded, Notice } from "../parts/status.js";
import { targetOf } from "./revision.js";

const SHOWN_BYTES_MAX = 256 * 1024;
const SHOWN_LINES_MAX = 5_000;
/** A download is held in memory until it is complete. */
const DOWNLOAD_BYTES_MAX = 256 * 1024 * 1024;
const DOWNLOAD_START_MS = 60_000;

/** A revision, 0 for the live file, or what the path held at a point. */
type Version = bigint | Point;

/** Reads up to `limit` bytes, or all for 0. A stream that was cut off throws. */
async function read(path: string, version: Version, limit: number, signal: AbortSignal): Promise<Blob> {
  const chunks: BlobPart[] = [];
  const range = { path, limit: BigInt(limit) };
  const parts =
    typeof version === "bigint"
      ? files.readFile({ ...range, revision: version }, { signal })
      : past.readPast({ ...range, point: version }, { signal });
  for await (const { part } of parts) {
    if (part.case === "header" && part.value.sizeBytes > DOWNLOAD_BYTES_MAX)
      throw new Error(`The console downloads up to ${bytes(DOWNLOAD_BYTES_MAX)}. Use “safefile get” for this file.`);
    if (part.case === "chunk") chunks.push(part.value.data.slice());
  }
  // With this type, a browser saves the bytes and never shows them as a page.
  return new Blob(chunks, { type: "application/octet-stream" });
}

export async function download(path: string, version: Version): Promise<void> {
  const ended = new AbortController();
  const href = URL.createObjectURL(await read(path, version, 0, ended.signal).finally(() => ended.abort()));
  Object.assign(document.createElement("a"), { href, download: readable(nameOf(path)) }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_START_MS);
}

/** Undefined for anything but UTF-8 without zero bytes. Other encodings are not guessed. */
function textOf(content: Uint8Array, isCut: boolean): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(content, { stream: isCut });
    return text.includes("\0") ? undefined : text;
  } catch {
    return undefined;
  }
}

/** The target, if the live entry or the revision is a symbolic link. */
async function linkAt(path: string, revision: bigint, signal: AbortSignal): Promise<string> {
  if (revision === 0n) return targetOf((await files.statFile({ path }, { signal })).file);
  return targetOf((await recovery.getRevision({ path, revision }, { signal })).revision);
}

export function Content({ path, version }: { path: string; version: Version }) {
  const query = useQuery("", async (signal) => {
    try {
      const content = new Uint8Array(await (await read(path, version, SHOWN_BYTES_MAX + 1, signal)).arrayBuffer());
      const isCut = content.length > SHOWN_BYTES_MAX;
      return { text: textOf(content, isCut), isCut };
    } catch (error) {
      const mayBeLink = typeof version === "bigint" && infoOf(error)?.reason === "PATH_INVALID";
      const target = mayBeLink && (await linkAt(path, version, signal));
      if (!target) throw error;
      return target;
    }
  });
  return (
    <Loaded query={query}>
      {(found) => (typeof found === "string" ? <p class="empty">A symbolic link to {found}</p> : <Lines {...found} />)}
    </Loaded>
  );
}

function Lines({ text, isCut }: { text: string | undefined; isCut: boolean }) {
  if (text === undefined) return <p class="empty">This is no text in UTF-8. Download it to open it.</p>;
  if (text === "") return <p class="empty">The file is empty.</p>;
  const lines = text.replace(/\r?\n$/, "").split(/\r?\n/);
  return (
    <>
      {(isCut || lines.length > SHOWN_LINES_MAX) && (
        <Notice tone="warn">This is only the beginning. Download the file to see all of it.</Notice>
      )}
      <ol class="lines">
        {lines.slice(0, SHOWN_LINES_MAX).map((line, at) => (
          <li key={at}>{visible(line)}</li>
        ))}
      </ol>
    </>
  );
}
