/** What `init` and deploy/make-secrets.sh write, tried with the programs that read it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { userInfo } from "node:os";
import test, { type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { parseEnv } from "node:util";
import { Redis } from "ioredis";
import { MirrorReader } from "../../services/mirror/reader.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { init, renew } from "../../services/server/setup/commands.js";
import type { InitFlags } from "../../services/server/setup/plan.js";
import { startCommand } from "../demo/program.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { freePort, redisServer } from "../support/redis.js";

const DEPLOY = fileURLToPath(new URL("../../../deploy", import.meta.url));
const read = (file: string): string => readFileSync(file, "utf8");
const port = Math.min(await freePort(), 65_000);

/** Leaves of the variables for S3 only these, so that nothing of the machine's own is read or called. */
function useShell(variables: NodeJS.Dict<string>): void {
  for (const name of Object.keys(process.env)) if (/^AWS_|_PROXY$|_CA_CERTS$/i.test(name)) delete process.env[name];
  Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: "true", ...variables });
}

async function setUp(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const top = await tempDir(cleanup);
  Object.assign(process.env, { HOME: top, XDG_CONFIG_HOME: `${top}/config` });
  const addresses = { listen: `127.0.0.1:${port}`, metrics: `127.0.0.1:${port + 100}` };
  const usual = { data: `${top}/data`, replicas: "1", user: userInfo().username, ...addresses };
  let count = 0;
  const byInit = async (flags: Partial<InitFlags> = {}) => {
    const dir = `${top}/safefile-${++count}`;
    return { dir, said: (await init(dir, { ...usual, ...flags })).join("\n") };
  };
  const byScript = async () => {
    execFileSync(`${DEPLOY}/make-secrets.sh`, [`${top}/secrets`]);
    return { dir: `${top}/secrets` };
  };
  return { cleanup, top, byInit, byScript };
}

for (const writer of ["byInit", "byScript"] as const) {
  test(`${writer}: Redis keeps what scripts wrote over a restart, and the default user cannot log in`, async (t) => {
    const site = await setUp(t);
    const { dir } = await site[writer]();
    const own = await freePort();
    const settings = read(`${dir}/redis.conf`).replace(/^(dir|bind|port) .*\n/gm, "");
    writeFileSync(`${site.top}/redis.conf`, `${settings}bind 127.0.0.1\nport ${own}\ndir "${site.top}"\n`);
    const start = async () => {
      const server = startCommand(site.cleanup, [redisServer(), `${site.top}/redis.conf`]);
      await server.waitFor(/Ready to accept connections/);
      return server;
    };
    const call = async (login: readonly string[], command: string, ...words: string[]) => {
      const client = new Redis(own, "127.0.0.1", { protocol: 2, enableReadyCheck: false, retryStrategy: () => null });
      try {
        if (login.length > 0) await client.call("AUTH", ...login);
        return await client.call(command, ...words);
      } finally {
        client.disconnect();
      }
    };
    const replica = ["safefile", read(`${dir}/redis-password`).trim()];
    const first = await start();
    const script = "redis.call('SET', KEYS[1], 'a') redis.call('SET', KEYS[2], 'b')";
    await call(replica, "EVAL", script, "2", "safefile:a", "safefile:b");
    first.signal("SIGTERM");
    await first.exited;
    await start();
    assert.deepEqual(await call(replica, "MGET", "safefile:a", "safefile:b"), ["a", "b"]);

    await assert.rejects(call([], "GET", "safefile:a"), /NOAUTH/);
    for (const password of ["", replica[1]!]) await assert.rejects(call(["default", password], "PING"), /WRONGPASS/);
    if (writer === "byInit") return;
    for (const file of ["compose/compose.yaml", "kubernetes/redis.yaml"]) {
      const health = /--user, (\w+), --pass, (\w+), ping/.exec(read(`${DEPLOY}/${file}`))!.slice(1);
      assert.equal(await call(health, "PING"), "PONG");
      await assert.rejects(call(health, "GET", "safefile:a"), /NOPERM/);
    }
  });

  test(`${writer}: a client whose clock is behind accepts the certificates`, async (t) => {
    const { dir } = await (await setUp(t))[writer]();
    const verify = (): void => {
      const at = String(Math.floor(Date.now() / 1_000) - 50 * 60);
      const checks = ["-x509_strict", "-purpose", "sslserver", "-verify_hostname", "localhost", "-attime", at];
      execFileSync("openssl", ["verify", ...checks, "-CAfile", "ca.pem", "server.pem"], { cwd: dir, stdio: "pipe" });
      const days = (new X509Certificate(read(`${dir}/server.pem`)).validToDate.getTime() - Date.now()) / 86_400_000;
      assert.equal(Math.round(days), 365);
    };
    verify();
    await renew(dir, undefined);
    verify();
  });
}

