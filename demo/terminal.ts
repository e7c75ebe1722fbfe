import { execFileSync, spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { safefileProcess } from "../test/support/cli.js";
import type { Cluster } from "./cluster.js";
import { count, type Story } from "./story.js";

const SERVER = fileURLToPath(new URL("../services/server/main.js", import.meta.url));
/** Of a longer output, the story shows the first and the last lines. */
const LINES_EACH = 3;

/** Runs commands as a user would, and shows them with their output. */
export class Terminal {
  constructor(
    private readonly story: Story,
    private readonly cluster: Cluster,
  ) {}

  /** Runs `safefile` with these words. */
  async safefile(words: string): Promise<{ code: number | null; tookMs: number }> {
    this.story.say(`$ safefile ${words}`);
    const startMs = performance.now();
    const { code, stdout, stderr } = await safefileProcess(words.split(" "), { address: this.cluster.a.address });
    const lines = `${Buffer.from(stdout, "latin1")}${stderr}`.trimEnd().split("\n");
    const hidden = lines.length - 2 * LINES_EACH;
    if (hidden > 1) lines.splice(LINES_EACH, hidden, `… ${count(hidden)} more lines …`);
    for (const line of lines) this.story.say(`  ${line}`);
    return { code, tookMs: performance.now() - startMs };
  }

  /** Runs `safefile-server` with these words, to its end. */
  server(...words: string[]): { code: number | null; tookMs: number } {
    this.story.say(`$ safefile-server ${words.join(" ")}`);
    const startMs = performance.now();
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("SAFEFILE_")));
    const { status, stdout, stderr } = spawnSync(process.execPath, [SERVER, ...words], { cwd: tmpdir(), env });
    for (const line of `${stderr}${stdout}`.trimEnd().split("\n")) this.story.say(`  ${line}`);
    return { code: status, tookMs: performance.now() - startMs };
  }

  /** Runs a line of the shell in the volume. */
  shell(line: string): void {
    this.story.say(`$ ${line}`);
    execFileSync("sh", ["-ec", line], { cwd: this.cluster.volume });
  }
}
