import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import type { Cleanup } from "../../support/cleanup.js";

/** Searches the beginning of each packet that passes this namespace for some texts. */
export class Capture {
  readonly found = new Set<string>();

  /** Undefined without tcpdump. */
  static async start(cleanup: Cleanup, texts: readonly string[]): Promise<Capture | undefined> {
    if (spawnSync("tcpdump", ["--version"]).status !== 0) return undefined;
    const child = spawn("tcpdump", ["-i", "any", "-s", "512", "-U", "-w", "-", "tcp"]);
    cleanup.defer(() => child.kill("SIGKILL"));
    const capture = new Capture();
    let last = "";
    child.stdout.setEncoding("latin1").on("data", (chunk: string) => {
      last = last.slice(-100) + chunk;
      for (const text of texts) if (last.includes(text)) capture.found.add(text);
    });
    await once(child.stderr, "data");
    return capture;
  }
}
