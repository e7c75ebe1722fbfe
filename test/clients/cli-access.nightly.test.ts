import assert from "node:assert/strict";
import { chmod, copyFile, mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import test, { type TestContext } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { CallerFiles, serverCredentials } from "./certificates.js";
import { FakeServer } from "./fake-server.js";
import { fault } from "./fault.js";
import { runHere } from "./in-process.js";

const SERVER_NAME = "safefile.test";

test("a profile says where the service is and who the caller is", async (t) => {
  const { dir, fake, run, configure } = await start(t);
  await configure(`
profile: usual
profiles:
  usual: { addresses: ["${fake.address}"], serverName: ${SERVER_NAME}, ca: ca.pem, certificate: client.pem, key: client.key }
  token: { addresses: ["${fake.address}"], serverName: ${SERVER_NAME}, ca: ca.pem, tokenFile: token }
  nameless: { addresses: ["${fake.address}"], ca: ca.pem }
`);
  await writeFile(path.join(dir, "token"), "from-profile\n");
  assert.equal((await run(["ls"])).stdout, "a\n");
  assert.equal(fake.seen.at(-1)?.caller, "alice");
  for (const [args, env] of [
    [["--profile", "token"], {}],
    [[], { SAFEFILE_PROFILE: "token" }],
  ] as const) {
    assert.equal((await run([...args, "ls"], env)).code, 0);
    assert.equal(fake.seen.at(-1)?.caller, undefined);
    assert.equal(fake.seen.at(-1)?.authorization, "Bearer from-profile");
  }
  const unnamed = await run(["--profile", "nameless", "ls", "--timeout", "3s"]);
  assert.equal(unnamed.code, 5);
  assert.match(unnamed.stderr, /no TLS connection: .*127\.0\.0\.1.*\n.*--server-name/);
  const plain = await run(["--address", fake.address, "ls", "--timeout", "3s"]);
  assert.equal(plain.code, 5);
  assert.match(plain.stderr, /a replica that speaks TLS: then give --ca/);
});

test("a flag wins over a variable, and that over the profile", async (t) => {
  const { dir, fake, run, configure } = await start(t);
  await configure(`
profile: usual
profiles: { usual: { addresses: ["${fake.address}"], serverName: ${SERVER_NAME}, ca: ca.pem, tokenFile: token } }
`);
  for (const name of ["token", "typed", "variable"]) await writeFile(path.join(dir, name), `${name}\n`);
  const variable = { SAFEFILE_TOKEN_FILE: path.join(dir, "variable") };
  for (const [args, env, sent] of [
    [[], {}, "token"],
    [[], variable, "variable"],
    [["--token-file", path.join(dir, "typed")], variable, "typed"],
  ] as const) {
    assert.equal((await run([...args, "ls"], env)).code, 0);
    assert.equal(fake.seen.at(-1)?.authorization, `Bearer ${sent}`);
  }
});

test("credentials do not go to an address for which they were not meant", async (t) => {
  const { cleanup, dir, fake, run, configure } = await start(t);
  await configure(`
profile: usual
profiles: { usual: { addresses: ["${fake.address}"], serverName: ${SERVER_NAME}, ca: ca.pem, tokenFile: token } }
`);
  await writeFile(path.join(dir, "token"), "secret");
  const other = await FakeServer.start(cleanup);
  other.put("b", "1");
  const tokenFile = { SAFEFILE_TOKEN_FILE: path.join(dir, "token") };
  assert.equal((await run(["--address", other.address, "ls"], tokenFile)).stdout, "b\n");
  assert.equal((await run(["ls"], { SAFEFILE_ADDRESS: other.address })).stdout, "b\n");
  assert.equal((await run(["--profile", "usual", "ls"], { SAFEFILE_ADDRESS: other.address })).stdout, "a\n");
  assert.deepEqual(
    other.seen.map(({ authorization }) => authorization),
    [undefined, undefined],
  );
  assert.equal((await run(["--address", other.address, "--token-file", path.join(dir, "token"), "ls"])).code, 0);
  assert.equal(other.seen.at(-1)?.authorization, "Bearer secret");
});

test("a token command runs once, and again when its token is refused", async (t) => {
  const { dir, fake, run, configure } = await start(t);
  const login = path.join(dir, "login");
  const log = path.join(dir, "logins");
  await writeFile(login, `#!/bin/sh\necho "$1" >> ${log}\necho "token-$(wc -l < ${log})"\n`);
  await chmod(login, 0o755);
  await configure(`
profile: usual
profiles: { usual: { addresses: ["${fake.address}"], serverName: ${SERVER_NAME}, ca: ca.pem, tokenCommand: ["${login}", now] } }
`);
  fake.plant("StatFile", fake.original("StatFile"), () => {
    throw fault(grpc.status.UNAUTHENTICATED, "UNAUTHENTICATED", "The token has expired.");
  });
  for (const local of ["one", "two", "three"]) await writeFile(path.join(dir, "tree", local), local);
  const { code, stderr } = await run([
    "put",
    "-r",
    "--in-batches",
    path.join(dir, "tree"),
    "tree",
    "--if-changed",
    "--parallel",
    "1",
  ]);
  assert.equal(code, 0, stderr);
  assert.deepEqual(fake.unhit, []);
  assert.equal(await readFile(log, "utf8"), "now\nnow\n");

  await writeFile(login, "#!/bin/sh\nexit 3\n");
  const failed = await run(["ls"]);
  assert.equal(failed.code, 1);
  assert.match(failed.stderr, /login gave no token: it ended with code 3/);
});

test("a mistake in the configuration is named", async (t) => {
  const { fake, run, configure } = await start(t);
  assert.match((await run(["--profile", "x", "ls"])).stderr, /config\.yaml does not exist/);
  for (const [content, says] of [
    ["profiles: { x: { adresses: [a] } }", /"adresses" in profile "x"; known are addresses, /],
    ["profiles: { x: { addresses: a } }", /a list of texts as addresses of profile "x"/],
    ["profiles: { y: {} }", /no profile "x", only: y/],
    ["profiles: [x]", /a map as `profiles`/],
    ["x: {}", /"x" beside `profile` and `profiles`/],
    ["profiles: {", /is no YAML: .*line/],
  ] as const) {
    await configure(content);
    const { code, stderr } = await run(["--profile", "x", "ls"]);
    assert.equal(code, 2, stderr);
    assert.match(stderr, says);
  }
  // With an address on the command line the configuration is not read. This one is no loopback address.
  const outside = `0.0.0.0:${fake.address.split(":")[1]}`;
  const refused = await run(["--address", outside, "--token-file", "x", "ls"]);
  assert.equal(refused.code, 2);
  assert.match(refused.stderr, /plain text, so nothing was sent/);
  assert.deepEqual(fake.seen, []);
});

/**
 * A server with TLS that holds the file "a", and a folder with a certificate of alice where the command is configured.
 */
async function start(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const home = await tempDir(cleanup);
  const dir = path.join(home, "safefile");
  await mkdir(path.join(dir, "tree"), { recursive: true });
  const authority = new Authority(cleanup);
  await copyFile(authority.ca, path.join(dir, "ca.pem"));
  new CallerFiles(authority, dir).renew("alice");
  const fake = await FakeServer.start(cleanup, serverCredentials(authority, SERVER_NAME));
  fake.put("a", "1");
  const run = (args: readonly string[], variables: Readonly<Record<string, string>> = {}) =>
    runHere(args, { XDG_CONFIG_HOME: home, ...variables });
  const configure = (content: string) => writeFile(path.join(dir, "config.yaml"), content);
  return { cleanup, dir, fake, run, configure };
}
