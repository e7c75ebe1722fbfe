import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import type { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { isInOwnNetwork } from "./network.js";

const HOSTS = "/etc/hosts";
/** The file keeps its length and is never truncated, so that no lookup finds it empty. */
const ADDED_CHARS = 1_000;

/** The host names of the trial, in an /etc/hosts that only its own processes see. */
export class Names {
  private readonly addresses = new Map<string, readonly string[]>();
  private readonly original = readFileSync(HOSTS, "utf8");

  private constructor(private readonly file: string) {}

  static async mount(cleanup: Cleanup): Promise<Names> {
    assert(isInOwnNetwork, "names are set only in a mount namespace of the test");
    const names = new Names(`${await tempDir(cleanup)}/hosts`);
    writeFileSync(names.file, names.original, { mode: 0o644 });
    execFileSync("mount", ["--bind", names.file, HOSTS]);
    cleanup.defer(() => execFileSync("umount", ["--lazy", HOSTS]));
    return names;
  }

  set(name: string, addresses: readonly string[]): void {
    this.addresses.set(name, addresses);
    const lines = [...this.addresses].flatMap(([name, all]) => all.map((address) => `${address} ${name}\n`));
    writeFileSync(this.file, lines.join("").padEnd(ADDED_CHARS, "\n") + this.original, { flag: "r+" });
  }
}
