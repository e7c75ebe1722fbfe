import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { runHere } from "../clients/in-process.js";
import { served } from "../clients/served.js";
import { collect, moment } from "./fixture.js";

test("a change of its mode does not make a directory older than it is", async (t) => {
  const { client, volume, address } = await served(t);
  const write = (path: string) => client.write(path, Buffer.from(path));
  for (const path of ["t/file", "t/older/file", "t/empty/gone"]) await write(path);
  await client.remove("t/empty/gone");
  const point = await moment();
  for (const path of ["t/older/more", "t/newer/file"]) await write(path);
  const modeOf = (name: string) => fs.statSync(`${volume}/t/${name}`).mode & 0o777;
  const mode = modeOf("older");
  for (const name of ["empty", "newer", "older"]) await client.setAttributes(`t/${name}`, { mode: 0o700 });

  const listed = await collect(client.history.list("t", point));
  assert.deepEqual(
    listed.map(({ path }) => path),
    ["t/empty", "t/file", "t/older"],
  );
  assert.equal(listed.at(-1)?.mode, mode);

  const restore = async (...flags: string[]) => {
    const args = ["restore", "t", "--tree", "--as-of", point.toISOString(), ...flags];
    const { code, stderr } = await runHere(args, { SAFEFILE_ADDRESS: address });
    assert.equal(code, 0, stderr);
  };
  await restore("--to", "copy");
  assert.deepEqual(fs.readdirSync(`${volume}/copy`).sort(), ["empty", "file", "older"]);
  await restore();
  assert.deepEqual(["empty", "newer", "older"].map(modeOf), [mode, 0o700, mode]);
});
