/**
 * Loaded into a replica by `node --import`. Kills it just before it replaces a file `before`, or just after a file
 * `after`.
 */
import fs from "node:fs";

const { rename, renameSync } = fs;
const killAt = (name: string, target: string): unknown =>
  target.endsWith(`/${name}`) && process.kill(process.pid, "SIGKILL");

Object.assign(fs, {
  renameSync(source: string, target: string): void {
    killAt("before", target);
    renameSync(source, target);
    killAt("after", target);
  },
  rename(source: string, target: string, done: fs.NoParamCallback): void {
    killAt("before", target);
    rename(source, target, (error) => killAt("after", target) || done(error));
  },
});
