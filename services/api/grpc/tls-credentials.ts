import { constants } from "node:crypto";
import type { SecureContextOptions } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import type { TlsFiles } from "../../access/access.js";
import type { Reloaded } from "../../config/named-files.js";
import { trusting } from "../../config/pem.js";

/** TLS with certificates that can be replaced while the server runs. Open connections keep the old ones. */
export class TlsCredentials extends grpc.ServerCredentials {
  constructor(files: Reloaded<TlsFiles>) {
    super(clientCertificates(files.value), contextOf(files.value));
    followRenewals(files, (context) => this.updateSecureContextOptions(context));
  }

  override _equals(other: grpc.ServerCredentials): boolean {
    return this === other;
  }
}

/**
 * Requests a client certificate but never fails the handshake: clients would see UNAVAILABLE and retry in vain.
 * `Callers` rejects the call instead, with an explanation.
 */
export const clientCertificates = ({ ca }: TlsFiles) => ({ requestCert: ca !== undefined, rejectUnauthorized: false });

/** Adds a server to those that get each new certificate. */
export function followRenewals(files: Reloaded<TlsFiles>, renew: (context: SecureContextOptions) => void): void {
  files.renewed.subscribe((value) => renew(contextOf(value)));
}

export const contextOf = ({ cert, key, ca }: TlsFiles): SecureContextOptions => ({
  cert,
  key,
  ...(ca ? { ca: trusting(ca) } : {}),
  // A resumed session would keep the trust in a client whose authority was removed.
  // Node verifies a client at the first handshake only, so a second one could bring an unverified certificate.
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
});
