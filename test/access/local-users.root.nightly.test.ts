/** Which users of its host a replica admits without credentials. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { chmod, chown, readFile, writeFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { MAIN, NODE, tempDir } from "../support/cli.js";
import { asUser, IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

const skip = !IS_ROOT && "calling as another user needs root";
const [ROOT, OWN, OTHER, MEMBER] = [0, ORDINARY_USER.uid, 1234, 1235];
const REFUSAL = /admits only its own user \(65534\) and root, and the call comes from the user 1234\./;

/** All that a program prints when it runs as `uid`. */
function outputAs(uid: number, ...command: string[]): Promise<string> {
  const [program, ...words] = [...asUser(uid), ...command];
  const options = { cwd: "/", env: { PATH: process.env.PATH, HOME: "/nonexistent" } };
  return new Promise((resolve) => execFile(program!, words, options, (_, out, error) => resolve(out + error)));
}

const commandAs = (uid: number, address: string, ...words: string[]) =>
  outputAs(uid, NODE, MAIN, "--address", address, ...words);

/** Reads the file `secret` at the console. */
const READ_AT_CONSOLE = `
  const body = Buffer.from([0, 0, 0, 0, 8, 18, 6, ...Buffer.from("secret")]);
  const forwarded = { "x-forwarded-client-cert": "URI=spiffe://a.example/web" };
  const headers = { "content-type": "application/grpc-web+proto", ...forwarded };
  const request = { method: "POST", body, headers };
  fetch(process.argv[1] + "safefile.v1.FileOpsService/ReadFile", request)
    .then((answer) => answer.text())
    .then((text) => console.log(text.includes("grpc-message") ? decodeURIComponent(text) : text));`;

async function serve(
  t: TestContext,
  host: string,
  settings: (dir: string) => Promise<object> | object = () => ({}),
  variables = {},
) {
  const cleanup = Cleanup.of(t);
  const [volume, redis, dir] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup }), tempDir(cleanup)]);
  await writeFile(`${volume}/secret`, "password", { mode: 0o600 });
  await chown(dir, OWN, MEMBER);
  await chmod(dir, 0o2755);
  const socket = `unix:${dir}/api.sock`;
  const env = { SAFEFILE_LISTEN: `${host}:0,${socket}`, SAFEFILE_CONSOLE_LISTEN: `${host}:0`, ...variables };
  const replica = await startReplica({
    cleanup,
    volume,
    redis: [redis.url],
    env,
    config: { ...(await settings(dir)) },
  });
  const url = /"url":"(http[^"]+)"/.exec(replica.logs())![1]!;
  const atConsole = (uid: number) => outputAs(uid, NODE, "-e", READ_AT_CONSOLE, url);
  return { address: replica.address.split(",")[0]!, socket, atConsole, volume, dir };
}

for (const host of ["127.0.0.1", "[::1]"])
  test(`at ${host}, the API and the console admit only the replica's user and root`, { skip }, async (t) => {
    const { address, socket, atConsole, volume } = await serve(t, host);
    for (const uid of [ROOT, OWN]) {
      assert.equal(await commandAs(uid, address, "cat", "secret"), "password");
      assert.match(await atConsole(uid), /password/);
    }
    const refusal = await commandAs(OTHER, address, "rm", "secret");
    assert.match(refusal, REFUSAL);
    assert.match(refusal, /Unix socket with a group.*token.*front: trusted/);
    assert.equal(await readFile(`${volume}/secret`, "utf8"), "password");
    assert.match(await atConsole(OTHER), REFUSAL);
    assert.match(await commandAs(OTHER, address, "health"), / is serving/);
    assert.equal(await commandAs(MEMBER, socket, "cat", "secret"), "password");
    assert.doesNotMatch(await commandAs(OTHER, socket, "cat", "secret"), /password/);
  });

test("an IPv6 socket that calls an IPv4 address, as Java's does, is judged by its user", { skip }, async (t) => {
  const mapped = (await serve(t, "127.0.0.1")).address.replace("127.0.0.1", "[::ffff:127.0.0.1]");
  assert.equal(await commandAs(OWN, mapped, "cat", "secret"), "password");
  assert.match(await commandAs(OTHER, mapped, "cat", "secret"), REFUSAL);
});

test("a token lets in its holder, and no other user with it", { skip }, async (t) => {
  const token = "a-token-of-the-other-user-0123456789";
  const { address, dir } = await serve(t, "127.0.0.1", async (dir) => {
    const tokens = [{ name: "other", sha256: createHash("sha256").update(token).digest("hex") }];
    await writeFile(`${dir}/identities.yaml`, JSON.stringify({ tokens }));
    await writeFile(`${dir}/token`, token, { mode: 0o600 });
    await chown(`${dir}/token`, OTHER, OTHER);
    return { identityFile: `${dir}/identities.yaml` };
  });
  assert.equal(await commandAs(OTHER, address, "--token-file", `${dir}/token`, "cat", "secret"), "password");
  assert.match(await commandAs(OTHER, address, "cat", "secret"), REFUSAL);
  assert.equal(await commandAs(OWN, address, "cat", "secret"), "password");
});

test("with front: trusted, the proxy may run as any user", { skip }, async (t) => {
  const { address } = await serve(t, "127.0.0.1", () => ({ front: "trusted" }));
  assert.equal(await commandAs(OTHER, address, "cat", "secret"), "password");
});

test("with front: xfcc, other users name no caller, unless they share a pod with the replica", { skip }, async (t) => {
  const start = (service: string) =>
    serve(t, "127.0.0.1", () => ({ front: "xfcc" }), { KUBERNETES_SERVICE_HOST: service });
  const [onHost, inPod] = await Promise.all([start(""), start("127.0.0.1")]);
  assert.match(await onHost.atConsole(OWN), /password/);
  assert.match(await onHost.atConsole(OTHER), /and root name a caller, and the call comes from the user 1234/);
  assert.match(await commandAs(MEMBER, onHost.socket, "cat", "secret"), /header x-forwarded-client-cert is missing/);
  assert.match(await inPod.atConsole(OTHER), /password/);
});
