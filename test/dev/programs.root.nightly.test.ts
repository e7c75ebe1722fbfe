/** Runs the Python and TypeScript programs of the README and of the manual with the clients of this checkout. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import test from "node:test";
import { ALL_REQUIRED, languages } from "../conformance/languages.js";
import { codeOf, ROOT } from "../install/machine.js";
import { eventually } from "../support/eventually.js";
import { startPrograms } from "./programs.js";

const python = languages().find(({ name }) => name === "python");
const skip = python ? !ALL_REQUIRED && python.missing : "SAFEFILE_TEST_LANGUAGES does not name python";

test("the manual's programs in Python and TypeScript", { skip, timeout: 600_000 }, async (t) => {
  const { project, server, volume, address } = await startPrograms(t, 1);
  await project.run(`'${python!.build!.join("' '")}'`);
  project.install("python", `${ROOT}/.tools/python/venv/bin/python`, "-u");
  project.install("node", process.execPath);
  mkdirSync(`${project.dir}/node_modules/@safefile`, { recursive: true });
  symlinkSync(`${ROOT}/clients/typescript`, `${project.dir}/node_modules/@safefile/client`);
  const env = { PYTHONPATH: `${ROOT}/clients/python`, SAFEFILE_ADDRESS: address };
  const run = (words: string, more = {}) => project.run(`python ${words}`, { ...env, ...more });
  const withClient = (code: string) =>
    run(`-c 'import safefile\nwith safefile.Client.from_environment() as client:\n  ${code}'`);
  const read = (file: string) => readFileSync(`${volume}/${file}`, "utf8");

  await t.test("the README's program counts, and has the stages of the README's trace", async () => {
    project.write("readme.py", codeOf("README.md", "import safefile"));
    assert.deepEqual([await run("readme.py"), await run("readme.py"), read("visits.txt")], ["1\n", "2\n", "2"]);
    const stagesOf = (trace: string) => trace.match(/^[├└]─ [\w.]+/gm);
    const [trace] = await server.waitFor(/WriteFile.*?COMMITTED.*?call\.send/s);
    assert.deepEqual(stagesOf(trace), stagesOf(codeOf("README.md", "WriteFile")));
  });

  await t.test("the counter counts, and passes its test", async () => {
    assert.equal(await run("counter.py"), "1\n");
    const only = { PYTEST_DISABLE_PLUGIN_AUTOLOAD: "1" };
    assert.match(await run("-m pytest -p safefile.testing test_counter.py", only), /1 passed/);
  });

  await t.test("an order can be repeated, and not replaced", async () => {
    const code = 'import orders; print([orders.create_order(client, "a", b"x", each) for each in "112"])';
    assert.equal(await withClient(code), "['created', 'created', 'name taken']\n");
  });

  await t.test("the transaction changes both files", async () => {
    await run("archive.py");
    assert.deepEqual([read("counts/visits"), read("archive/visits")], ["0", "1\n"]);
  });

  await t.test("two leaders take over from each other, with rising tokens", async (t) => {
    const depose = () => withClient('client.locks.break_(client.leader("leader").lock_id, "a test")');
    const first = project.start("python leader.py", env);
    t.after(() => first.signal("SIGTERM"));
    const [, one] = await first.waitFor(/token (\d+)\n/);
    const second = project.start("node leader.mts", env);
    t.after(() => second.signal("SIGTERM"));
    const standby = 'while not client.leader("leader").waiters: __import__("time").sleep(0.1)';
    await withClient(standby);
    await depose();
    const [, two] = await second.waitFor(/token (\d+)\n/);
    await withClient(`${standby}\n  next(state for state in client.follow("reports.log") if state.files)`);
    await depose();
    const [, three] = await first.waitFor(/token \d+\n.*The lock has ended.*token (\d+)\n/s);
    assert.ok(BigInt(one!) < BigInt(two!) && BigInt(two!) < BigInt(three!));
  });

  await t.test("the restore reports its progress", async () => {
    assert.match(await run("restore.py"), /^2 of 2$/m); // the directory and its file
    assert.equal(read("counts/visits"), "0");
  });

  await t.test("the replica's spans join the program's trace", async () => {
    const bodies: Buffer[] = [];
    await using collector = createServer(async (request, response) => {
      bodies.push(await buffer(request));
      response.end();
    });
    await once(collector.listen(0, "127.0.0.1"), "listening");
    const endpoint = `http://127.0.0.1:${(collector.address() as AddressInfo).port}`;
    await run("traced.py", { OTEL_EXPORTER_OTLP_ENDPOINT: endpoint, no_proxy: "127.0.0.1" });
    const sent = Buffer.concat(bodies);
    for (const part of ["checkout", "AppendFile"]) assert.ok(sent.includes(part));
    // In OTLP, a span begins with its trace id as field 1, and its own id as field 2.
    const [, traceId] = /0a10(\w{32})1208/.exec(sent.toString("hex")) ?? assert.fail("no span was sent");
    await server.waitFor(new RegExp(`AppendFile .* trace ${traceId}`));
  });

  await t.test("the followers go on after a gap", async () => {
    const followers = ["python follow.py", "node follow.mts"].map((command) => project.start(command, env));
    for (const each of followers) await each.waitFor(/visits'?: (b')?0/);
    // The cluster starts its Redis again, without the index.
    const redis = project.processes().find((pid) => readFileSync(`/proc/${pid}/comm`, "utf8").startsWith("redis"));
    assert.ok(redis);
    process.kill(Number(redis), "SIGKILL");
    await eventually(() => project.run("node counter.mts", env));
    for (const each of followers) await each.waitFor(/visits'?: (b')?[1-9]/, 30_000);
  });
});
