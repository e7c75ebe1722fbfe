/** `safefile-server dev`, and the test helper of the TypeScript client. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import test from "node:test";
import { SafefileClient } from "@safefile/client";
import { startCluster } from "@safefile/client/testing";
import { codeOf, ROOT } from "../install/machine.js";
import { MAIN } from "../support/cli.js";
import { Project } from "./project.js";

test("replicas share a volume, come back at their ports, and end with a killed supervisor", async (t) => {
  const project = await Project.make(t);
  project.write("safefile.yaml", "notRead: true");
  const server = project.start("safefile-server dev --replicas 2 --json", { SAFEFILE_REDIS_USER: "ignored" });
  const { addresses, pids, volume, console: url } = JSON.parse((await server.waitFor(/^\{.*\n/m))[0]);
  assert.equal(new Set(addresses).size, 2);
  using second = new SafefileClient({ address: addresses[1] });
  await second.write("closed/file", Buffer.from("one"));

  process.kill(pids[0], "SIGTERM");
  await server.waitFor(/Replica 1 is ready again/);
  using first = new SafefileClient({ address: addresses[0] });
  assert.equal(Buffer.from((await first.readRevision("closed/file", 1)).bytes).toString(), "one");
  assert.match(await (await fetch(url)).text(), /<html/);

  chmodSync(path.join(volume, "closed"), 0o500);
  assert.equal(project.processes().length, 5, "supervisor, watchdog, Redis and two replicas");
  server.signal("SIGKILL");
  await project.assertNothingLeft();
});

test("a named volume is kept, and `dev` alone is refused beside a volume of that name", async (t) => {
  const project = await Project.make(t);
  project.write("dev/file", "one");
  const cluster = project.start("safefile-server dev dev --replicas 2");
  const [, SAFEFILE_ADDRESS] = await cluster.waitFor(/export SAFEFILE_ADDRESS=(.*)\n/);
  project.install("safefile", process.execPath, MAIN);
  await project.run("safefile put dev/file copy", { SAFEFILE_ADDRESS });
  assert.match(await project.run("safefile-server ./dev", {}, 69), /Another .*--redis .*dev DIR --replicas/s);
  cluster.signal("SIGINT");
  assert.equal(await cluster.exited, 0, cluster.output());
  await project.assertNothingLeft();
  assert.equal(readFileSync(`${project.dir}/dev/copy`, "utf8"), "one");

  assert.match(await project.run("safefile-server dev", {}, 78), /both a command and a volume/);
});

test("a refused start says why, and leaves nothing", async (t) => {
  const project = await Project.make(t);
  for (const [words, reason] of [
    ["missing", /"missing" does not exist/],
    ["--json --config file", /reads no file/],
  ] as const)
    assert.match(await project.run(`safefile-server dev ${words}`, {}, 78), reason);
  const { env } = project;
  await assert.rejects(startCluster({ env, replicas: 0 }), /from 1 to 9/);
  await assert.rejects(startCluster({ env: { ...env, SAFEFILE_LEASE_MS: "soon" } }), /SAFEFILE_LEASE_MS/);
  await assert.rejects(startCluster({ env: { PATH: project.dir } }), /Install the server/);
  await project.assertNothingLeft();
});

test("the README's test in TypeScript passes, and leaves nothing even when it is killed", async (t) => {
  const project = await Project.make(t);
  mkdirSync(`${project.dir}/node_modules/@safefile`, { recursive: true });
  symlinkSync(path.join(ROOT, "clients/typescript"), `${project.dir}/node_modules/@safefile/client`);
  project.install("node", process.execPath);
  const example = codeOf("clients/README.md", "startCluster");
  project.write("notes.mjs", example);
  await project.run("node notes.mjs", { SAFEFILE_NOT_INHERITED: "1" });
  assert.deepEqual(project.temporaryVolumes(), []);

  project.write("notes.mjs", example.replace("cluster.stop()", "process.kill(process.pid, 9)"));
  await project.run("node notes.mjs", {}, "SIGKILL");
  await project.assertNothingLeft();
});