test("init and renew warn of a name that Java refuses", async (t) => {
  const { byInit } = await setUp(t);
  assert.match((await byInit({ host: "my_host.example" })).said, /Warning: Java .* my_host\.example,/);
  const { dir, said } = await byInit({ host: "my-host.example" });
  assert.doesNotMatch(said, /Java/);
  assert.match((await renew(dir, "host-.example")).join(), /Warning: Java .* host-\.example,/);
});

test("the variables of a set-up lead to the server, region and keys of the shell", async (t) => {
  const { cleanup, top, byInit } = await setUp(t);
  const signatures: string[] = [];
  const server = createServer(({ headers }, response) => {
    signatures.push(/Credential=(\w+)\/\d+\/([\w-]+)/.exec(headers.authorization!)!.slice(1).join(" "));
    response.end("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
  }).listen(0, "127.0.0.1");
  cleanup.defer(() => server.close());
  await once(server, "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const list = async (): Promise<void> => {
    assert.equal(process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL, endpoint);
    const store = await openStore("s3://bucket/data");
    await new MirrorReader(store, []).names().finally(() => store.close());
  };
  mkdirSync(`${top}/.aws`);
  writeFileSync(`${top}/.aws/credentials`, "[backup]\naws_access_key_id=profile\naws_secret_access_key=secret\n");
  const keys = { AWS_ACCESS_KEY_ID: "shell", AWS_SECRET_ACCESS_KEY: "secret" };
  for (const shell of [
    { ...keys, AWS_ENDPOINT_URL: endpoint, AWS_DEFAULT_REGION: "eu-1" },
    { AWS_PROFILE: "backup", AWS_ENDPOINT_URL_S3: endpoint, AWS_REGION: "eu-2", AWS_DEFAULT_REGION: "eu-1" },
  ]) {
    useShell({ ...shell, HOME: top });
    await list();
    const { dir } = await byInit({ mirror: "s3://bucket/data" });
    useShell({ ...parseEnv(read(`${dir}/environment`)), HOME: `${top}/another` });
    await list();
  }
  assert.deepEqual(signatures, ["shell eu-1", "shell eu-1", "profile eu-2", "profile eu-2"]);
});

test("init says what of the shell the replicas will lack, and prints no secret", async (t) => {
  const { top, byInit } = await setUp(t);
  useShell({
    ...{ AWS_ACCESS_KEY_ID: "canary", AWS_SECRET_ACCESS_KEY: "canary", AWS_SESSION_TOKEN: "canary" },
    ...{ AWS_CONTAINER_AUTHORIZATION_TOKEN: "canary", https_proxy: "http://user:hidden@127.0.0.1:1" },
    ...{ AWS_ENDPOINT_URL: "http://127.0.0.1:1", AWS_CONFIG_FILE: `${top}/missing`, AWS_CA_BUNDLE: "/dev/null" },
  });
  const { dir, said } = await byInit({ mirror: "s3://bucket/data" });
  assert.doesNotMatch(said + read(`${dir}/environment`), /canary/);
  assert.match(read(`${dir}/environment`), /^NODE_EXTRA_CA_CERTS="\/dev\/null"$/m);
  assert.match(said, /Warning: .* a session that expires/);
  assert.match(said, /Warning: Not copied: AWS_CONTAINER_AUTHORIZATION_TOKEN\./);
  assert.match(said, /Warning: The replicas cannot read \S+\/missing,.* set AWS_CONFIG_FILE/);
  assert.match(read(`${dir}/environment`), /^HTTPS_PROXY="http:\/\/user:hidden@127.0.0.1:1"$/m);
  assert.doesNotMatch(said, /hidden/);
});
