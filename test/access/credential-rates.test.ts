import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Callers, type Credentials } from "../../services/access/callers.js";
import { Identities } from "../../services/access/identities.js";
import { Issuer } from "../../services/access/jwt-issuer.js";
import { KeyServers } from "../../services/access/key-servers.js";
import { CredentialRates } from "../../services/admission/credential-rates.js";
import { Rate } from "../../services/admission/rate.js";
import type { SafeOperationError } from "../../services/errors/index.js";
import { DependencyLog } from "../support/dependency-log.js";

const RATE = 4;
const FLOOD = 5 * RATE;
const [issuer, forger] = await Promise.all([generateKeyPair("ES256"), generateKeyPair("ES256")]);
const FILES: Readonly<Record<string, object>> = {
  "/identities": { issuers: [{ name: "corp", issuer: "corp", audience: "safefile", keys: "keys" }] },
  "/keys": { keys: [await exportJWK(issuer.publicKey)] },
};

const signed = (sub: string, claims: object = {}, { privateKey } = issuer): Promise<string> =>
  new SignJWT({ iss: "corp", aud: "safefile", sub, jti: randomUUID(), exp: Date.now() / 1_000 + 3_600, ...claims })
    .setProtectedHeader({ alg: "ES256" })
    .sign(privateKey);

/** Calls from one address. The clock of the rates stands still, so each rate allows one burst. */
async function address() {
  const read = async (_: string, file: string) => Buffer.from(JSON.stringify(FILES[file]));
  const identities = await Identities.read("/identities", read, new KeyServers(new DependencyLog()));
  const callers = new Callers("none", () => identities, undefined);
  const rates = new CredentialRates(new Rate({ what: "calls", limit: RATE, setting: "" }, () => 0));
  return async (token: string): Promise<string> => {
    const credentials = { authorization: `Bearer ${token}`, connection: { isTls: true } } as Credentials;
    try {
      return (await rates.identify(callers, credentials, "127.0.0.1")).identity;
    } catch (error) {
      const { reason, metadata } = error as SafeOperationError;
      return metadata.problem ?? reason;
    }
  };
}

const forOthers = await signed("lab", { aud: "others" });
/** Each flood's next token, the subjects that must still be taken, and the most signatures that it may have checked. */
const FLOODS: Record<string, [next: (at: number) => Promise<string> | string, taken: string[], checksMax: number]> = {
  "expired tokens": [() => signed("lab", { exp: 1 }), ["bank", "lab", "new"], 0],
  "texts that are no tokens": [(at) => `junk-${at}`, ["bank", "lab", "new"], 0],
  "tokens of another issuer": [() => signed("lab", { iss: "other" }), ["bank", "lab", "new"], 0],
  "one token for another audience": [() => forOthers, ["bank", "lab", "new"], 1 + RATE],
  "new tokens with a wrong key": [() => signed("lab", {}, forger), ["bank", "new"], 1 + RATE],
  "forged tokens of ever new subjects": [(at) => signed(`${at}`, {}, forger), ["bank"], RATE],
};

for (const [name, [next, taken, checksMax]] of Object.entries(FLOODS))
  test(`a flood of ${name} costs few checks, and new tokens of ${taken.join(", ")} are taken`, async (t) => {
    const call = await address();
    assert.equal(await call(await signed("bank")), "jwt:corp/bank");
    const checks = t.mock.method(Issuer.prototype, "callerOf");
    for (let at = 0; at < FLOOD; at++) assert.doesNotMatch(await call(await next(at)), /^jwt:/);
    assert(checks.mock.callCount() <= checksMax, `${checks.mock.callCount()} checks`);
    for (const subject of taken) assert.equal(await call(await signed(subject)), `jwt:corp/${subject}`);
    assert.equal(await call(await signed("bank", { exp: 1 })), "expired");
  });

test("a subject that makes a valid token for each call uses up only its own rate", async () => {
  const call = await address();
  const answers: string[] = [];
  for (let at = 0; at < FLOOD; at++) answers.push(await call(await signed("lab")));
  assert.equal(answers.indexOf("LIMIT_EXCEEDED"), 1 + RATE);
  assert.equal(await call(await signed("bank")), "jwt:corp/bank");
});
