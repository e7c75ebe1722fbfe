/** Tokens and keys as issuers really make and serve them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { after, type TestContext, test } from "node:test";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { Identities } from "../../services/access/identities.js";
import { KeyServers } from "../../services/access/key-servers.js";
import { Policies } from "../../services/access/policy-set.js";
import { readNamed } from "../../services/config/named-files.js";
import type { SafeOperationError } from "../../services/errors/index.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { DependencyLog } from "../support/dependency-log.js";

const cleanup = Cleanup.of({ after });
const directory = await tempDir(cleanup);
const authority = new Authority(cleanup);

async function keyPair(kid?: string) {
  const { publicKey, privateKey } = await generateKeyPair("ES256", { extractable: true });
  const header = { alg: "ES256", ...(kid && { kid }) };
  return { header, privateKey, jwk: { ...(await exportJWK(publicKey)), ...header } };
}
const own = await keyPair("own");
const later = await keyPair("later");

const nowS = (): number => Math.floor(Date.now() / 1000);
const sign = (claims: JWTPayload = {}, { header, privateKey } = own): Promise<string> =>
  new SignJWT({ iss: "corp", aud: "safefile", sub: "42", exp: nowS() + 3_600, ...claims })
    .setProtectedHeader(header)
    .sign(privateKey);

async function open(fields: object, keys: readonly object[] = [own.jwk]) {
  const file = path.join(directory, "identities.yaml");
  const issuer = { name: "corp", issuer: "corp", audience: "safefile", keys: "keys.json", ...fields };
  writeFileSync(path.join(directory, "keys.json"), JSON.stringify({ keys }));
  writeFileSync(file, JSON.stringify({ issuers: [issuer] }));
  const log = new DependencyLog();
  const servers = new KeyServers(log);
  const identities = await Identities.read(file, readNamed, servers);
  const callerOf = async (claims?: JWTPayload, pair = own) => await identities.callerOf(await sign(claims, pair));
  return { callerOf, log, look: (inUse = identities.keyUrls) => servers.poll(inUse) };
}

const policies = Policies.of(
  `permit (principal, action, resource in Safefile::Path::"all");
   permit (principal in Safefile::Group::"corp/web", action, resource in Safefile::Path::"web");
   forbid (principal in Safefile::Group::"corp/Équipe externe", action, resource in Safefile::Path::"all/staff");
   forbid (principal in Safefile::Group::"other/guests", action, resource);`,
  "main",
);

/** Where the subject of a token with these claims may write. */
async function placesOf(fields: object, claims: JWTPayload): Promise<string[]> {
  const caller = await (await open(fields)).callerOf(claims);
  return ["all", "all/staff", "web"].filter((each) => policies.decide(caller, "write", each).isAllowed);
}
const GROUPS = { groupsClaim: "groups" };

test("a token that does not tell its groups escapes no rule about them, and gains none", async () => {
  assert.deepEqual(await placesOf(GROUPS, { groups: [] }), ["all", "all/staff"]);
  for (const claims of [{}, { groups: null }]) assert.deepEqual(await placesOf(GROUPS, claims), ["all"]);
  assert.deepEqual(await placesOf({ ...GROUPS, missingGroups: "none" }, {}), ["all", "all/staff"]);
  for (const claims of [{ _claim_names: { groups: "src1" } }, { hasgroups: true }])
    await assert.rejects(placesOf({ ...GROUPS, missingGroups: "none" }, claims), /leaves its groups \(groups\) out/);
});

test("groups are found in nested claims, and in claims whose names have dots", async () => {
  const groups = ["web", "Équipe externe"];
  for (const [groupsClaim, claims] of [
    ["realm_access.roles", { realm_access: { roles: groups } }],
    ["resource_access.files.example.roles", { resource_access: { "files.example": { roles: groups } } }],
    ["https://acme.example/groups", { "https://acme.example/groups": groups }],
  ] as const)
    assert.deepEqual(await placesOf({ groupsClaim }, claims), ["all", "web"], groupsClaim);
  await assert.rejects(placesOf(GROUPS, { groups: [groups] }), /are no texts/);
});

test("a group in an odd spelling locks nobody out, and counts only against its members", async () => {
  assert.deepEqual(await placesOf(GROUPS, { groups: ["web", "two  spaces", "\0"] }), ["all", "all/staff", "web"]);
  for (const group of ["Équipe  externe", "Équipe externe".normalize("NFD"), "Équipe\u00a0ex\u200bterne"])
    assert.deepEqual(await placesOf(GROUPS, { groups: [group, "web "] }), ["all"], group);
});

test("an issuer's clock may be ahead, and a token still ends in time", async () => {
  const { callerOf } = await open({});
  assert.equal((await callerOf({ nbf: nowS() + 30 })).identity, "jwt:corp/42");
  await assert.rejects(callerOf({ nbf: nowS() + 120 }), /is not valid yet.+clocks/);
  await assert.rejects(callerOf({ exp: nowS() - 10 }), /has expired/);
});

