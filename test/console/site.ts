import { hash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { SafefileClient } from "@safefile/client";
import { type CryptoKey, exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { Authority, type Pair } from "../support/authority.js";
import type { Cleanup } from "../support/cleanup.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

/** `reader` may read below `docs`; the others may do everything. */
const NAMES = ["ops", "ci", "deploy", "reader"] as const;
export type Name = (typeof NAMES)[number];
export const tokenOf = (name: Name): string => hash("sha256", name);

const POLICIES = `@id("team") permit (principal in Safefile::Group::"team", action, resource);
@id("staff") permit (principal in Safefile::Group::"corp/staff", action, resource);
@id("docs") permit (principal, action == Safefile::Action::"read", resource in Safefile::Path::"docs");`;

export const consoleUrlOf = (replica: Replica): string | undefined =>
  /"url":"([^"]+)","msg":"the console listens"/.exec(replica.logs())?.[1];

/** A volume whose replicas have a console, TLS, tokens and policies. */
export class Site {
  readonly authority: Authority;
  readonly certificate: Pair;

  private constructor(
    private readonly cleanup: Cleanup,
    readonly volume: string,
    private readonly files: { readonly identityFile: string; readonly policyFile: string },
    private readonly issuerKey: CryptoKey,
  ) {
    this.authority = new Authority(cleanup);
    this.certificate = this.authority.issue({
      subject: "/CN=safefile",
      names: ["DNS:localhost", "DNS:files.example", "IP:127.0.0.1"],
    });
  }

  static async make(cleanup: Cleanup): Promise<Site> {
    const directory = await tempVolume(cleanup);
    const files = { identityFile: path.join(directory, "identities"), policyFile: path.join(directory, "policies") };
    const tokens = NAMES.map((name) => ({
      name,
      sha256: hash("sha256", tokenOf(name)),
      groups: name === "reader" ? [] : ["team"],
    }));
    const { publicKey, privateKey } = await generateKeyPair("ES256");
    await writeFile(path.join(directory, "keys.json"), JSON.stringify({ keys: [await exportJWK(publicKey)] }));
    const issuers = [{ name: "corp", issuer: "corp", audience: "safefile", keys: "keys.json", groupsClaim: "groups" }];
    await writeFile(files.identityFile, JSON.stringify({ tokens, issuers }));
    await writeFile(files.policyFile, POLICIES);
    return new Site(cleanup, await tempVolume(cleanup), files, privateKey);
  }

  /** A JSON Web Token of the issuer `corp`. Its group `staff` may do everything. */
  jwtOf(claims: JWTPayload): Promise<string> {
    return new SignJWT({ iss: "corp", aud: "safefile", exp: Math.floor(Date.now() / 1_000) + 3_600, ...claims })
      .setProtectedHeader({ alg: "ES256" })
      .sign(this.issuerKey);
  }

  async start(redis: { readonly url: string }, settings: Record<string, unknown> = {}) {
    const { cleanup, volume, certificate } = this;
    const tls = { tlsCertFile: certificate.cert, tlsKeyFile: certificate.key };
    const config = { consoleListen: "127.0.0.1:0", ...tls, ...this.files, ...settings };
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], config });
    const as = (name: Name): SafefileClient => {
      const client = new SafefileClient({ address: replica.address, ca: this.authority.ca, token: tokenOf(name) });
      cleanup.defer(() => client.close());
      return client;
    };
    return { replica, url: consoleUrlOf(replica)!, ops: as("ops"), ci: as("ci"), deploy: as("deploy") };
  }
}

export type Served = Awaited<ReturnType<Site["start"]>>;
