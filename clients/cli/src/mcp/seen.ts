import { CliError } from "../failure.js";

/**
 * The prefix of an etag that an agent gets after reading only part of a file. The `write` tool rejects such an etag
 * until the agent has read the rest. The prefix keeps that rule working if the MCP host restarts this process between
 * calls, which loses the state of `Seen`.
 */
const PART = "part:";
/**
 * The maximum number of etags that `Seen` tracks. Beyond it, the least recently used etag is evicted, and an agent that
 * was reading that file in parts must start again.
 */
const ETAGS_MAX = 10_000;

/** Sorted, disjoint ranges of a text. */
type Ranges = readonly (readonly [start: number, end: number])[];

/**
 * Strips the quotation marks of an etag. Tools hand out etags without them, because language models tend to drop them.
 */
const bare = (etag: string): string => etag.replaceAll('"', "");

/** Converts an etag that a tool has handed out back to the service's form: in quotation marks, and without `PART`. */
export const serviceEtag = (etag: string): string => `"${bare(etag).replace(new RegExp(`^${PART}`), "")}"`;

/**
 * Tracks which ranges of each file version the agent has read, and issues its etags. Only a version that the agent has
 * seen completely may be overwritten, so that a write never destroys unread text.
 */
export class Seen {
  /**
   * The ranges that the agent has read, by etag and then by path. The etag alone does not identify a file, because all
   * files of one transaction or restore share it.
   */
  private readonly contents = new Map<string, Map<string, Ranges | "whole">>();

  /** Records that the agent reads [start, end) of a text of `length` characters. Returns the etag to give the agent. */
  part(path: string, etag: string, start: number, end: number, length: number): string {
    const before = this.contents.get(etag)?.get(path) ?? [];
    if (before === "whole") return this.whole(path, etag);
    const ranges = joined([...before, [start, end]]);
    if (ranges[0]?.[0] === 0 && ranges[0][1] >= length) return this.whole(path, etag);
    this.note(path, etag, ranges);
    return PART + bare(etag);
  }

  /** Records that the agent knows the whole content of this version. Returns the etag to give the agent. */
  whole(path: string, etag: string): string {
    this.note(path, etag, "whole");
    return bare(etag);
  }

  /**
   * Records that a patch turned the version `given` into the version `etag`, and returns the etag to give the agent.
   * The new version counts as fully seen only if the old version was.
   */
  patched(path: string, given: string, etag: string): string {
    if (this.gapOf(path, given) === undefined) return this.whole(path, etag);
    this.note(path, etag, []);
    return PART + bare(etag);
  }

  /** Throws unless the agent has seen all of the content that `given` names. */
  checkWhole(path: string, given: string): void {
    const offset = this.gapOf(path, given);
    if (offset === undefined) return;
    throw new CliError(
      `You have not read all of ${path}, and write would replace the rest, too. Nothing was changed; use patch, ` +
        `or read it from offset ${offset} to its end and write with the etag of the last part.`,
    );
  }

  /**
   * The first offset that the agent has not seen, or undefined if it has seen everything. An etag that is not tracked,
   * as after a restart, counts as fully seen unless it has the `PART` prefix.
   */
  private gapOf(path: string, given: string): number | undefined {
    const paths = this.contents.get(serviceEtag(given));
    if (!paths) return bare(given).startsWith(PART) ? 0 : undefined;
    const ranges = paths.get(path) ?? [];
    if (ranges === "whole") return undefined;
    return ranges[0]?.[0] === 0 ? ranges[0][1] : 0;
  }

  private note(path: string, etag: string, seen: Ranges | "whole"): void {
    const paths = this.contents.get(etag) ?? new Map();
    // Reinsert the key to move it to the end of the map. The first key is then the least recently used.
    this.contents.delete(etag);
    this.contents.set(etag, paths.set(path, seen));
    if (this.contents.size > ETAGS_MAX) this.contents.delete(this.contents.keys().next().value!);
  }
}

function joined(ranges: Ranges): Ranges {
  const result: [number, number][] = [];
  for (const [start, end] of [...ranges].sort(([left], [right]) => left - right)) {
    const last = result.at(-1);
    if (last && start <= last[1]) last[1] = Math.max(last[1], end);
    else result.push([start, end]);
  }
  return result;
}
