import { type FilePath, problemOfPath } from "../../model/path.js";
import { parseWhen } from "../../model/when.js";

/** The operator's arguments, as typed. Repeating the same request resumes an interrupted rebuild. */
export interface RebuildRequest {
  /** Without it, the history root is the source. */
  readonly from?: string | undefined;
  readonly asOf?: string | undefined;
  readonly snapshot?: string | undefined;
  readonly path?: string | undefined;
  readonly inPlace?: boolean | undefined;
  readonly allowIncomplete?: boolean | undefined;
}

/** A person has to decide or change something first. The message says what. */
export class RebuildRefusedError extends Error {}

export function timeAskedFor({ asOf }: RebuildRequest, nowMs: number): number | undefined {
  try {
    return asOf === undefined ? undefined : parseWhen(asOf, new Date(nowMs)).getTime();
  } catch (error) {
    throw new RebuildRefusedError(`--as-of ${JSON.stringify(asOf)} is no time. ${(error as Error).message}`);
  }
}

/** The tree whose live files are written. People type it with "./" before it or "/" after it, too. */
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

/** The options that choose what is rebuilt, as a shell takes them. */
export function optionsOf({ asOf, snapshot, path }: RebuildRequest): string {
  const quoted = (value: string): string =>
    /^[\w./:+@-]+$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`;
  const given = Object.entries({ "as-of": asOf, snapshot, path });
  return given.flatMap(([name, value]) => (value === undefined ? [] : `--${name} ${quoted(value)}`)).join(" ");
}
