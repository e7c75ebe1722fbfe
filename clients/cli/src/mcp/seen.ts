import { CliError } from "../failure.js";

/**
 * The prefix of an etag that is returned with a partial read. It is in the etag itself so that it survives a restart of
 * this process, which the MCP host may do between calls.
 */
const PART = "part:";
/** Beyond this many etags the oldest is forgotten. An agent must then read a long file again before it replaces it. */
const ETAGS_MAX = 10_000;

/** Sorted, disjoint ranges of a text. */
type Ranges = readonly (readonly [start: number, end: number])[];

/** Models tend to drop the quotation marks of an etag, so tools use etags without them. */
const bare = (etag: string): string => etag.replaceAll('"', "");

/** The service's etag for one that a tool has handed out. */
export const serviceEtag = (etag: string): string => `"${bare(etag).replace(new RegExp(`^${PART}`), "")}"`;

/**
 * Tracks which ranges of each file version the agent has read, and issues its etags. Only a version that the agent has
 * seen completely may be overwritten, so that a write never destroys unread text.
 */
export class Seen {
  /** By etag, then by path, because the files of one transaction or restore share their etag. */
  private readonly contents = new Map<string, Map<string, Ranges | "whole">>();

  /** Notes that the agent gets a range of a text of `length`, and returns the etag to give it. */
  part(path: string, etag: string, start: number, end: number, length: number): string {
    const before = this.contents.get(etag)?.get(path) ?? [];
    if (before === "whole") return this.whole(path, etag);
    const ranges = joined([...before, [start, end]]);
    if (ranges[0]?.[0] === 0 && ranges[0][1] >= length) return this.whole(path, etag);
    this.note(path, etag, ranges);
    return PART + bare(etag);
  }

  /** Notes that the agent knows all of a content, and returns the etag to give it. */
  whole(path: string, etag: string): string {
    this.note(path, etag, "whole");
    return bare(etag);
  }

  /**
   * Records a patch of the version with the etag `given`, and returns the new etag for the agent. The result is fully
   * seen only if that version was.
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

  /** The first offset that the agent has not seen, if any. An unknown etag without the `PART` prefix is fully seen. */
  private gapOf(path: string, given: string): number | undefined {
    const paths = this.contents.get(serviceEtag(given));
    if (!paths) return bare(given).startsWith(PART) ? 0 : undefined;
    const ranges = paths.get(path) ?? [];
    if (ranges === "whole") return undefined;
    return ranges[0]?.[0] === 0 ? ranges[0][1] : 0;
  }

  private note(path: string, etag: string, seen: Ranges | "whole"): void {
    const paths = this.contents.get(etag) ?? new Map();
    // A map keeps the order of insertion, so the first key is the one that was used longest ago.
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
