import type { FilePath } from "../../model/paths/path.js";
import { deleteLeaf, directoryLeaf, writeLeaf } from "./names.js";

/**
 * One path that an operation changes. The fields determine how the new entry is staged, that is, prepared under a
 * temporary name.
 */
export interface Part {
  readonly path: FilePath;
  readonly makes: "file" | "directory" | "nothing";
  /** The entry is staged inside a temporary directory, even if it is alone. */
  readonly needsDirectory?: boolean;
  /** The permission bits, if the part creates a directory. */
  readonly mode: number | undefined;
  /** The file must not exist yet. It is published by link(2), which fails instead of replacing a file. */
  readonly createOnly: boolean;
  /** A finished upload that becomes the staged file. */
  readonly uploadId: string | undefined;
}

const LEAVES = { file: writeLeaf, directory: directoryLeaf, nothing: deleteLeaf };

/** The name of the part at `index` inside a staged directory. */
export const leafOf = ({ makes }: Part, index: number): string => LEAVES[makes](index);
