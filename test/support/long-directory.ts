import { PATH_BYTES_MAX } from "../../services/model/paths/path-problem.js";

/** A directory below `top` in which `name` just makes a valid path, and no longer name does. */
export function longDirectory(top: string, name: string): string {
  const sizeBytes = PATH_BYTES_MAX - Buffer.byteLength(`/${name}`);
  const directory = top.padEnd(sizeBytes - 1, `/${"d".repeat(199)}`);
  return `${directory}d`;
}