test("keys of a SPIFFE bundle count, and so does each of several keys without ids", async () => {
  const bundle = await open({}, [
    { ...own.jwk, use: "jwt-svid" },
    { ...later.jwk, use: "x509-svid" },
  ]);
  assert.equal((await bundle.callerOf()).identity, "jwt:corp/42");
  await assert.rejects(bundle.callerOf({}, later), /not signed by a key of that issuer/);

  const old = await keyPair();
  const next = await keyPair();
  const foreign = await keyPair();
  const { callerOf } = await open({}, [old.jwk, next.jwk]);
  for (const pair of [old, next]) assert.equal((await callerOf({}, pair)).identity, "jwt:corp/42");
  await assert.rejects(callerOf({}, foreign), /not signed by a key of that issuer/);
  await assert.rejects(callerOf({ aud: "mail" }, next), /meant for others/);
});

/** An issuer with a private authority that serves its keys only for the token "reader", as Kubernetes does. */
async function startIssuer(t: TestContext) {
  const { cert, key } = authority.issueForServer();
  const issuer = { status: 200, body: { keys: [own.jwk] } as object, requests: 0 };
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (request, response) => {
    issuer.requests += 1;
    const status = request.headers.authorization === "Bearer reader" ? issuer.status : 403;
    response.writeHead(status).end(JSON.stringify(issuer.body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  writeFileSync(path.join(directory, "token"), "reader\n");
  const keys = `https://127.0.0.1:${(server.address() as AddressInfo).port}/canary`;
  return { issuer, fields: { keys, keysCaFile: authority.ca, keysTokenFile: "token" } };
}
const UNCHECKED = { reason: "UNAUTHENTICATED", status: "UNAVAILABLE" };

test("keys at an address: a new one is found, and a server that is away makes clients repeat the call", async (t) => {
  const { issuer, fields } = await startIssuer(t);
  const { callerOf, log, look } = await open(fields);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  issuer.status = 503;
  for (let call = 0; call < 20; call++) await assert.rejects(callerOf(), UNCHECKED);
  assert.equal(issuer.requests, 1, "a failure is followed by a pause");
  assert.match(log.messages.join(), /keys of issuer corp .+ HTTP status 503/);

  issuer.status = 200;
  t.mock.timers.tick(1_000);
  await look();
  assert.deepEqual(log.messages, []);
  assert.equal((await callerOf()).identity, "jwt:corp/42");

  await assert.rejects(callerOf({}, later), /not signed by a key of that issuer/);
  issuer.body = { keys: [own.jwk, later.jwk] };
  await assert.rejects(
    callerOf({}, later),
    (error: SafeOperationError) => error.status === "UNAVAILABLE" && error.facts.retryAfterMs === 30_000,
  );
  t.mock.timers.tick(31_000);
  assert.equal((await callerOf({ sub: "43" }, later)).identity, "jwt:corp/43");

  issuer.body = { keys: [later.jwk] };
  t.mock.timers.tick(600_000);
  await assert.rejects(callerOf(), /not signed by a key of that issuer/);
});

test("keys are refreshed before they expire, and serve through a bounded outage", async (t) => {
  const { issuer, fields } = await startIssuer(t);
  const { callerOf, log, look } = await open(fields);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const pass = (ms: number) => {
    t.mock.timers.tick(ms);
    return look();
  };
  await callerOf();
  await pass(1_000);
  assert.equal(issuer.requests, 1);
  await pass(60_000);
  issuer.body = { keys: [own.jwk, later.jwk] };
  assert.equal((await callerOf({}, later)).identity, "jwt:corp/42", "a new key counts right after a refresh");
  await pass(590_000);
  issuer.status = 503;
  await pass(540_000);
  assert.equal((await callerOf()).identity, "jwt:corp/42");
  assert.match(log.messages.join(), /cannot be checked after 20.+ HTTP status 503/);
  await pass(60_000);
  await assert.rejects(callerOf(), UNCHECKED);
});

test("each reason why keys cannot be read is told, with what to do", async (t) => {
  const { issuer, fields } = await startIssuer(t);
  const reported = async (changed: object): Promise<string> => {
    const { callerOf, log, look } = await open({ ...fields, ...changed });
    await assert.rejects(callerOf(), UNCHECKED);
    const message = log.messages.join();
    assert.doesNotMatch(message, /canary|reader/);
    await look([]);
    assert.deepEqual(log.messages, [], "an issuer that was taken out fails no more");
    return message;
  };
  assert.match(await reported({ keysTokenFile: undefined }), /HTTP status 403: keysTokenFile/);
  assert.match(await reported({ keysCaFile: undefined }), /not trusted .+ keysCaFile/);
  issuer.body = { jwks_uri: fields.keys };
  assert.match(await reported({}), /a discovery document/);
  issuer.status = 302;
  assert.match(await reported({}), /HTTP status 302: give the address/);
});
