import { type Download, type FileInfo, FileType, type LeftOutEntry, type PathNote } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { asOfFrom, type PointFlags } from "../commands/point.js";

/** The tree that a command reads: the live one, or the one of a point in the past. */
export interface View {
  readonly isPast: boolean;
  stat(path: string): Promise<FileInfo>;
  list(path: string, recursive: boolean, onLeftOut: (entry: LeftOutEntry) => void): AsyncIterable<FileInfo>;
  /** `listed` is the file's revision, if the caller already knows it from `list`. */
  download(path: string, listed?: bigint): Promise<Download>;
}

export function viewOf({ client, output, signal }: CommandContext, flags: PointFlags = {}): View {
  const asOf = asOfFrom(flags);
  if (asOf === undefined)
    return {
      isPast: false,
      stat: (path) => client.stat(path, { signal }),
      list: (path, recursive, onLeftOut) => client.list(path, { recursive, signal, onLeftOut }),
      download: (path) => client.download(path, { signal }),
    };
  const onNote = ({ path, note }: Pick<PathNote, "path" | "note">) => output.doubt(path, note);
  const onPointNote = (note: string) => output.pointNote(note);
  return {
    isPast: true,
    stat: (path) => client.history.stat(path, asOf, { signal, onNote, onPointNote }),
    async *list(path, recursive, onLeftOut) {
      const onUnknown = (unknown: PathNote) => onLeftOut(leftOutOf(unknown));
      let withoutHistory = 0;
      for await (const file of client.history.list(path, asOf, { recursive, signal, onNote, onPointNote, onUnknown })) {
        if (file.type === FileType.FILE && file.revision === 0n) withoutHistory += 1;
        yield file;
      }
      if (withoutHistory > 0) output.note(withoutHistorySentence(withoutHistory));
    },
    async download(path, listed = 0n) {
      if (listed > 0n) return await client.downloadRevision(path, listed, { signal });
      const download = await client.history.download(path, asOf, { signal });
      onPointNote(download.pointNote);
      for (const note of download.warnings) onNote({ path, note });
      return download;
    },
  };
}

/**
 * Converts a path for which the history cannot tell the past state into a LeftOutEntry, the type for entries that a
 * live listing omits. Callers can then report both cases through the same `onLeftOut` callback.
 */
function leftOutOf({ path, note }: PathNote): LeftOutEntry {
  const at = path.lastIndexOf("/");
  const directory = path.slice(0, Math.max(0, at));
  const name = Buffer.from(path.slice(at + 1) || ".");
  return {
    $typeName: "safefile.v1.LeftOutEntry",
    directory,
    name,
    type: FileType.UNSPECIFIED,
    reason: note,
    unreadable: false,
  };
}

const withoutHistorySentence = (files: number): string =>
  `safefile: ${files} of these files ${files === 1 ? "has" : "have"} no revision, and no change since. ` +
  "Other programs write here, and a file that one of them has deleted before a capture cannot be listed.";
