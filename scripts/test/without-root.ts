import { spawnSync } from "node:child_process";
import { chownSync, existsSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import path from "node:path";
import { ORDINARY_USER } from "../../test/support/ordinary-user.js";
import { ROOT } from "./files.js";
import { scratchIn } from "./scratch.js";

export const DROP_ROOT = ["--import", new URL("./drop-root.js", import.meta.url).href];

const OTHERS_MAY_ENTER = 0o001;
/** These variables name programs and directories that the tests use. */
const PLACES = ["REDIS_SERVER_BIN", "SAFEFILE_TEST_WEED", "SAFEFILE_TEST_LOWEST_NODE", "SAFEFILE_TEST_DIR"];

const wayTo = (place: string): string[] => (place === "/" ? [] : [...wayTo(path.dirname(place)), place]);

/**
 * The checkout may lie below a directory that only root may enter, such as /root. Then the runner starts again, in a
 * mount namespace in which that directory is open. Every path stays the same, and no other process sees a change.
 */
export function openTheWay(): void {
  const places = [ROOT, process.execPath, tmpdir(), ...PLACES.flatMap((name) => process.env[name] ?? [])];
  const ways = places.filter(existsSync).flatMap((place) => wayTo(realpathSync(place)));
  const closed = [...new Set(ways)].filter((each) => {
    const stat = statSync(each);
    return stat.isDirectory() && (stat.mode & OTHERS_MAY_ENTER) === 0;
  });
  if (closed.length === 0) return;
  if (spawnSync("unshare", ["--mount", "true"]).status !== 0)
    throw new Error(
      `The tests run as an ordinary user, who may not enter ${closed.join(" and ")}, and this machine allows no mount ` +
        "namespace. Move the checkout, or run the tests without root.",
    );
  const script = path.join(ROOT, "scripts/test/open-directories.sh");
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  process.execve!(
    "/usr/bin/env",
    ["env", "unshare", "--mount", "bash", script, ...closed, "--", ...again],
    process.env,
  );
}

/** Makes a home for the ordinary user, and returns the variables that differ from root's. */
export function ordinaryEnvironment(): Record<string, string> {
  const home = scratchIn(tmpdir());
  chownSync(home, ORDINARY_USER.uid, ORDINARY_USER.gid);
  // Git refuses a clone that another user owns.
  writeFileSync(path.join(home, ".gitconfig"), "[safe]\n\tdirectory = *\n");
  const isRoots = (directory: string) => directory.startsWith(`${homedir()}/`) && !directory.startsWith(`${ROOT}/`);
  const directories = (process.env.PATH ?? "").split(":").filter((each) => !isRoots(each));
  return { HOME: home, TMPDIR: home, PATH: directories.join(":") };
}
