import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { TestContext } from "node:test";
import { type Program, startCommand } from "../demo/program.js";
import { ROOT } from "../install/machine.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";

/** A developer's directory, with `safefile-server` on the PATH and a TMPDIR of its own. */
export class Project {
  readonly env: { readonly PATH: string; readonly TMPDIR: string };

  private constructor(
    private readonly cleanup: Cleanup,
    readonly dir: string,
  ) {
    this.env = { PATH: `${dir}/bin:${process.env.PATH}`, TMPDIR: `${dir}/tmp` };
    mkdirSync(this.env.TMPDIR);
    this.install("safefile-server", process.execPath, path.join(ROOT, "dist/services/server/main.js"));
  }

  static async make(t: TestContext): Promise<Project> {
    const cleanup = Cleanup.of(t);
    return new Project(cleanup, await tempVolume(cleanup));
  }

  write(name: string, text: string, mode = 0o644): void {
    const file = path.join(this.dir, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, text, { mode });
  }

  /** Puts a command on the PATH that runs these words. */
  install(name: string, ...words: string[]): void {
    this.write(`bin/${name}`, `#!/bin/sh\nexec '${words.join("' '")}' "$@"\n`, 0o755);
  }

  start(command: string, env: NodeJS.ProcessEnv = {}): Program {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(SAFEFILE_|OTEL_|NODE_TEST_)/.test(name));
    const options = { cwd: this.dir, env: { ...Object.fromEntries(inherited), ...this.env, ...env } };
    return startCommand(this.cleanup, ["sh", "-c", `exec ${command}`], options);
  }

  /** Runs a command to its end, and returns its output. */
  async run(command: string, env: NodeJS.ProcessEnv = {}, exit: number | NodeJS.Signals = 0): Promise<string> {
    const program = this.start(command, env);
    assert.equal(await program.exited, exit, `${command}\n${program.output()}`);
    return program.output();
  }

  temporaryVolumes(): string[] {
    return readdirSync(this.env.TMPDIR).filter((name) => name.startsWith("safefile"));
  }

  /** The processes whose working directory is in the project. That of Redis is in the volume. */
  processes(): string[] {
    return readdirSync("/proc").filter((pid) => {
      try {
        return readlinkSync(`/proc/${pid}/cwd`).startsWith(this.dir);
      } catch {
        return false;
      }
    });
  }

  async assertNothingLeft(): Promise<void> {
    await eventually(() => assert.deepEqual([...this.processes(), ...this.temporaryVolumes()], []));
  }
}
