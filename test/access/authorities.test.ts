/** Which certificates count, over real connections. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { after, type TestContext, test } from "node:test";
import { connect, createServer, type TLSSocket, type TlsOptions } from "node:tls";
import { openAccess } from "../../services/access/access.js";
import { CertificateEnds } from "../../services/access/certificate-ends.js";
import { credentialsOf } from "../../services/api/grpc/connection.js";
import { clientCertificates, contextOf, followRenewals } from "../../services/api/grpc/tls-credentials.js";
import type { Wire } from "../../services/api/grpc/wire.js";
import { NamedFiles } from "../../services/config/named-files.js";
import { connectAs } from "../../services/redis/connecting.js";
import { Authority, type Pair } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { DependencyLog } from "../support/dependency-log.js";

const cleanup = Cleanup.of({ after });
const root = new Authority(cleanup);
const issuing = root.intermediate(cleanup, "Issuing");
const sibling = root.intermediate(cleanup, "Sibling");
const joined = (...files: string[]): Buffer => Buffer.concat(files.map((file) => readFileSync(file)));

async function listen(t: TestContext, options: TlsOptions) {
  const server = createServer(options, (socket) => t.after(() => socket.on("error", () => undefined).destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const accepted = async () => (await once(server, "secureConnection"))[0] as TLSSocket;
  return { server, port: (server.address() as AddressInfo).port, accepted };
}

async function start(t: TestContext, ...authorities: string[]) {
  const directory = await tempDir(cleanup);
  const [tlsCertFile = "", tlsKeyFile = "", tlsClientCaFile = ""] = ["cert", "key", "ca"].map((name) =>
    path.join(directory, name),
  );
  const install = ({ cert, key }: Pair): void => {
    copyFileSync(cert, tlsCertFile);
    copyFileSync(key, tlsKeyFile);
  };
  const trust = (...files: string[]): void => writeFileSync(tlsClientCaFile, joined(...files));
  install(root.issueForServer());
  trust(...authorities);
  const refusals: string[] = [];
  const ignore = (): void => undefined;
  const files = new NamedFiles({ renewed: ignore, accepted: ignore, refused: (_, why) => refusals.push(why) });
  const settings = { tlsCertFile, tlsKeyFile, tlsClientCaFile, front: "none", volumeName: "main" } as const;
  const { tls, callers } = await openAccess(settings, files, new DependencyLog());
  assert(tls && callers);
  const { server, port, accepted } = await listen(t, { ...clientCertificates(tls.value), ...contextOf(tls.value) });
  followRenewals(tls, (context) => server.setSecureContext(context));

  const closed = t.mock.fn();
  /** Opens a connection, and returns what names the caller of a call on it. */
  const clientOf = async (authority: Authority, ...further: string[]) => {
    const { cert, key } = authority.issue({ subject: "/CN=alice", days: 1 });
    const shown = { cert: joined(cert, ...further), key: joined(key) };
    const client = connect({ host: "127.0.0.1", port, ca: joined(root.ca), ...shown }).on("error", ignore);
    t.after(() => client.destroy());
    const session = { socket: await accepted(), encrypted: true, destroyed: false, close: closed };
    const wire = { session, metadata: { get: () => [] } } as unknown as Wire;
    return async () => (await callers.callerOf(credentialsOf(wire))).identity;
  };
  return { tls, tlsClientCaFile, files, refusals, install, trust, clientOf, closed };
}

test("an intermediate authority names callers by itself, and others below its root do not", async (t) => {
  const { clientOf } = await start(t, issuing.ca);
  assert.equal(await (await clientOf(issuing))(), "cn:alice");
  assert.equal(await (await clientOf(issuing, issuing.ca, root.ca))(), "cn:alice");
  await assert.rejects(await clientOf(sibling, sibling.ca, root.ca), /no authority that this server knows/);
});

test("an open connection names its caller only as long as its authority is certain to be in the file", async (t) => {
  const other = new Authority(cleanup, "Other");
  const { files, trust, clientOf, closed } = await start(t, root.ca, other.ca);
  const direct = await clientOf(root);
  const indirect = await clientOf(issuing, issuing.ca);
  const used = await clientOf(other);
  const unused = await clientOf(other);
  trust(root.ca, other.ca, sibling.ca);
  await files.poll();
  assert.deepEqual([await direct(), await indirect(), await used()], ["cn:alice", "cn:alice", "cn:alice"]);
  trust(root.ca);
  await files.poll();
  assert.equal(await direct(), "cn:alice");
  for (const each of [used, unused, indirect]) await assert.rejects(each, { status: "UNAVAILABLE" });
  assert.equal(closed.mock.callCount(), 3);
  assert.equal(await (await clientOf(issuing, issuing.ca))(), "cn:alice");
});

