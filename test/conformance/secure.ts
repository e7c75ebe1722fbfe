import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { CallerFiles, serverCredentials } from "../clients/certificates.js";
import { startDeafServer } from "../clients/deaf-server.js";
import { FakeServer } from "../clients/fake-server.js";
import { fault } from "../clients/fault.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { type Answer, Driver } from "./driver.js";
import { ALL_REQUIRED, type Language } from "./languages.js";

/** The first build downloads and compiles everything that it needs. */
const BUILD_MS_MAX = 15 * 60_000;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const SERVER_NAME = "safefile.test";
const TOKEN = "0123456789abcdef";
const CONTENT = { text: "x" };
/** Repeats do not slow down the test. */
const RETRY = { attemptsMax: 5, backoffMsMin: 10, backoffMsMax: 50 };

export function testSecure(clients: readonly Language[]): void {
  const shared = Cleanup.of({ after });
  const replica = startSecureReplica(shared);
  replica.catch(() => undefined);

  for (const { name, missing, cwd, build, driver: command } of clients) {
    const skip = missing !== undefined && !ALL_REQUIRED ? missing : false;

    describe(`${name} client with TLS and tokens`, { skip, timeout: BUILD_MS_MAX }, () => {
      const cleanup = new Cleanup();
      let driver: Driver;
      let authority: Authority;
      let fake: FakeServer;
      /** Takes connections and closes them at once. */
      let deaf: string;

      before(
        async () => {
          assert.equal(missing, undefined, `${name} is required here`);
          if (build !== undefined) {
            await promisify(execFile)(build[0]!, build.slice(1), { cwd, maxBuffer: OUTPUT_BYTES_MAX });
          }
          authority = new Authority(cleanup);
          fake = await FakeServer.start(cleanup, serverCredentials(authority, SERVER_NAME));
          fake.put("a", "1");
          deaf = await startDeafServer(cleanup);
          driver = new Driver(command, cwd, cleanup);
        },
        { timeout: BUILD_MS_MAX },
      );
      after(async () => {
        const code = await driver?.end();
        await cleanup.end();
        assert.equal(code, 0, driver?.said);
      });

      /** Opens a client, and returns a function that makes its calls. */
      const open = async (client: string, args: object) => {
        const secured = { addresses: [fake.address], ca: authority.ca, serverName: SERVER_NAME, retry: RETRY };
        found(await driver.tell({ verb: "open", client, args: { ...secured, ...args } }));
        return (verb: string, more: object) => driver.tell({ verb, client, args: more });
      };

      test("of several addresses the first that answers is used, and a certificate that was renewed", async () => {
        const files = new CallerFiles(authority, await tempDir(cleanup));
        const call = await open("certificate", { addresses: [deaf, fake.address], ...files.renew("first") });
        const reached = new Promise<() => void>((resolve) => {
          fake.plant("ReadFile", (request, reply) => resolve(() => fake.original("ReadFile")(request, reply)));
        });
        const reading = call("read", { path: "a" });
        const answer = await reached;
        assert.equal(fake.seen.at(-1)?.caller, "first");
        files.renew("second");
        found(await call("stat", { path: "a" }));
        // The call under way is not disturbed.
        answer();
        found(await reading);
        fake.disconnect();
        found(await call("stat", { path: "a" }));
        assert.equal(fake.seen.at(-1)?.caller, "second");
      });

      test("an intermediate authority is trusted without its root, and its sibling is not", async () => {
        const issuing = authority.intermediate(cleanup, "Issuing");
        const sibling = authority.intermediate(cleanup, "Other");
        const server = await FakeServer.start(cleanup, serverCredentials(issuing, SERVER_NAME));
        server.put("a", "1");
        const trusting = await open("intermediate", { addresses: [server.address], ca: issuing.ca });
        found(await trusting("stat", { path: "a" }));
        const other = await open("sibling", { addresses: [server.address], ca: sibling.ca });
        assert.equal(refused(await other("stat", { path: "a" })).code, "UNAVAILABLE");
      });

      test("a replica knows the caller by certificate or token, and says who is missing", async () => {
        const { address, ca } = await replica;
        const known = { addresses: [address], ca, serverName: undefined };
        const { cert: certificate, key } = (await replica).authority.issue({ subject: "/CN=alice" });
        for (const [credentials, identity] of [
          [{ certificate, key }, "cn:alice"],
          [{ token: TOKEN }, "token:backup"],
          [{ tokens: ["expired", TOKEN] }, "token:backup"],
        ] as const) {
          const call = await open(identity, { ...known, ...credentials });
          const { value, error } = await call("write", { path: `${name}/a`, content: CONTENT });
          assert.ok(value, JSON.stringify(error));
          assert.equal((value.result as { revision: { identity: string } }).revision.identity, identity);
          found(await call("close", {}));
        }
        const call = await open("nobody", known);
        const error = refused(await call("write", { path: `${name}/a`, content: CONTENT }));
        assert.deepEqual(
          [error.code, error.reason, error.outcome],
          ["UNAUTHENTICATED", "UNAUTHENTICATED", "NOT_COMMITTED"],
        );
      });

      test("an upload that is refused while it sends gets the server's reason at its first attempt", async () => {
        const { address, ca } = await replica;
        const call = await open("sending", {
          addresses: [address],
          ca,
          serverName: undefined,
          retry: { attemptsMax: 1 },
        });
        const args = { path: "a", content: { fill: { size: 1_000_000, seed: 1 } }, source: "bytes" };
        // The refusal races with the next chunk.
        for (let round = 0; round < 10; round++)
          assert.equal(refused(await call("upload", args)).code, "UNAUTHENTICATED");
      });

      test("a server with another name gets no call", async () => {
        const before = fake.seen.length;
        const call = await open("name", { serverName: "other.test" });
        const error = refused(await call("write", { path: "b", content: CONTENT, deadlineMs: 5_000 }));
        assert.equal(error.code, "UNAVAILABLE", `${error.message}`);
        assert.equal(error.outcome, "NOT_COMMITTED");
        assert.equal(fake.seen.length, before);
      });

      test("another token is asked for when one was refused, and the call repeated once with its request id", async () => {
        const refuse = () => {
          throw fault(grpc.status.UNAUTHENTICATED, "UNAUTHENTICATED", "The token has expired.");
        };
        for (const [verb, method, args] of [
          ["write", "WriteFile", { path: "b", content: CONTENT }],
          ["read", "ReadFile", { path: "a" }],
          ["upload", "UploadFile", { path: "b", content: CONTENT, source: "bytes" }],
        ] as const) {
          const call = await open(verb, { tokens: ["old", "new"] });
          const before = fake.calls(method).length;
          fake.plant(method, refuse);
          found(await call(verb, args));
          const calls = fake.calls(method).slice(before);
          assert.equal(calls[0]?.authorization, "Bearer old", method);
          for (const later of calls.slice(1)) assert.equal(later.authorization, "Bearer new", method);
          assert.equal(new Set(calls.map(({ requestId }) => requestId)).size, 1, method);
        }
        const call = await open("refused", { tokens: ["old", "new"] });
        fake.plant("WriteFile", refuse, refuse);
        const error = refused(await call("write", { path: "b", content: CONTENT }));
        assert.deepEqual(
          [error.code, error.reason, error.outcome],
          ["UNAUTHENTICATED", "UNAUTHENTICATED", "NOT_COMMITTED"],
        );
        assert.deepEqual(fake.unhit, []);
      });

      test("a token is not sent as plain text to another machine", async () => {
        const before = fake.seen.length;
        const plain = await FakeServer.start(cleanup);
        plain.put("a", "1");
        const insecure = { ca: undefined, serverName: undefined, token: "secret" };
        const call = await open("local", { ...insecure, addresses: [plain.address] });
        found(await call("stat", { path: "a" }));
        assert.equal(plain.seen[0]?.authorization, "Bearer secret");
        // This leads to the same server, but is no loopback address.
        const addresses = [`0.0.0.0:${plain.address.split(":")[1]}`];
        const args = { ...insecure, addresses };
        const { error } = await driver.tell({ verb: "open", client: "outside", args });
        assert.match(`${error?.other}`, /plain text, so nothing was sent/);
        assert.equal(plain.seen.length, 1);
        assert.equal(fake.seen.length, before);
      });

      test("a refusal before the request id was looked up leaves the outcome of an earlier attempt open", async () => {
        const call = await open("open", {});
        for (const code of ["UNAUTHENTICATED", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED"] as const) {
          fake.plant(
            "WriteFile",
            (_call, reply) => reply(fault(grpc.status.UNAVAILABLE, "OUTCOME_UNKNOWN", "lost")),
            (_call, reply) => reply(fault(grpc.status[code], code, "no", { metadata: { outcome: "NOT_COMMITTED" } })),
          );
          const error = refused(await call("write", { path: "b", content: CONTENT }));
          assert.deepEqual([error.code, error.outcome], [code, "UNKNOWN"]);
        }
      });
    });
  }
}

function found({ value, error }: Answer): void {
  assert.ok(value, JSON.stringify(error));
}

function refused({ value, error }: Answer): Readonly<Record<string, unknown>> {
  assert.ok(error, JSON.stringify(value));
  return error;
}

/** A replica that lets in callers with a certificate or the token. */
async function startSecureReplica(cleanup: Cleanup) {
  const authority = new Authority(cleanup);
  const { cert, key } = authority.issueForServer();
  const identities = path.join(await tempDir(cleanup), "identities.yaml");
  const sha256 = createHash("sha256").update(TOKEN).digest("hex");
  await writeFile(identities, JSON.stringify({ tokens: [{ name: "backup", sha256 }] }));
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const env = {
    SAFEFILE_TLS_CERT_FILE: cert,
    SAFEFILE_TLS_KEY_FILE: key,
    SAFEFILE_TLS_CLIENT_CA_FILE: authority.ca,
    SAFEFILE_IDENTITY_FILE: identities,
  };
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url], env });
  return { address, authority, ca: authority.ca };
}
