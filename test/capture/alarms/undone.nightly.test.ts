/** An undo of a rescue brings the damage back, and the next rescue takes it away again. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { served } from "../../clients/served.js";
import { outputOf, safefile } from "../../support/cli.js";
import { settle } from "../engine/fixture.js";

const FILL = "mkdir tree; for n in {1..12}; do yes report $n | head -100 > tree/$n; done";
const ACCIDENT = `cd tree; ruin() { { printf '\\234\\1'; head -c 2000 /dev/urandom; } > $1; }
  rm {1..8}; for n in {5..8}.locked {9..12}; do ruin $n; done`;

for (const first of ["--rescue", "--delete-extra"])
  test(`I4: a rescue brings back all files after a restore with ${first} was undone`, async (t) => {
    const { replica, volume } = await served(t);
    const shell = (script: string) => `${execFileSync("bash", ["-ec", script], { cwd: volume })}`;
    const run = (words: string, expected = 0) => outputOf(expected, words, { address: replica.address });
    shell(FILL);
    const good = shell("cksum tree/*");
    await settle(volume);
    await run("capture tree");
    shell(ACCIDENT);
    await settle(volume);
    await safefile(["capture", "tree"], { address: replica.address });
    const command = /`safefile (restore [^`]*)`/.exec(await run("incidents"))?.[1] ?? assert.fail("no alarm");

    const done = await run(command.replace("--rescue", first));
    const undo = /`safefile (undo [^`]*)`/.exec(done)?.[1] ?? assert.fail(done);
    assert.match(await run(undo, 7), /have the damage of the alarm/);
    assert.equal(shell("ls tree | wc -l"), "8\n");
    await run(command);
    assert.equal(shell("cksum tree/*"), good);
  });
