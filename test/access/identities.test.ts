import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, test } from "node:test";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { openAccess } from "../../services/access/access.js";
import { Identities } from "../../services/access/identities.js";
import { KeyServers } from "../../services/access/key-servers.js";
import { NamedFileError, NamedFiles, Reloaded, readNamed } from "../../services/config/named-files.js";
import { CallerSuspendedError, UnauthenticatedError } from "../../services/errors/index.js";
import { DependencyLog } from "../support/dependency-log.js";

const directory = mkdtempSync(path.join(tmpdir(), "safefile-identities-"));
after(() => rmSync(directory, { recursive: true }));

const file = path.join(directory, "identities.yaml");
const sha256 = (token: string): string => createHash("sha256").update(token).digest("hex");
const write = (text: string, name = file): void => writeFileSync(path.resolve(directory, name), text);

async function keyPair(kid: string) {
  const { publicKey, privateKey } = await generateKeyPair("ES256", { extractable: true });
  return { kid, privateKey, jwk: { ...(await exportJWK(publicKey)), kid, alg: "ES256" } };
}
const own = await keyPair("own");
const foreign = await keyPair("own");
const later = await keyPair("later");

const ISSUER = "https://login.acme.example";
const GOOD = { iss: ISSUER, aud: "safefile", sub: "42", exp: Math.floor(Date.now() / 1000) + 600, groups: ["web"] };
const sign = (payload: JWTPayload, { kid, privateKey } = own): Promise<string> =>
  new SignJWT(payload).setProtectedHeader({ alg: "ES256", kid }).sign(privateKey);

write(JSON.stringify({ keys: [own.jwk] }), "keys.json");
const FILE = `
issuers:
  - { name: corp, issuer: "${ISSUER}", audience: safefile, keys: keys.json, groupsClaim: groups }
tokens:
  - { name: backup, sha256: ${sha256("old")}, groups: [night], expires: 2026-01-01 }
  - { name: backup, sha256: ${sha256("new").toUpperCase()}, groups: [night] }
groups:
  - { name: ops, identities: [jwt:corp/42, token:backup, "dns:web.example"] }
`;

const opened = (text: string, servers = new KeyServers(new DependencyLog())): Promise<Identities> => {
  write(text);
  return Identities.read(file, readNamed, servers);
};
const problemOf = async (call: () => unknown): Promise<string> => {
  try {
    await call();
  } catch (error) {
    assert.ok(error instanceof UnauthenticatedError, String(error));
    return error.metadata.problem ?? "";
  }
  return assert.fail("it names a caller");
};

// Before the first test: while this module waits, the tests so far could end, and `after` would remove the directory.
const past = Math.floor(Date.now() / 1000) - 60;
const secret = Buffer.from(JSON.stringify(own.jwk));
const REFUSED: Readonly<Record<string, readonly [problem: string, token: string]>> = {
  "has expired": ["expired", await sign({ ...GOOD, exp: past })],
  "is not valid yet": ["unknown", await sign({ ...GOOD, nbf: GOOD.exp })],
  "is for another audience": ["unknown", await sign({ ...GOOD, aud: "mail" })],
  "is of another issuer": ["unknown", await sign({ ...GOOD, iss: `${ISSUER}/` })],
  "is signed with another key": ["unknown", await sign(GOOD, foreign)],
  "is signed with an unknown key": ["unknown", await sign(GOOD, later)],
  "does not end": ["malformed", await sign({ iss: ISSUER, aud: "safefile", sub: "42" })],
  "has no subject": ["malformed", await sign({ iss: ISSUER, aud: "safefile", exp: GOOD.exp })],
  "has an invisible character in its subject": ["malformed", await sign({ ...GOOD, sub: "4\u200b2" })],
  "has a group that is no text": ["malformed", await sign({ ...GOOD, groups: ["web", 7] })],
  "is signed with the public key as a secret": [
    "malformed",
    await new SignJWT(GOOD).setProtectedHeader({ alg: "HS256", kid: "own" }).sign(secret),
  ],
  "is not signed": [
    "malformed",
    `${[{ alg: "none" }, GOOD].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")}.`,
  ],
};

