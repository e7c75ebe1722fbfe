import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { writeManPages } from "../../scripts/docs/man.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { commandTree } from "./in-process.js";

test("each command has a man page with all its options, in which groff finds no fault", async (t) => {
  const dir = await tempDir(Cleanup.of(t));
  const pages = await writeManPages(dir, true);
  const textOf = async (name: string) =>
    (await readFile(`${dir}/share/man/man1/${name}.1`, "utf8")).replaceAll("\\-", "-");
  for (const command of commandTree().commands) {
    const text = await textOf(`safefile-${command.name()}`);
    for (const { flags } of [command, ...command.commands].flatMap(({ options }) => options))
      assert.ok(text.includes(flags), `${command.name()} ${flags}`);
  }
  assert.match(await textOf("safefile"), /safefile-restore\(1\).*--address.*\.SH TIMES.*done in part/s);
  assert.match(await textOf("safefile-server"), /safefile-server rebuild.*--as-of/s);
  const groff = spawnSync("groff", ["-man", "-ww", "-z", "-Tutf8", ...pages], { cwd: dir, encoding: "utf8" });
  if (!groff.error) assert.equal(groff.stderr, "");
});