for (const broken of ["pair", "authorities"])
  test(`a removed authority names nobody, despite a mistake in the server's ${broken}`, async (t) => {
    const other = new Authority(cleanup, "Other");
    const { tlsClientCaFile, files, refusals, install, trust, clientOf } = await start(t, root.ca, other.ca);
    const open = await clientOf(other);
    trust(root.ca);
    if (broken === "pair") install({ ...root.issueForServer(), key: root.issueForServer().key });
    else appendFileSync(tlsClientCaFile, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    await files.poll();
    assert.match(refusals.join(), broken === "pair" ? /does not belong/ : /damaged certificate/);
    await assert.rejects(open, { status: "UNAVAILABLE" });
    await assert.rejects(await clientOf(other), { status: "UNAUTHENTICATED" });
    assert.equal(await (await clientOf(root))(), "cn:alice");
  });

test("a file of authorities that stays missing names nobody, until it is back", async (t) => {
  const { tlsClientCaFile, files, trust, clientOf } = await start(t, root.ca);
  rmSync(tlsClientCaFile);
  await files.poll();
  assert.equal(await (await clientOf(root))(), "cn:alice");
  await files.poll();
  await assert.rejects(await clientOf(root), { status: "UNAUTHENTICATED" });
  trust(root.ca);
  await files.poll();
  assert.equal(await (await clientOf(root))(), "cn:alice");
});

test("a connection is closed before its certificate expires, and when that is refused", async (t) => {
  const { clientOf, closed } = await start(t, issuing.ca);
  await assert.rejects(await clientOf(sibling), { status: "UNAUTHENTICATED" });
  assert.equal(closed.mock.callCount(), 1);
  const call = await clientOf(issuing);
  t.mock.timers.enable({ apis: ["Date", "setTimeout"], now: Date.now() });
  await call();
  t.mock.timers.tick(86_000_000);
  assert.equal(closed.mock.callCount(), 1);
  for (let seconds = 0; seconds < 400 && closed.mock.callCount() === 1; seconds++) t.mock.timers.tick(1_000);
  assert.equal(await call(), "cn:alice");
  t.mock.timers.tick(5_000);
  await assert.rejects(call, { status: "UNAVAILABLE", message: /have expired/ });
  assert.equal(closed.mock.callCount(), 3);
});

test("an expired certificate does not replace the one in use", async (t) => {
  const { tls, files, refusals, install } = await start(t, root.ca);
  const before = tls.value;
  install(root.issue({ subject: "/CN=safefile", days: 0 }));
  await files.poll();
  assert.deepEqual(tls.value, before);
  assert.match(refusals.join(), /^tlsCertFile: the certificate in .+ expired at 20/);
});

test("the end of a certificate is told before it comes, and until the file is replaced", (t) => {
  const log = new DependencyLog();
  const pemOf = (days: number): Buffer => joined(root.issue({ subject: "/CN=a", days }).cert);
  const short = pemOf(1);
  const long = pemOf(365);
  const files = {
    tlsCertFile: short,
    redisCertFile: long,
    tlsClientCaFile: Buffer.concat([short, long]),
    redisCaFile: undefined,
  };
  const ends = new CertificateEnds(() => files, log);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const reportedAfter = (hours: number): string => {
    t.mock.timers.tick(hours * 3_600_000);
    ends.poll();
    return log.messages.join("\n");
  };
  assert.equal(reportedAfter(20), "");
  assert.match(reportedAfter(3), /^The certificate in tlsCertFile expires at \S+ Replace the file\.$/);
  assert.match(reportedAfter(2), /^The certificate in tlsCertFile expired at .+$/);
  files.tlsCertFile = long;
  assert.equal(reportedAfter(0), "");
  assert.equal(reportedAfter(351 * 24).match(/expires at/g)?.length, 3);
});

test("Redis is called by its name, and may be vouched for by an intermediate authority", async (t) => {
  const { cert, key } = issuing.issueForServer();
  const { port, accepted } = await listen(t, { cert: joined(cert), key: joined(key) });
  for (const [host, name] of [
    ["localhost", "localhost"],
    ["127.0.0.1", false],
  ]) {
    const client = connectAs(() => ({ ca: joined(issuing.ca) }), "volume")(`rediss://${host}:${port}`, { family: 4 });
    t.after(() => client.on("error", () => undefined).disconnect());
    const [socket] = await Promise.all([accepted(), once(client, "connect")]);
    assert.equal(socket.servername, name);
  }
});
