import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { MAIN, NODE, safefile, tempDir } from "../support/cli.js";
import { served } from "./served.js";

const ODD = `a:b it's $(touch ran) "é"!.txt`;
/** What a person types, and the arguments that the command then gets. */
const KEYS = [
  ["rollb\t", "rollback"],
  ["restore x --overw\tn\t", "restore|x|--overwrite|never"],
  ["events --severity=w\t", "events|--severity=warning"],
  ["--timeout 30 put loc\tte\ta:\t", `--timeout|30|put|local.txt|team/${ODD}`],
  ["--timeout 30 cat 'team/a\t", `--timeout|30|cat|team/${ODD}`],
  ['--timeout 30 cat "team/a\t', `--timeout|30|cat|team/${ODD}`],
] as const;
const SHELLS = {
  bash: ["bash --norc -i", "source <(safefile completion bash)"],
  zsh: ["zsh -f -i", "autoload compinit; compinit -u -D; source <(safefile completion zsh)"],
  fish: ["fish --no-config -i", "set fish_autosuggestion_enabled 0; safefile completion fish | source"],
} as const;

test("completion", { timeout: 600_000 }, async (t) => {
  const { cleanup, client, address } = await served(t);
  await client.write(`team/${ODD}`, Buffer.from("x"));

  for (const [shell, [start, setup]] of Object.entries(SHELLS)) {
    const missing = [shell, "script"].find((tool) => spawnSync(tool, ["--version"]).status !== 0);
    const skip = missing !== undefined && `${missing} is not installed`;
    await t.test(`the Tab key in ${shell} completes commands, options, values and odd paths`, { skip }, async () => {
      const cwd = await tempDir(cleanup);
      await writeFile(path.join(cwd, "local.txt"), "");
      // Completes with the real command, and records the lines that are then entered.
      const recorder = `#!/bin/sh\ncase $1 in *complet*) exec "$NODE" "$MAIN" "$@";; esac\nIFS='|'; echo "$*" >>entered\n`;
      await writeFile(path.join(cwd, "safefile"), recorder, { mode: 0o755 });
      const terminal = { PATH: `${cwd}:${process.env.PATH}`, HOME: cwd, LANG: "C.UTF-8", TERM: "vt100" };
      const env = { ...terminal, NODE, MAIN, SAFEFILE_ADDRESS: address };
      const running = promisify(execFile)("script", ["-qc", start, "/dev/null"], { cwd, env, timeout: 100_000 });
      running.child.stdin?.write([setup, ...KEYS.map(([keys]) => `safefile ${keys}`), "exit\n"].join("\n"));
      await running;
      const entered = await readFile(path.join(cwd, "entered"), "utf8");
      assert.deepEqual(
        entered.trimEnd().split("\n"),
        KEYS.map(([, args]) => args),
      );
      assert.equal(existsSync(path.join(cwd, "ran")), false);
    });
  }

  await t.test("it asks the replica that the line names, and is silent without one", async () => {
    const nowhere = { address: `unix:${await tempDir(cleanup)}/none` };
    const named = await safefile(["__complete", `safefile --json --timeout 30 ls --address ${address} t`], nowhere);
    assert.equal(named.stdout, "words\nteam/\n");
    assert.deepEqual(await safefile(["__complete", "safefile ls t"], nowhere), {
      code: 0,
      stdout: "words\n",
      stderr: "",
    });
  });
});
