import assert from "node:assert/strict";
import { chownSync, writeFileSync } from "node:fs";
import { chmod, open, readFile } from "node:fs/promises";
import { test } from "node:test";
import { retryOnEstale } from "../../services/volume/network/network-calls.js";
import { Cleanup } from "../support/cleanup.js";
import { IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { tempVolume } from "../support/volume.js";

test("a call waits for the owner of a file that root has just made", { skip: !IS_ROOT && "needs root" }, async (t) => {
  const top = await tempVolume(Cleanup.of(t));
  await chmod(top, 0o755);
  await using directory = await open(top);
  let refusals = 0;
  const read = retryOnEstale(async (name) => {
    process.seteuid?.(ORDINARY_USER.uid);
    const [answer] = await Promise.allSettled([readFile(`${top}/${name.split("/").at(-1)}`, "utf8")]);
    process.seteuid?.(0);
    if (answer.status === "fulfilled") return answer.value;
    refusals += 1;
    if (name.endsWith("late") && refusals === 2) chownSync(`${top}/late`, ORDINARY_USER.uid, ORDINARY_USER.gid);
    throw answer.reason;
  });

  writeFileSync(`${top}/late`, "mine", { mode: 0o600 });
  assert.equal(await read(`/proc/self/fd/${directory.fd}/late`), "mine");
  writeFileSync(`${top}/never`, "root's", { mode: 0o600 });
  await assert.rejects(read(`/proc/self/fd/${directory.fd}/never`), { code: "EACCES" });
});
