/** What hosts.root.release.test.ts runs in namespaces of its own. The tests follow each other on one site. */

import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { after, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import * as grpc from "@grpc/grpc-js";
import { eachOf } from "../../../services/model/async/each.js";
import { serverCredentials } from "../../clients/certificates.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { readCases } from "../case.js";
import { Driver } from "../driver.js";
import { transportLanguages } from "../languages.js";
import { runCase } from "../run.js";
import { Capture } from "./capture.js";
import { Credentials, Generation, SERVER_NAME, WORKLOAD } from "./credentials.js";
import { Network } from "./network.js";
import { CONNECTION_AGE_MS, PORT, startSite } from "./site.js";
import { Writer } from "./writer.js";

const CONCURRENCY = 4;
/**
 * Between two rounds of each of some twenty writers. A kill should meet calls under way. A rotation takes a minute, in
 * which each connection needs only a few calls.
 */
const PAUSE_MS = { failover: 250, rotation: CONNECTION_AGE_MS / 3 };
const timeout = 5 * 60_000;

const cleanup = new Cleanup();
const directory = await tempDir(cleanup);
const network = await Network.start(directory);
const credentials = new Credentials(directory);
const first = new Generation(cleanup, "First");
const second = new Generation(cleanup, "Second");
credentials.trust(first);
await credentials.show(first);
const { volume, hosts, password, start } = await startSite(cleanup, network, credentials);
const CONTROL = "sent as plain text";
/** What HTTP/2, Redis and the calls would show without TLS. */
const capture = await Capture.start(cleanup, [CONTROL, "PRI * HTTP/2.0", "safefile:", password, "rotation/"]);
const replicas = [await start(hosts[0]), await start(hosts[1])];
const a = `${hosts[0].ip}:${PORT}`;
const b = `${hosts[1].ip}:${PORT}`;
const tls = { ca: credentials.file("ca.pem"), serverName: SERVER_NAME };
const clients = transportLanguages()
  .filter(({ missing }) => missing === undefined)
  .map(({ name, driver, cwd }) => ({ name, driver: new Driver(driver, cwd, cleanup) }));
after(() => cleanup.end());

test("the replicas do not run as root", () => assert.notEqual(statSync(`${volume}/.safefile`).uid, 0));

for (const [at, { name, driver }] of clients.entries())
  test(`${name}: the conformance cases pass`, { timeout }, async (t) => {
    // Without SAFEFILE_TEST_HOSTS=all, the clients share the cases among them.
    const isWhole = process.env.SAFEFILE_TEST_HOSTS === "all";
    const cases = readCases().filter((_, place) => isWhole || place % clients.length === at);
    const proxyTls = {
      server: serverCredentials(first.authority, SERVER_NAME),
      upstream: grpc.credentials.createSsl(readFileSync(tls.ca)),
      serverName: SERVER_NAME,
    };
    const token = await first.jwt();
    const service = { volume, a, b, proxyTls, credentials: { ...tls, token }, identity: "jwt:corp/alice" };
    const failures: string[] = [];
    await eachOf(cases, CONCURRENCY, (one) =>
      runCase(one, driver, service, `${name}/${one.name}`).catch((error) => failures.push(`${one.name}: ${error}`)),
    );
    assert.deepEqual(failures, []);
    t.diagnostic(`${cases.length} cases`);
  });

for (const { name, driver } of clients)
  test(`${name}: missing, expired and foreign credentials are refused with the reason`, { timeout }, async () => {
    await refused(driver, {}, /neither a token nor a client certificate.*send a token/);
    await refused(driver, first.certificate(0), /certificate has expired.*renew it/);
    await refused(driver, { token: await first.jwt({ lasts: "1 minute ago" }) }, /has expired.*get a new one/);
    await refused(driver, { token: credentials.expiredToken }, /expired/);
    await refused(driver, { token: await second.jwt({ iss: "https://other.test" }) }, /issuer/);
    await refusedAll(driver, second);
  });

test("calls and watches go on at the other replica when one is killed", { timeout }, (t) =>
  underLoad(t, "failover", async (progress) => {
    for (const [at, host] of hosts.entries()) {
      await replicas[at]!.kill();
      await progress();
      // With short connections from here on, for the next test. The cases count calls, which renewals would add to.
      replicas[at] = await start(host, { connectionAgeMsMax: CONNECTION_AGE_MS });
    }
  }),
);

test("authority, certificates, signing key and tokens are replaced without a failed call", { timeout }, async (t) => {
  await underLoad(t, "rotation", async (progress) => {
    const replace = async (settings: readonly string[], change: () => unknown) => {
      const from = replicas.map((replica) => replica.logs().length);
      await change();
      for (const [at, replica] of replicas.entries())
        for (const setting of settings)
          await until(() => replica.logs().includes(`"what":"${setting}","msg":"changed files are in use"`, from[at]));
      // By then every connection has been re-established.
      await sleep(1.2 * CONNECTION_AGE_MS);
      await progress();
    };
    await replace(["tlsCertFile", "identityFile"], () => credentials.trust(first, second));
    await replace(["tlsCertFile"], () => credentials.show(second));
    await replace(["tlsCertFile", "identityFile"], () => credentials.trust(second));
  });
  for (const { driver } of clients) await refusedAll(driver, first);
});

test("nothing has crossed the network as plain text", { skip: !capture && "tcpdump is not installed" }, async () => {
  // This shows that the capture would have found it.
  const socket = connect(PORT, hosts[0].ip).on("error", () => undefined);
  cleanup.defer(() => socket.destroy());
  socket.write(CONTROL);
  await until(() => capture!.found.has(CONTROL));
  assert.deepEqual([...capture!.found], [CONTROL]);
});

async function refusedAll(driver: Driver, generation: Generation): Promise<void> {
  await refused(driver, { token: await generation.jwt() }, /not signed by a key of that issuer/);
  await refused(driver, { token: generation.token }, /token/);
  await refused(driver, generation.certificate(), /from no authority that this server knows/);
}

async function refused(driver: Driver, shown: object, says: RegExp): Promise<void> {
  const call = (verb: string, args: object) => driver.tell({ verb, client: "refused", args });
  assert.equal((await call("open", { addresses: [a, b], ...tls, ...shown })).error, undefined);
  const answers = [
    await call("write", { path: "a", content: { text: "x" } }),
    await call("upload", { path: "a", content: { fill: { size: 1_000_000, seed: 1 } }, source: "bytes" }),
    await call("download", { path: "a" }),
    await call("watch", { path: "a", handle: "refused" }),
  ];
  await call("close", {});
  for (const { error } of answers) {
    assert.equal(error?.code, "UNAUTHENTICATED", JSON.stringify(error));
    assert.match(`${error?.message}`, says);
  }
}

/**
 * Runs `work` while three writers of each language call, each with another kind of credential and of address.
 * `progress` waits until each of them has begun and ended another round.
 */
async function underLoad(
  t: TestContext,
  tree: keyof typeof PAUSE_MS,
  work: (progress: () => Promise<void>) => Promise<void>,
) {
  const pair = { certificate: credentials.file("client.pem"), key: credentials.file("client.key") };
  const kinds = [
    ["certificate", WORKLOAD, { addresses: [a, b], ...tls, ...pair }],
    ["token", "token:backup", { addresses: [b, a], ...tls, tokenFile: credentials.file("token") }],
    [
      "jwt",
      "jwt:corp/alice",
      { addresses: [`dns:///${SERVER_NAME}:${PORT}`], ca: tls.ca, tokenFile: credentials.file("jwt") },
    ],
  ] as const;
  const writers: Writer[] = [];
  const progress = async () => {
    const before = writers.map(({ rounds }) => rounds);
    await until(() => writers.every(({ rounds }, at) => rounds >= before[at]! + 2));
  };
  try {
    for (const { name, driver } of clients)
      for (const [kind, identity, settings] of kinds) {
        writers.push(new Writer(driver, `${tree}/${name}-${kind}`, identity, PAUSE_MS[tree]));
        await writers.at(-1)!.start(settings);
      }
    await progress();
    await work(progress);
  } finally {
    await Promise.all(writers.map((writer) => writer.stop()));
  }
  assert.deepEqual(
    writers.flatMap(({ failures }) => failures.slice(0, 1)),
    [],
  );
  for (const writer of writers) await writer.check(volume);
  t.diagnostic(`${writers.reduce((sum, { rounds }) => sum + 2 * rounds, 0)} calls of ${writers.length} clients`);
}
