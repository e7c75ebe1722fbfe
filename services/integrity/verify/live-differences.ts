import { hash } from "node:crypto";
import { asKey } from "../../history/packs/table.js";
import { asHint } from "../../model/async/hint.js";
import { type Digested, sameBytes } from "../../model/content.js";
import { hasContent } from "../../model/link.js";
import type { FilePath } from "../../model/paths/path.js";
import { scannerOf } from "../../volume/scan/call-scanner.js";
import { readConsistently } from "../../volume/scan/consistent-read.js";
import { NO_FILE, PROBE_BYTES_MAX, type ProbeResult } from "../../volume/scan/scanner.js";
import { isSameWrite } from "../../volume/unchanged.js";
import { isUnreadable } from "../../volume/unreadable.js";
import type { Stat } from "../../volume/volume.js";
import type { Finding } from "./finding.js";
import type { VerifyScope } from "./scope.js";

/** A probe ends once it has this many bytes, so that the rate stays even and a cancelled run ends soon. */
const PROBED_BYTES_MAX = 4 * 1024 * 1024;
/** No file counts as young and is read twice: a torn read only fails to match. */
const SETTLED_NS = 2n ** 127n;

/** By the scanner's error code, why a sound file cannot be read. */
const OBSTACLES: Readonly<Record<string, string>> = {
  EACCES: "The service may not read the live file",
  ERANGE: "The live file has more than 64 KiB of extended attributes",
};

/** What a revision has left at its path. Without a type that has a content, it has left no file and no link. */
export interface ExpectedFile extends Digested, Pick<Stat, "inode" | "mtimeNs"> {
  readonly path: FilePath;
  readonly type: Stat["type"] | undefined;
}

/** Reads the live files in bulk, and describes those that are not as expected. */
export async function differencesOf(
  scope: VerifyScope,
  files: readonly ExpectedFile[],
): Promise<Map<ExpectedFile, Finding>> {
  const { volume, signal } = scope;
  const scanner = scannerOf(volume);
  const differences = new Map<ExpectedFile, Finding>();
  const compare = async (file: ExpectedFile, probed: ProbeResult): Promise<void> => {
    // A file that cannot be read may still show by its stat that it is another one.
    const isUnread = probed.is === "unreadable" || probed.is === "changing";
    const stat = probed.is === "entry" ? probed.stat : isUnread ? await asHint(volume.peek(file.path)) : undefined;
    const difference = differenceOf(file, probed, stat);
    if (difference) differences.set(file, difference);
  };
  const small: ExpectedFile[] = [];
  let smallBytes = 0;
  const probe = async (): Promise<void> => {
    const all = small.splice(0);
    smallBytes = 0;
    const digests = await scanner.digests?.(
      all.map(({ path }) => path),
      all.map(({ sizeBytes }) => sizeBytes),
    );
    let readBytes = 0;
    const some = all.filter(({ type, sha256, sizeBytes }, at) => {
      if (digests?.[at]) readBytes += sizeBytes;
      return type === "symlink" || digests?.[at] !== (type === "file" ? asKey(sha256) : NO_FILE);
    });
    const wanted = some.map(({ path, type, sizeBytes }) => {
      return { path, sizeBytes, bytesMax: -1, digestAt: type === "file" ? sizeBytes : -1, hasHistory: true };
    });
    for (const [at, probed] of some.length > 0 ? (await scanner.probe(wanted, SETTLED_NS)).entries() : []) {
      if (probed.is === "entry" && probed.sha256) readBytes += probed.stat.sizeBytes;
      await compare(some[at]!, probed);
    }
    await scope.read(readBytes);
  };
  for (const file of files)
    if (file.sizeBytes > PROBE_BYTES_MAX) {
      const reads = (sizeBytes: number): boolean => sizeBytes === file.sizeBytes;
      const sink = ({ length }: Uint8Array) => scope.read(length);
      const reading = { reads, sink, signal, settledNs: SETTLED_NS, refreshes: true };
      await compare(file, await readConsistently(volume, file.path, reading));
    } else {
      small.push(file);
      smallBytes += file.sizeBytes;
      if (smallBytes >= PROBED_BYTES_MAX) await probe();
    }
  if (small.length > 0) await probe();
  return differences;
}

function differenceOf(file: ExpectedFile, probed: ProbeResult, stat: Stat | undefined): Finding | undefined {
  const code = probed.is === "unreadable" ? probed.code : undefined;
  // The stat of an entry decides, unless it has the expected type and size.
  const mayMatch = !stat || (stat.type === file.type && stat.sizeBytes === file.sizeBytes && hasContent(file.type));
  const obstacle = code && OBSTACLES[code];
  if (obstacle && mayMatch) return hasContent(file.type) ? differs(`${obstacle}, so it was not compared.`) : undefined;
  if (code && mayMatch) {
    const error = Object.assign(new Error(`${code}: the live file ${file.path} cannot be read`), { code });
    if (!isUnreadable(error)) throw error;
    const message = `The volume answers ${code} for the live file. Roll the file back to this revision, and check the disk.`;
    return { problem: "CORRUPT", message };
  }
  if (!hasContent(file.type))
    return hasContent(stat?.type)
      ? differs(`Another program has put a ${stat.type === "file" ? "file" : "link"} here.`)
      : undefined;
  if (stat?.type !== file.type)
    return differs("Another program has removed the file, or put something else in its place.");
  const { bytes, sha256 = bytes && hash("sha256", bytes, "buffer") } = probed.is === "entry" ? probed : {};
  if (sha256 && sameBytes(sha256, file.sha256)) return undefined;
  if (file.type === "symlink") return differs("Another program has replaced the link.");
  return sha256 && isSameWrite(file, stat) ? DAMAGED : differs("Another program has changed the file.");
}

const differs = (message: string): Finding => ({ problem: "LIVE_DIFFERS", message });
const DAMAGED: Finding = {
  problem: "CORRUPT",
  message:
    "The live file is damaged: it has the size and time of this revision, but not its bytes. Roll the file back to this revision.",
};