test("a token names a caller with its groups and those of the list", async () => {
  const identities = await opened(FILE);
  assert.deepEqual(await identities.callerOf("new"), { identity: "token:backup", groups: ["night", "ops"] });
  assert.equal(await problemOf(() => identities.callerOf("old")), "expired");
  assert.equal(await problemOf(() => identities.callerOf("other")), "unknown");
  assert.equal(await problemOf(() => identities.callerOf(sha256("new"))), "unknown");
  const named = { identity: "dns:web.example", groups: [] };
  assert.deepEqual(identities.withGroups(named), { identity: "dns:web.example", groups: ["ops"] });
});

test("a JSON Web Token names a subject of its issuer", async () => {
  const identities = await opened(FILE);
  const token = await sign(GOOD);
  const caller = { identity: "jwt:corp/42", groups: ["corp/web", "ops"] };
  assert.deepEqual(await identities.callerOf(token), caller);
  assert.deepEqual(identities.callerOf(token), caller, "the second time, it is remembered");
});

for (const [what, [problem, token]] of Object.entries(REFUSED))
  test(`a JSON Web Token that ${what} is refused`, async () => {
    const identities = await opened(FILE);
    assert.equal(await problemOf(() => identities.callerOf(token)), problem);
  });

const WRONG: Readonly<Record<string, readonly [text: string, message: RegExp]>> = {
  "no YAML": ["tokens: [", /identityFile: .+identities\.yaml: .+ line 1/],
  "a field that does not exist": ["token: []", /Unrecognized key: "token"/],
  "a token in clear": ["tokens: [{ name: a, sha256: secret }]", /tokens\[1\]\.sha256 must be the SHA-256/],
  "a token twice": [
    `tokens: [{ name: a, sha256: ${sha256("x")} }, { name: b, sha256: ${sha256("x")} }]`,
    /tokens has the same sha256 twice/,
  ],
  "a group that passes for an issuer's": ["groups: [{ name: corp/web, identities: [] }]", /groups\[1\]\.name must be/],
  "an identity in another spelling": [
    "groups: [{ name: a, identities: [alice] }]",
    /groups\[1\]\.identities\[1\] must/,
  ],
  "a day that does not exist": [
    FILE.replace("2026-01-01", "2026-02-29T12:00:00Z"),
    /expires must be a day that exists/,
  ],
  "keys over http": [
    FILE.replace("keys.json", "http://127.0.0.1/keys"),
    /issuers\[1\]\.keys must be a file or an https/,
  ],
  "keys that are missing": [FILE.replace("keys.json", "none.json"), /none\.json does not exist/],
  "keys that are none": [FILE.replace("keys.json", "identities.yaml"), /is no JSON Web Key Set/],
  "a token for keys that lie in a file": [
    FILE.replace("keys:", "keysTokenFile: t, keys:"),
    /keysTokenFile has no effect/,
  ],
  "a secret as algorithm": [FILE.replace("keys:", "algorithms: [HS256], keys:"), /algorithms\[1\]/],
};
for (const [what, [text, message]] of Object.entries(WRONG))
  test(`a file with ${what} is refused`, async () => {
    await assert.rejects(opened(text), (error) => error instanceof NamedFileError && message.test(error.message));
  });

test("lists without items are empty, in a file with the line ends of old Macs", async () => {
  const identities = await opened(
    `\ufeffissuers:\rgroups:\r- name: ops\r  identities:\rtokens:\r- name: a\r  groups:\r  sha256: ${sha256("a")}\r`,
  );
  assert.equal((await identities.callerOf("a")).identity, "token:a");
});

