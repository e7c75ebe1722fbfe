import { copyFileSync, readFileSync } from "node:fs";
import path from "node:path";
import * as grpc from "@grpc/grpc-js";
import type { Authority } from "../support/authority.js";

/** The certificate of a caller in two files, which a renewal replaces. */
export class CallerFiles {
  readonly certificate: string;
  readonly key: string;

  constructor(
    private readonly authority: Authority,
    directory: string,
  ) {
    this.certificate = path.join(directory, "client.pem");
    this.key = path.join(directory, "client.key");
  }

  /** Writes a new certificate. Returns the names of the files, as clients take them. */
  renew(commonName: string): { readonly certificate: string; readonly key: string } {
    const { cert, key } = this.authority.issue({ subject: `/CN=${commonName}` });
    copyFileSync(cert, this.certificate);
    copyFileSync(key, this.key);
    return { certificate: this.certificate, key: this.key };
  }
}

/** Credentials of a server that, as a replica does, asks for certificates of callers and takes those without one. */
export function serverCredentials(authority: Authority, ...names: readonly string[]): grpc.ServerCredentials {
  const { cert, key } = authority.issue({ subject: "/CN=server", names: names.map((name) => `DNS:${name}`) });
  const files = { ca: readFileSync(authority.ca), cert: readFileSync(cert), key: readFileSync(key) };
  return new AskingCredentials({ requestCert: true, rejectUnauthorized: false }, files);
}

class AskingCredentials extends grpc.ServerCredentials {
  constructor(...options: ConstructorParameters<typeof grpc.ServerCredentials>) {
    super(...options);
  }

  override _equals(other: grpc.ServerCredentials): boolean {
    return other === this;
  }
}
