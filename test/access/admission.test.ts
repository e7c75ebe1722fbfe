import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Callers, type Credentials } from "../../services/access/callers.js";
import { Identities } from "../../services/access/identities.js";
import { KeyServers } from "../../services/access/key-servers.js";
import { RPC_TABLE } from "../../services/access/rpc-table.js";
import { identifying, Reauthorization } from "../../services/api/grpc/reauthorization.js";
import { Rights } from "../../services/api/grpc/rights.js";
import type { SafeOperationError } from "../../services/errors/index.js";
import { DependencyLog } from "../support/dependency-log.js";

const endMs = Date.now() + 3_600_000;
const { publicKey, privateKey } = await generateKeyPair("ES256", { extractable: true });
const FILES: Readonly<Record<string, object>> = {
  "/identities": {
    tokens: [{ name: "ci", sha256: hash("sha256", "listed"), expires: new Date(endMs).toISOString() }],
    issuers: [{ name: "corp", issuer: "corp", audience: "safefile", keys: "keys" }],
  },
  "/keys": { keys: [await exportJWK(publicKey)] },
};
const claims = { iss: "corp", aud: "safefile", sub: "42", exp: Math.floor(endMs / 1000) };
const TOKENS = {
  listed: "listed",
  signed: await new SignJWT(claims).setProtectedHeader({ alg: "ES256" }).sign(privateKey),
};

for (const [kind, token] of Object.entries(TOKENS))
  test(`a call lasts as long as its ${kind} token, and no longer`, async (t) => {
    const read = async (_: string, file: string) => Buffer.from(JSON.stringify(FILES[file]));
    const identities = await Identities.read("/identities", read, new KeyServers(new DependencyLog()));
    const admission = new Reauthorization(
      await identities.callerOf(token),
      () => identities.callerOf(token),
      undefined,
    );
    const stops: SafeOperationError[] = [];
    admission.hold(new Rights(), (reason) => stops.push(reason as SafeOperationError));
    t.mock.timers.enable({ apis: ["Date"], now: endMs - 1_000 });
    await admission.check();
    assert.equal(stops.length, 0);
    t.mock.timers.tick(6_000);
    await admission.check();
    await admission.check();
    assert.deepEqual(
      stops.map(({ status, metadata }) => [status, metadata.problem]),
      [["UNAVAILABLE", "expired"]],
    );
    assert.throws(() => admission.hold(new Rights(), assert.fail as never), /have expired/);
  });

for (const [kind, token] of Object.entries(TOKENS))
  test(`an export outlasts its ${kind} token, until that is revoked or a day has passed`, async (t) => {
    const load = (files: typeof FILES) =>
      Identities.read(
        "/identities",
        async (_, file) => Buffer.from(JSON.stringify(files[file])),
        new KeyServers(new DependencyLog()),
      );
    let identities = await load(FILES);
    const callers = new Callers("none", () => identities, undefined);
    const credentials = { authorization: `Bearer ${token}`, connection: { isTls: true } } as Credentials;
    const beganMs = Date.now();
    const check = async (row: object = RPC_TABLE.ExportTree) => await identifying(callers, credentials, row, beganMs)();
    t.mock.timers.enable({ apis: ["Date"], now: endMs + 3_600_000 });
    for (const row of [RPC_TABLE.ExportTree, RPC_TABLE.ImportTree, RPC_TABLE.UploadFile]) await check(row);
    for (const row of [RPC_TABLE.WriteFiles, RPC_TABLE.WatchFiles]) await assert.rejects(check(row), /has expired/);
    await assert.rejects(async () => await callers.callerOf(credentials), /has expired/, "it begins no new call");

    identities = await load({ "/identities": { ...FILES["/identities"], tokens: [] }, "/keys": { keys: [] } });
    await assert.rejects(check(), /does not know the token|not signed by a key/);
    identities = await load(FILES);
    t.mock.timers.tick(86_400_000);
    await assert.rejects(check(), /has expired/);
  });
