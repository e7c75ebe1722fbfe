import { generateKeyPairSync, hash, randomBytes } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { SignJWT } from "jose";
import { Authority, type Wanted } from "../../support/authority.js";
import type { Cleanup } from "../../support/cleanup.js";

export const SERVER_NAME = "safefile.test";
export const WORKLOAD = "spiffe://acme.test/ns/ci/sa/build";
const ISSUER = "https://login.test";

/** An authority, a key that signs JSON Web Tokens, and a token: all that a rotation replaces. */
export class Generation {
  readonly authority: Authority;
  readonly token = randomBytes(32).toString("hex");
  private readonly keys = generateKeyPairSync("ec", { namedCurve: "P-256" });

  constructor(
    cleanup: Cleanup,
    private readonly name: string,
  ) {
    this.authority = new Authority(cleanup, name);
  }

  get publicKey(): object {
    return { ...this.keys.publicKey.export({ format: "jwk" }), kid: this.name };
  }

  jwt({ iss = ISSUER, lasts = "1h" } = {}): Promise<string> {
    return new SignJWT({ iss, aud: "safefile", sub: "alice" })
      .setProtectedHeader({ alg: "ES256", kid: this.name })
      .setExpirationTime(lasts)
      .sign(this.keys.privateKey);
  }

  /** A client certificate, as clients take it. */
  certificate(days = 1): { certificate: string; key: string } {
    const { cert, key } = this.authority.issue({ subject: "/CN=build", names: [`URI:${WORKLOAD}`], days });
    return { certificate: cert, key };
  }
}

/** The files from which replicas and clients read their credentials. */
export class Credentials {
  readonly expiredToken = randomBytes(32).toString("hex");

  constructor(private readonly directory: string) {}

  file(name: string): string {
    return path.join(this.directory, name);
  }

  /** Replaces a file in one step, and returns its path. */
  put(name: string, content: string | Buffer): string {
    writeFileSync(this.file("draft"), content);
    renameSync(this.file("draft"), this.file(name));
    return this.file(name);
  }

  /** Makes replicas and clients accept these generations, and no others. */
  trust(...generations: readonly Generation[]): void {
    this.put("ca.pem", Buffer.concat(generations.map(({ authority }) => readFileSync(authority.ca))));
    this.put("keys.json", JSON.stringify({ keys: generations.map(({ publicKey }) => publicKey) }));
    const issuers = [{ name: "corp", issuer: ISSUER, audience: "safefile", keys: "keys.json" }];
    const tokens = [
      ...generations.map(({ token }) => ({ name: "backup", sha256: hash("sha256", token) })),
      { name: "backup", sha256: hash("sha256", this.expiredToken), expires: "2020-01-01" },
    ];
    const groups = [{ name: "team", identities: [WORKLOAD, "jwt:corp/alice", "token:backup"] }];
    this.put("identities.yaml", JSON.stringify({ issuers, tokens, groups }));
  }

  /** Makes replicas and clients show credentials of this generation. */
  async show(generation: Generation): Promise<void> {
    this.putPair("server", generation.authority, { subject: "/CN=safefile", names: [`DNS:${SERVER_NAME}`] });
    this.putPair("client", generation.authority, { subject: "/CN=build", names: [`URI:${WORKLOAD}`] });
    this.put("token", generation.token);
    this.put("jwt", await generation.jwt());
  }

  private putPair(name: string, authority: Authority, wanted: Wanted): void {
    const { cert, key } = authority.issue(wanted);
    this.put(`${name}.pem`, readFileSync(cert));
    this.put(`${name}.key`, readFileSync(key));
  }
}
