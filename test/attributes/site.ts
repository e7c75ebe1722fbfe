import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import type { Cleanup } from "../support/cleanup.js";
import { safefile, tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { asUser, giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startWorld } from "../support/world.js";

/** More than the kernel's clock, which dates files, can be behind. */
const TICKS_MS = 25;

/** A replica of the ordinary user, whose volume every user may enter, and a local directory of that user. */
export async function startSite(cleanup: Cleanup) {
  const { volume, replica, client } = await startWorld(cleanup);
  const local = await tempDir(cleanup);
  chmodSync(volume, 0o755);
  giveToOrdinaryUser(local);
  const shellIn = (cwd: string) => (script: string) => {
    const [program, ...words] = [...asUser(), "bash", "--norc", "-euc", `umask 022; ${script}`];
    execFileSync(program!, words, { cwd });
  };
  return {
    volume,
    local,
    client,
    /** Another program of the replica's user changes the volume. */
    outside: shellIn(volume),
    locally: shellIn(local),
    async run(words: string): Promise<{ code: number | null; said: string }> {
      const { code, stdout, stderr } = await safefile(words.split(" "), { address: replica.address, cwd: local });
      return { code, said: `${words}\n${stdout}${stderr}` };
    },
    modeOf: (path: string): string => (statSync(`${volume}/${path}`).mode & 0o7777).toString(8),
    textOf: (path: string): string | undefined =>
      existsSync(`${volume}/${path}`) ? readFileSync(`${volume}/${path}`, "utf8") : undefined,
    /** Waits until the times of files tell what came before from what comes next. */
    async tick(): Promise<void> {
      const startMs = Date.now();
      await until(() => {
        writeFileSync(`${local}/tick`, "x");
        return statSync(`${local}/tick`).ctimeMs > startMs + TICKS_MS;
      });
    },
  };
}

export type Site = Awaited<ReturnType<typeof startSite>>;
