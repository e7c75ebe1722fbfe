import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { after, before, test } from "node:test";
import { connect, type TLSSocket } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import { isReason, SafefileClient } from "@safefile/client";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { ask, RawClient } from "../support/raw.js";
import { freePort, type Redis, startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

const cleanup = Cleanup.of({ after });

const authority = new Authority(cleanup);
const { cert, key } = authority.issueForServer();
const TLS = { SAFEFILE_TLS_CERT_FILE: cert, SAFEFILE_TLS_KEY_FILE: key, SAFEFILE_TLS_CLIENT_CA_FILE: authority.ca };

let redis: Redis;
let volume: string;
before(async () => {
  [redis, volume] = [await startRedis({ cleanup }), await tempVolume(cleanup)];
});
const start = (env: Record<string, string>) => startReplica({ cleanup, volume, redis: [redis.url], env });

const LIST = ask(FileOpsService.method.listFiles, {});

test("the address for health answers health checks in plain text, and nothing else", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const replica = await start({ ...TLS, SAFEFILE_HEALTH_LISTEN: address });
  const raw = new RawClient(address);
  cleanup.defer(async () => raw.close());
  const health = await raw.exchange("/grpc.health.v1.Health/Check", [new Uint8Array()], (bytes) => bytes);
  assert.deepEqual([health.code, [...(health.messages[0] ?? [])]], ["OK", [8, 1]], "SERVING");
  assert.equal((await raw.send(LIST)).code, "UNIMPLEMENTED");
  assert.deepEqual(await replica.stop(), { code: 0, signal: null });
});

test("a TLS session is not resumed, because its client's authority may be gone", async () => {
  const { address } = await start(TLS);
  const port = Number(address.split(":")[1]);
  const open = (session?: Buffer): Promise<{ socket: TLSSocket; ticket: Buffer | undefined }> =>
    new Promise((resolve, reject) => {
      let ticket = session;
      const socket = connect({
        host: "127.0.0.1",
        port,
        ca: readFileSync(authority.ca),
        ALPNProtocols: ["h2"],
        ...(session && { session }),
      });
      socket.on("session", (next) => {
        ticket = next;
      });
      socket.once("error", reject);
      // The server's first frame comes after its tickets.
      socket.once("data", () => resolve({ socket, ticket }));
    });
  const first = await open();
  first.socket.destroy();
  const second = await open(first.ticket ?? first.socket.getSession());
  assert.equal(second.socket.isSessionReused(), false);
  second.socket.destroy();
});

test("an issuer's keys are read from its address", async () => {
  const { publicKey, privateKey } = await generateKeyPair("RS256", { extractable: true });
  const keys = [{ ...(await exportJWK(publicKey)), kid: "one", alg: "RS256" }];
  const server = createHttpsServer({ cert: readFileSync(cert), key: readFileSync(key) }, (_, response) =>
    response.setHeader("content-type", "application/json").end(JSON.stringify({ keys })),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanup.defer(async () => void server.close());
  const issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const entry = { name: "corp", issuer, audience: "safefile", keys: `${issuer}/keys` };
  const identities = `${key}.identities`;
  writeFileSync(identities, JSON.stringify({ issuers: [entry] }));
  const env = { ...TLS, SAFEFILE_IDENTITY_FILE: identities, NODE_EXTRA_CA_CERTS: authority.ca };
  const { address } = await start(env);
  const sign = (audience: string): Promise<string> =>
    new SignJWT({ iss: issuer, sub: "42", aud: audience })
      .setProtectedHeader({ alg: "RS256", kid: "one" })
      .setExpirationTime("1 minute")
      .sign(privateKey);
  const write = async (audience: string): Promise<unknown> => {
    const client = new SafefileClient({ address, ca: authority.ca, token: await sign(audience) });
    cleanup.defer(async () => client.close());
    return client.write("by-token.txt", Buffer.from("x"));
  };
  await write("safefile");
  await assert.rejects(write("mail"), (error) => isReason(error, "UNAUTHENTICATED"));
});

test("Envoy's header names callers when the replica is told so, and only then", async () => {
  const codes: string[] = [];
  for (const front of ["xfcc", "none"]) {
    const { address } = await start({ SAFEFILE_FRONT: front });
    const client = new grpc.Client(address, grpc.credentials.createInsecure());
    cleanup.defer(async () => client.close());
    for (const header of [undefined, "URI=spiffe://acme.example/ns/web", "URI=admin"]) {
      const metadata = new grpc.Metadata();
      if (header) metadata.set("x-forwarded-client-cert", header);
      const { parent, name } = LIST.method;
      const same = (bytes: Buffer): Buffer => bytes;
      const code = await new Promise<grpc.status>((resolve) =>
        client
          .makeServerStreamRequest(`/${parent.typeName}/${name}`, same, same, Buffer.alloc(0), metadata)
          .on("data", () => undefined)
          .on("error", () => undefined)
          .on("status", (status: grpc.StatusObject) => resolve(status.code)),
      );
      codes.push(grpc.status[code]);
    }
  }
  assert.deepEqual(codes, ["UNAUTHENTICATED", "OK", "UNAUTHENTICATED", "OK", "OK", "OK"]);
});

test("a replica does not start with a file that cannot be used, and names the setting", async () => {
  const refusal = async (env: Record<string, string>): Promise<string> =>
    start(env).then(
      () => assert.fail("it started"),
      (error: Error) => error.message,
    );
  const other = authority.issueForServer();
  assert.match(
    await refusal({ ...TLS, SAFEFILE_TLS_KEY_FILE: other.key }),
    /code 78 .+"tlsKeyFile: .+ does not belong/s,
  );
  assert.match(await refusal({ SAFEFILE_IDENTITY_FILE: cert }), /code 78 .+"identityFile: /s);
});
