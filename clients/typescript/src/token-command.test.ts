import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import test from "node:test";
import { TokenCommand } from "./token-command.js";

test("a token command that has failed runs again for the next call", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/safefile-token-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const command = new TokenCommand(["grep", "-s", ".", `${dir}/token`], undefined);
  await assert.rejects(command.token(true), /gave no token/);
  for (const token of ["first", "second"]) {
    writeFileSync(`${dir}/token`, token);
    assert.equal(await command.token(false), "first");
  }
});
