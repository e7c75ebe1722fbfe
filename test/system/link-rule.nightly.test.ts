import assert from "node:assert/strict";
import { lstat, mkdir, readlink, symlink, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { now, run, watch } from "../restore/jobs.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { Guarded } from "./guarded.js";

const RULES = `
permit (principal, action, resource);
forbid (principal == Safefile::Identity::"token:user", action == Safefile::Action::"administer", resource);
forbid (principal == Safefile::Identity::"token:user", action, resource in Safefile::Path::"shared/secret");
forbid (principal == Safefile::Identity::"token:user", action == Safefile::Action::"read", resource in Safefile::Path::"drop");`;
const CONTENT_RULES = [
  { name: "conf", paths: "conf", format: "json" },
  { name: "site", paths: "site/www/**/*.json", format: "json" },
  { name: "releases", paths: "releases", digestRequired: true, linksAllowed: true },
];

const cleanup = Cleanup.of({ after });
const guarded = await Guarded.prepare(cleanup, RULES, { user: [], admin: [] });
const contentRulesFile = `${await tempDir(cleanup)}/rules.yaml`;
await writeFile(contentRulesFile, JSON.stringify({ rules: CONTENT_RULES }));
const { address } = await guarded.start({ contentRulesFile });
const [user, admin] = ["user", "admin"].map((token) => new SafefileClient({ address, token })) as [
  SafefileClient,
  SafefileClient,
];
for (const client of [user, admin]) cleanup.defer(() => client.close());
const at = (name: string): string => `${guarded.volume}/${name}`;
const denied = { reason: "PERMISSION_DENIED", outcome: "NOT_COMMITTED" };

test("a new link leads only to where its maker may read, unless that is an administrator", async () => {
  await mkdir(at("mine"));
  await symlink("../shared/secret", at("mine/door"));
  await symlink("v1", at("mine/current"));
  await mkdir(at("mine/v1"));
  const others = { hall: "door", "v1/door": "/etc", ping: "pong", pong: "ping", deeper: "deeper/x" };
  for (const [name, target] of Object.entries(others)) await symlink(target, at(`mine/${name}`));
  const refused = {
    "../shared/secret/e\u0301": /may not read/,
    "hall/key": /a link that only/,
    "current/door/key": /a link that only/,
    deeper: /more than 40 links/,
    "/etc": /is absolute/,
    "../../etc": /out of the volume/,
    "..": /root of the volume/,
    "../.safefile/journal": /into \.safefile/,
    "../shared/secret/key": /may not read/,
    "../shared": /may not read everything/,
    "current/../x": /after a name/,
    door: /a link that only/,
    "./door/key": /a link that only/,
  };
  for (const [target, message] of Object.entries(refused))
    for (const validateOnly of [true, false])
      await assert.rejects(user.link("mine/new", target, { validateOnly }), { ...denied, message }, target);
  await assert.rejects(user.link("mine/new", Buffer.from("../shared/secret/\xff", "latin1")), denied);
  await assert.rejects(lstat(at("mine/new")), { code: "ENOENT" });
  for (const target of [
    "missing",
    ".",
    "../shared/open//x/",
    "current",
    "current/conf",
    "ping",
    "new/x",
    Buffer.of(0xff),
  ])
    await user.link("mine/new", target);
  for (const target of Object.keys(refused)) await admin.link("mine/new", target);
  // A right to a link is one to its own path.
  assert.equal(Buffer.from((await user.stat("mine/door")).linkTarget).toString(), "../shared/secret");
  await user.remove("mine/door");
  await user.undelete("mine/door");
});

test("a move, copy, restore or import cannot aim a link at what its caller may not read", async () => {
  await user.link("team/a/link", "../secret");
  await assert.rejects(user.move("team/a/link", "shared/a/link"), denied);
  await assert.rejects(user.move("team/a", "shared/a", { validateOnly: true }), denied);
  await assert.rejects(user.move("team/a", "shared/a"), denied);
  await assert.rejects(user.copy("team/a/link", "shared/a/link"), denied);
  await assert.rejects(
    user.transaction((tx) => tx.copy("team/a/link", "shared/a/link", { revision: 1 })),
    denied,
  );
  const point = await now();
  for (const dryRun of [true, false]) {
    const { lines } = await run(user, { path: "team/a", tree: true, point, targetPath: "shared/a", dryRun });
    assert.deepEqual(
      lines.filter((line) => line.endsWith("link")),
      ["FAILED shared/a/link"],
    );
  }
  const archive = Buffer.concat(await all(await user.exportTree("team/a")));
  const { restoreId } = await user.importTree("shared/a", archive, { stripComponents: 2 });
  assert.ok((await watch(user, restoreId)).lines.includes("FAILED shared/a/link"));
  await assert.rejects(lstat(at("shared/a/link")), { code: "ENOENT" });
});

test("a tree moves with links that lead where they led, or into the tree", async () => {
  await admin.link("env/bin/python", "/usr/bin/python3");
  await admin.link("env/bin/lib", "../lib");
  await assert.rejects(user.copy("env/bin/python", "env/bin/copy"), denied);
  await assert.rejects(user.move("env", "drop/env"), denied);
  await user.move("env", "moved/deep/env");
  assert.equal(await readlink(at("moved/deep/env/bin/python")), "/usr/bin/python3");
  await admin.link("drop/link", "hidden");
  await user.remove("drop/link");
  const { file, revision } = await user.undelete("drop/link");
  assert.deepEqual([file?.linkTarget.length, revision?.linkTarget.length], [0, 0], "it may not read the target there");
});

test("a directory is renamed with links that the rule would not let its caller make", async () => {
  await admin.link("own/one/fonts", "../../../fonts");
  await admin.link("own/one/lib64", "lib/../lib");
  await user.move("own/one", "own/one.old");
  await assert.rejects(user.move("own/one.old", "own/deeper/one"), denied);
});

test("content rules take no new link unless they allow links, and never stand in the way of recovery", async () => {
  await admin.link("releases/current", "v1");
  const rejected = { reason: "CONTENT_REJECTED", message: /symbolic link/ };
  for (const validateOnly of [true, false]) {
    await assert.rejects(admin.link("conf/a.json", "../mine/x", { validateOnly }), rejected);
    await assert.rejects(admin.copy("releases/current", "conf/a.json", { validateOnly }), rejected);
    await assert.rejects(admin.move("releases/current", "conf/a.json", { validateOnly }), rejected);
  }
  await mkdir(at("conf"), { recursive: true });
  await symlink("old", at("conf/a.json"));
  await admin.remove("conf/a.json");
  await admin.undelete("conf/a.json");
});

test("a link cannot take the place of a directory whose files have a content rule", async () => {
  const rejected = { reason: "CONTENT_REJECTED" };
  for (const path of ["site", "site/www"]) {
    await assert.rejects(admin.changeTree([{ action: "link", path, target: "unchecked" }]), rejected);
    await assert.rejects(admin.link(path, "unchecked"), rejected);
  }
  await admin.write("site", Buffer.from("a file has no files below it"));
});
