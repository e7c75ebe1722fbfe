/** Copies of trees beside entries that the replica or the caller may not change. */
import assert from "node:assert/strict";
import { chmodSync, chownSync, statSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { runHere } from "../clients/in-process.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startWorld } from "../support/world.js";
import { plant } from "./site.js";

const skip = process.getuid?.() !== 0 && "needs root";
const POLICIES = `permit (principal, action, resource);
forbid (principal, action == Safefile::Action::"write", resource == Safefile::Path::"drop");
forbid (principal, action == Safefile::Action::"write", resource == Safefile::Path::"policy/extra");`;

const cleanup = Cleanup.of({ after });
const dir = plant(await tempDir(cleanup), {});
writeFileSync(`${dir}/policies.cedar`, POLICIES);
const { volume, replica } = await startWorld(cleanup, { SAFEFILE_POLICY_FILE: `${dir}/policies.cedar` });
const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: replica.address });
const modes = (...paths: string[]) => paths.map((path) => (statSync(`${volume}/${path}`).mode & 0o777).toString(8));

for (const [name, why] of [
  ["foreign", "belongs to another user"],
  ["policy", "may not be changed"],
] as const)
  test(`sync keeps a directory closed for an entry that ${why}`, { skip }, async () => {
    const live = plant(`${volume}/${name}`, { extra: "secret", own: "secret" });
    chmodSync(live, 0o700);
    giveToOrdinaryUser(live);
    if (name === "foreign") chownSync(`${live}/extra`, 61001, 61001);
    const { code, stderr } = await run("sync", plant(`${dir}/${name}`, { page: "new" }), name);
    assert.equal(code, 7, stderr);
    assert.match(stderr, new RegExp(`${name}/extra, which ${why}`));
    assert.deepEqual(modes(name, `${name}/extra`, `${name}/own`, `${name}/page`), ["700", "644", "644", "644"]);
  });

test("put -r narrows the files of a private directory that only their writes may make", { skip }, async () => {
  chmodSync(plant(`${dir}/drop`, { key: "secret", "in/key": "secret" }), 0o700);
  const { code, stderr } = await run("put", "-r", `${dir}/drop`, "drop");
  assert.equal(code, 0, stderr);
  assert.deepEqual(modes("drop", "drop/key", "drop/in"), ["755", "600", "700"]);
});
