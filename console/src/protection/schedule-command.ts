import { visible } from "../parts/format.js";

/** A path as one word of a shell. The command takes a path as it is after "/./". */
function wordOf(path: string): string {
  const exact = /^[-~\s]|\s$/.test(path) ? `/./${path}` : path || "/";
  return /^[\p{L}\p{N}_./-]+$/u.test(exact) ? exact : `'${exact.replaceAll("'", "'\\''")}'`;
}

/** The command that schedules captures of the tree `path`, and of nothing else. */
export const scheduleCommand = (path: string): string =>
  visible(`safefile capture ${wordOf(path)} --every 10min --keep-daily 7`);
