/**
 * Optional fields of a command's JSON result that report a shortcoming, such as owners that were not preserved.
 * `Output` passes the results that it prints to `caveatsOf`, which turns these fields into warnings for the text
 * output.
 */

import { type Uncopied, uncopiedNotes } from "@safefile/client/internal/sync/uncopied";
import { shownName } from "./names.js";
import { unsteadyLines } from "./unsteady.js";

export interface Caveats extends Uncopied {
  readonly ownersNotKept?: number;
  readonly attributesNotKept?: number;
  readonly modesWidened?: number;
  readonly entriesNarrowed?: number;
  readonly filesUnsteady?: number;
  readonly hardLinksNotKept?: number;
  readonly directoryTimesNotKept?: number;
  readonly undatedPaths?: readonly string[];
  readonly revision?: number | { readonly path: string; readonly unsteady?: boolean } | null;
}

export function caveatsOf(document: Caveats): string[] {
  const { ownersNotKept, filesUnsteady, hardLinksNotKept, directoryTimesNotKept, revision } = document;
  const undated = (document.undatedPaths ?? []).map((path) => shownName(path));
  if (undated.length > 0 && undated.length < (directoryTimesNotKept ?? 0)) undated.push("…");
  const line = (count: number | undefined, one: string, several: string, rest: string): string[] =>
    count ? [`safefile: ${count} ${count === 1 ? one : several} ${rest}`] : [];
  return [
    ...line(
      ownersNotKept,
      "entry did not keep its",
      "entries did not keep their",
      "owner or group: only a service that runs as root can give files away",
    ),
    ...line(
      document.attributesNotKept,
      "entry did not keep all its",
      "entries did not keep all their",
      "ACLs, extended attributes or special bits: the volume cannot hold them, the service may not set them, " +
        "or this kind of change drops them",
    ),
    ...line(document.modesWidened, "existing file gets", "existing files get", "a mode that admits more users"),
    ...line(document.entriesNarrowed, "entry gets", "entries get", "a narrower mode, to stay private"),
    ...line(
      filesUnsteady,
      "file gets an unsteady revision,",
      "files get unsteady revisions,",
      "read while another program wrote. Check the content; `safefile log` shows the last steady revision",
    ),
    ...line(
      hardLinksNotKept,
      "hard link has come back as a copy:",
      "hard links have come back as copies:",
      "the volume refused the link, or the other name has another content or other attributes",
    ),
    ...line(
      directoryTimesNotKept,
      "directory did not get its time:",
      "directories did not get their times:",
      `only the owner of a directory, or root, can set that${undated.length > 0 ? ` (${undated.join(", ")})` : ""}`,
    ),
    ...uncopiedNotes(document).map((note) => `safefile: ${note}`),
    ...(typeof revision === "object" && revision?.unsteady ? unsteadyLines([revision.path]) : []),
  ];
}
