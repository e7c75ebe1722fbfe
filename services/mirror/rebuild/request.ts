import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import { parseWhen } from "../../model/when.js";

/** The operator's arguments, as typed. Repeating the same request resumes an interrupted rebuild. */
export interface RebuildRequest {
  /**
   * The URL of the mirror. Without it, the source is the history root, the volume's history on a second file system.
   */
  readonly from?: string | undefined;
  readonly asOf?: string | undefined;
  readonly snapshot?: string | undefined;
  readonly path?: string | undefined;
  readonly inPlace?: boolean | undefined;
  readonly allowIncomplete?: boolean | undefined;
}

/** The rebuild cannot proceed until the operator decides or changes something. The message says what. */
export class RebuildRefusedError extends Error {}

export function timeAskedFor({ asOf }: RebuildRequest, nowMs: number): number | undefined {
  try {
    return asOf === undefined ? undefined : parseWhen(asOf, new Date(nowMs)).getTime();
  } catch (error) {
    throw new RebuildRefusedError(`--as-of ${JSON.stringify(asOf)} is no time. ${(error as Error).message}`);
  }
}

/** Returns the tree whose live files are written, from `--path`. A leading "./" and a trailing "/" are removed. */
export function treeAskedFor({ path = "." }: RebuildRequest): FilePath | "" {
  const tree = path.normalize("NFC").replace(/^(\.\/+)+(?=.)|(?<=.)\/+$/g, "");
  const problem = tree === "." ? undefined : problemOfPath(tree);
  if (problem) throw new RebuildRefusedError(`--path ${JSON.stringify(path)} ${problem}.`);
  return tree === "." ? "" : (tree as FilePath);
}

/** Advice about bucket versions to append to an error message, with a leading space. Empty unless the mirror is S3. */
export function otherWayOf({ from = "", asOf }: RebuildRequest): string {
  if (!/^s3:/i.test(from)) return "";
  return asOf === undefined
    ? " If the bucket keeps versions, --as-of with a time before the harm also reads what was deleted or overwritten."
    : " If the bucket keeps versions and was harmed before that time, give --as-of an earlier one.";
}

/** Formats the options that select what is rebuilt as command-line arguments, quoted for a shell. */
export function optionsOf({ asOf, snapshot, path }: RebuildRequest): string {
  const quoted = (value: string): string =>
    /^[\w./:+@-]+$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`;
  const given = Object.entries({ "as-of": asOf, snapshot, path });
  return given.flatMap(([name, value]) => (value === undefined ? [] : `--${name} ${quoted(value)}`)).join(" ");
}
