/** The console's port without a browser: who may call, what is refused, and how it ends. */

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, globSync, readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { type RequestOptions, request } from "node:https";
import { connect } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import test from "node:test";
import * as tls from "node:tls";
import type { DescService } from "@bufbuild/protobuf";
import { Code, createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { AdminService } from "#gen/admin_service_pb.js";
import { CaptureService } from "#gen/capture_service_pb.js";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { HistoryService } from "#gen/history_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { ROOT } from "../../scripts/packages/contents.js";
import { loadConfig } from "../../services/config/config.js";
import { Authority, type Pair } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { consoleUrlOf, type Name, Site, tokenOf } from "./site.js";

const GET_VERSION = "/safefile.v1.AdminService/GetVersion";
const EMPTY_MESSAGE = Buffer.alloc(5);
const bearer = (name: Name) => ({ headers: { authorization: `Bearer ${tokenOf(name)}` } });

test("the console's address has the rules of gRPC's", () => {
  const load = (address: string, more = {}) => loadConfig({ SAFEFILE_CONSOLE_LISTEN: address, ...more });
  assert.throws(() => load("0.0.0.0:7430"), /other hosts can reach 0.0.0.0:7430.*tlsCertFile, policyFile/);
  assert.throws(() => load("0.0.0.0:7430", { SAFEFILE_FRONT: "xfcc" }), /must be loopback/);
  assert.throws(() => load("unix:/run/console"), /browsers cannot/);
  assert.throws(() => load("127.0.0.1:0", { SAFEFILE_CONSOLE_HOSTS: "https://files.example" }), /without scheme/);
  assert.equal(load("0.0.0.0:7430", { SAFEFILE_FRONT: "trusted" }).consoleListen, "0.0.0.0:7430");
});

test("the console's port", async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const settings = { tlsClientCaFile: site.authority.ca, consoleHosts: ["Proxy.example"], callerStreamsMax: 1 };
  const { replica, url, ops } = await site.start(redis, settings);
  const trust = { ca: readFileSync(site.authority.ca), servername: "localhost" };
  const send = async (path: string, options: RequestOptions = {}, body?: Uint8Array): Promise<IncomingMessage> => {
    const sent = request(url, { ...trust, path, method: body ? "POST" : "GET", ...options });
    return (await once(sent.on("error", () => undefined).end(body), "response"))[0];
  };
  const post = (headers: object, body = EMPTY_MESSAGE, path = GET_VERSION) =>
    send(
      path,
      { headers: { "content-type": "application/grpc-web+proto", ...bearer("ops").headers, ...headers } },
      body,
    );
  const statusOf = async (answer: Promise<IncomingMessage>) => (await answer).resume().statusCode;
  /** The console's own client library, on connections that trust the test's authority. */
  const clientOf = <S extends DescService>(service: S, pair?: Pair) => {
    const own = pair && { cert: readFileSync(pair.cert), key: readFileSync(pair.key) };
    const fetch: typeof globalThis.fetch = async (to, { headers, body, signal } = {}) => {
      const options = { ...own, agent: false, headers: Object.fromEntries(new Headers(headers)), signal: signal! };
      const answer = await send(new URL(String(to)).pathname, options, body as Uint8Array);
      return new Response(Readable.toWeb(answer), {
        status: answer.statusCode,
        headers: answer.headers as Record<string, string>,
      });
    };
    return createClient(service, createGrpcWebTransport({ baseUrl: url, fetch }));
  };
  const files = clientOf(FileOpsService);

  await t.test("keeps the polls of a page out of the audit trail and of the busiest callers", async () => {
    const admin = clientOf(AdminService);
    await admin.getReport({}, bearer("deploy"));
    await clientOf(LockService).listLocks({}, bearer("deploy"));
    await assert.rejects(admin.getReport({}, bearer("reader")), { code: Code.PermissionDenied });
    await files.listFiles({}, bearer("ci"));
    const { busiestCallers } = await ops.call(AdminService.method.getReport, {});
    const callers = busiestCallers.map(({ caller }) => caller);
    assert.deepEqual([callers.includes("token:ci"), callers.includes("token:deploy")], [true, false]);
    const { events } = await ops.call(AdminService.method.listAuditEvents, { method: "GetReport" });
    assert.deepEqual(
      events.map(({ identity }) => identity),
      ["token:reader"],
    );
  });
  const recovery = clientOf(RecoveryService);
  for (const text of ["one", "two"]) await ops.write("docs/a", Buffer.from(text));

  await t.test("serves its own small files under a strict policy, and no others", async () => {
    const script = await send("/console.js", { headers: { "accept-encoding": "gzip" } });
    assert.ok((await buffer(script)).length < 160 * 1024);
    assert.equal(await statusOf(send("/console.js", { headers: { "if-none-match": script.headers.etag } })), 304);
    const policy = String((await send("/")).resume().headers["content-security-policy"]);
    assert.match(policy, /default-src 'none'.*frame-ancestors 'none'/);
    assert.doesNotMatch(policy, /unsafe|\*/);
    for (const path of ["/../services/main.js", "/docs/a", "//", "/%", GET_VERSION])
      assert.equal(await statusOf(send(path)), 404, path);
  });

  await t.test("answers only to its own host names", async () => {
    for (const host of ["localhost:1", "[::1]:1", "FILES.example.", "proxy.example"])
      assert.equal(await statusOf(post({ host })), 200, host);
    for (const host of [
      "other.example",
      "localhost.other.example",
      "127.0.0.1.other.example",
      "a@localhost",
      ".example",
    ]) {
      assert.equal(await statusOf(post({ host })), 421, host);
      assert.equal(await statusOf(send("/", { headers: { host } })), 421, host);
    }
  });

  await t.test("refuses calls from the pages of other sites", async () => {
    for (const site of ["cross-site", "same-site"]) assert.equal(await statusOf(post({ "sec-fetch-site": site })), 403);
    for (const origin of ["https://other.example", "https://127.0.0.1:1", "null"])
      assert.equal(await statusOf(post({ origin })), 403);
    assert.equal(await statusOf(post({ origin: new URL(url).origin })), 200);
    assert.equal(await statusOf(post({ "content-type": "text/plain" })), 415);
    assert.equal(await statusOf(post({ "content-type": "application/grpc-web-text" })), 415);
    assert.equal(await statusOf(post({ "content-type": "application/grpc-web" })), 200);
    const { headers } = (await post({ connection: "keep-alive" })).resume();
    assert.equal(headers["keep-alive"], "timeout=75");
    assert.equal(await statusOf(send(GET_VERSION, { method: "OPTIONS" })), 404);
  });

  await t.test("refuses large and broken requests, and RPCs that the console does not use", async () => {
    assert.equal(await statusOf(post({}, Buffer.alloc(300_000))), 413);
    assert.equal(await statusOf(post({ "transfer-encoding": "chunked" })), 411);
    assert.equal(await statusOf(post({}, EMPTY_MESSAGE, "/safefile.v1.FileOpsService/WriteFile")), 404);
    for (const hex of ["", "00", "0100000000", "0000000009", "0000000001ff"])
      assert.match(String(await buffer(await post({}, Buffer.from(hex, "hex")))), /grpc-status: 3\r\n/, hex);
  });

  await t.test("offers exactly the RPCs that the console's source calls", async () => {
    const source = globSync(`${ROOT}/console/src/**/*.{ts,tsx}`)
      .map((file) => readFileSync(file, "utf8"))
      .join();
    const services = [
      AdminService,
      CaptureService,
      FileOpsService,
      HistoryService,
      LockService,
      RecoveryService,
      SnapshotService,
    ];
    for (const { parent, name, localName } of services.flatMap(({ methods }) => methods)) {
      // The console refuses this type of a call that it offers, so no handler runs.
      const status = await statusOf(
        post({ "content-type": "text/plain" }, EMPTY_MESSAGE, `/${parent.typeName}/${name}`),
      );
      assert.equal(status, source.includes(`.${localName}(`) ? 415 : 404, name);
    }
  });

  await t.test("knows callers by token and by certificate", async () => {
    const code = Code.Unauthenticated;
    await assert.rejects(files.statFile({ path: "docs/a" }), { code });
    await assert.rejects(files.statFile({ path: "docs/a" }, { headers: { authorization: "Bearer wrong" } }), { code });
    const wanted = { subject: "/CN=büro" };
    await assert.rejects(clientOf(AdminService, new Authority(cleanup, "Other").issue(wanted)).getVersion({}), {
      code,
    });
    const named: unknown[] = [];
    const onHeader = (headers: Headers) => named.push(decodeURIComponent(headers.get("safefile-identity")!));
    await clientOf(AdminService, site.authority.issue(wanted)).getVersion({}, { onHeader });
    assert.deepEqual(named, ["cn:büro"]);
  });

  await t.test("refuses a second handshake, as gRPC's port does", async () => {
    for (const address of [url, `https://${replica.address}`]) {
      const options = {
        ...trust,
        maxVersion: "TLSv1.2",
        ALPNProtocols: ["h2", "http/1.1"],
      } satisfies tls.ConnectionOptions;
      const socket = tls.connect(Number(new URL(address).port), "127.0.0.1", options).resume();
      // HTTP/2 begins with the server's settings, which must not cross the handshake.
      await once(socket, address === url ? "secureConnect" : "data");
      const error = await new Promise((resolve) => socket.on("error", resolve).renegotiate({}, resolve));
      socket.destroy();
      assert.match(String(error), /no renegotiation/, address);
    }
  });

  await t.test("applies the policies, and records changes and refusals in the audit trail", async () => {
    const rollback = (name: Name) => recovery.rollbackFile({ path: "docs/a", revision: 1n }, bearer(name));
    await assert.rejects(rollback("reader"), { code: Code.PermissionDenied });
    assert.equal((await files.statFile({ path: "docs/a" }, bearer("reader"))).file?.revision, 2n);
    assert.equal((await rollback("ci")).result?.revision?.identity, "token:ci");
    await eventually(async () => {
      const { events } = await ops.call(AdminService.method.listAuditEvents, { method: "RollbackFile" });
      const seen = events.map(({ identity, code, peer }) => `${identity} ${code} ${peer.split(":")[0]}`);
      assert.deepEqual(seen.sort(), ["token:ci 0 127.0.0.1", "token:reader 7 127.0.0.1"]);
    });
  });

  const watch = async (name: Name, signal?: AbortSignal) => {
    const events = files.watchFiles({ path: "docs" }, { ...bearer(name), signal })[Symbol.asyncIterator]();
    await events.next();
    return events;
  };

  await t.test("shares a caller's limits with gRPC, and ends a watch whose page has gone", async () => {
    const ofGrpc = ops.watch("docs");
    await ofGrpc.next();
    await assert.rejects(watch("ops"), { code: Code.ResourceExhausted });
    await ofGrpc.return(undefined);
    const gone = new AbortController();
    await watch("reader", gone.signal);
    gone.abort();
    await eventually(() => watch("reader"));
  });

  await t.test("takes a renewed certificate, as gRPC's port does", async () => {
    const renewed = site.authority.issueForServer();
    for (const part of ["key", "cert"] as const) copyFileSync(renewed[part], site.certificate[part]);
    // The replica reads the files within 10 s. The checks of other settings use that time.
    const plain = await site.start(redis, { tlsCertFile: undefined, tlsKeyFile: undefined, connectionAgeMsMax: 1_000 });
    const nameless = createClient(FileOpsService, createGrpcWebTransport({ baseUrl: plain.url }));
    await assert.rejects(nameless.listFiles({}), { code: Code.PermissionDenied });
    assert.equal((await nameless.listFiles({}, bearer("ops"))).files[0]?.path, "docs");
    await eventually(async () => assert.equal((await fetch(plain.url)).headers.get("connection"), "close"));
    await assert.rejects(
      site.start(redis, { consoleListen: new URL(url).host }),
      /another program listens on \S+ \(consoleListen\)/,
    );
    assert.equal(consoleUrlOf((await site.start(redis, { consoleListen: undefined })).replica), undefined);
    for (const address of [url, `https://${replica.address}`])
      await eventually(async () => {
        const socket = tls.connect(Number(new URL(address).port), "127.0.0.1", trust);
        await once(socket, "secureConnect");
        const { fingerprint256 } = socket.getPeerCertificate();
        socket.destroy();
        assert.equal(fingerprint256, new X509Certificate(readFileSync(renewed.cert)).fingerprint256);
      });
  });

  await t.test("tells a watch that the replica drains, and closes idle connections", async () => {
    const events = await watch("ci");
    const idle = connect(Number(new URL(url).port), "127.0.0.1").on("error", () => undefined);
    await once(idle, "connect");
    const ended = assert.rejects(
      async () => {
        while (!(await events.next()).done);
      },
      { code: Code.Unavailable },
    );
    assert.equal((await replica.stop()).code, 0);
    await ended;
    idle.destroy();
  });
});
