import type { FilePath } from "../../model/path.js";
import { deleteLeaf, directoryLeaf, writeLeaf } from "./names.js";

/** One path that an operation changes, with the properties that determine how it is staged. */
export interface Part {
  readonly path: FilePath;
  readonly makes: "file" | "directory" | "nothing";
  /** The file becomes a symbolic or hard link, which needs a staged directory. */
  readonly isLink?: boolean;
  /** Permission bits of a directory that it makes. */
  readonly mode: number | undefined;
  /** Published by link, so that it replaces nothing. */
  readonly createOnly: boolean;
  /** A finished upload that becomes the staged file. */
  readonly uploadId: string | undefined;
}

const LEAVES = { file: writeLeaf, directory: directoryLeaf, nothing: deleteLeaf };

/** The name of the part at `index` inside a staged directory. */
export const leafOf = ({ makes }: Part, index: number): string => LEAVES[makes](index);