test("a file with a mistake admits only the callers about whom it still says the same", async () => {
  const valid = `issuers:
  - { name: corp, issuer: "${ISSUER}", audience: safefile, keys: keys.json }
tokens:
  - name: a
    sha256: ${sha256("a")}
  - { name: b, sha256: ${sha256("b")}, groups: [night] }
  - { name: c, sha256: ${sha256("c")} }
groups:
  - { name: ops, identities: [token:c, "dns:web.example"] }
`;
  write(valid);
  const ignore = (): void => undefined;
  const files = new NamedFiles({ renewed: ignore, accepted: ignore, refused: ignore });
  const settings = { identityFile: file, front: "trusted", volumeName: "main" } as const;
  const { callers } = await openAccess(settings, files, new DependencyLog());
  const tokens = { a: "a", b: "b", c: "c", d: "d", jwt: await sign(GOOD) };
  const admitted = async (): Promise<string> => {
    await files.poll();
    const names: string[] = [];
    for (const [name, token] of Object.entries(tokens))
      try {
        await callers!.callerOf({ authorization: `Bearer ${token}` } as never);
        names.push(name);
      } catch (error) {
        assert(error instanceof (name === "d" ? UnauthenticatedError : CallerSuspendedError), String(error));
      }
    return names.join(" ");
  };
  const mistaken = `${valid}misspelled: true\n`;
  const withD = (entry: string) => valid.replace("groups:\n", `  - ${entry}\ngroups:\n`);
  for (const [text, expected] of [
    [mistaken, "a b c jwt"],
    [withD("{ name: d, sha256: short }"), "a b c jwt"],
    [withD(`{ name: d, sha256: "${sha256("d")}`), "a b c jwt"],
    [`${withD(`{ name: d, sha256: ${sha256("d")} }`)}misspelled: true`, "a b c jwt"],
    [valid.replace("token:c,", "token:c, d,"), "a b c jwt"],
    [mistaken.replace(/ *- \{ name: b.*\n/, ""), "a c jwt"],
    [mistaken.replace("- { name: b", "# - { name: b"), "a c jwt"],
    [mistaken.replace("[night]", "[]"), "a c jwt"],
    [mistaken.replace("token:c,", ""), "a b jwt"],
    [mistaken.replace("token:c,", "token:c, token:a, jwt:corp/42,"), "b c"],
    [valid.replace("name: a\n", "name: a\n    expire: 2020-01-01\n"), "b c jwt"],
    [valid.replace("  - { name: b", "   expires: 2020-01-01\n  - { name: b"), /^(?!a )/],
    [mistaken.replace("audience: safefile", "audience: other"), "a b c"],
    ["tokens: [*nowhere", ""],
    [valid, "a b c jwt"],
  ] as const) {
    write(text);
    assert.match(await admitted(), typeof expected === "string" ? new RegExp(`^${expected}$`) : expected, text);
  }
  write("{", "keys.json");
  write(valid.replace(/ *- \{ name: b.*\n/, ""));
  assert.equal(await admitted(), "a c");
  const jobs = ["token:a", "token:b"].map((identity) => callers!.remainsOf({ identity, groups: [] })?.identity);
  assert.deepEqual(jobs, ["token:a", undefined]);
  write(JSON.stringify({ keys: [own.jwk] }), "keys.json");
  rmSync(file);
  assert.equal(await admitted(), "a c", "one poll may fall between a removal and a copy");
  assert.equal(await admitted(), "");
});

test("changed files are read again", async () => {
  write(FILE);
  const reloaded = await Reloaded.of((read) => Identities.read(file, read, new KeyServers(new DependencyLog())));
  const before = reloaded.value;
  assert.equal(await reloaded.poll(), false);
  assert.equal(reloaded.value, before);

  write("tokens: [");
  await assert.rejects(reloaded.poll(), NamedFileError);
  rmSync(file);
  await assert.rejects(reloaded.poll(), /does not exist/);

  write(FILE.replace(sha256("new").toUpperCase(), sha256("newest")));
  assert.equal(await reloaded.poll(), true);
  assert.equal(await problemOf(() => reloaded.value.callerOf("new")), "unknown");

  // A file that another one names counts, too.
  const token = await sign(GOOD, later);
  assert.equal(await problemOf(() => reloaded.value.callerOf(token)), "unknown");
  write(JSON.stringify({ keys: [later.jwk] }), "keys.json");
  assert.equal(await reloaded.poll(), true);
  assert.equal((await reloaded.value.callerOf(token)).identity, "jwt:corp/42");
});
