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
 * TLS options that request a client certificate, but accept the handshake even without a valid one. After a failed
 * handshake, clients would see only UNAVAILABLE and retry in vain. Authentication (`Callers`) rejects the call instead,
 * with an explanation.
 */
export const clientCertificates = ({ ca }: TlsFiles) => ({ requestCert: ca !== undefined, rejectUnauthorized: false });

/** Calls `renew` with the new TLS context each time the certificate files are reloaded. */
export function followRenewals(files: Reloaded<TlsFiles>, renew: (context: SecureContextOptions) => void): void {
  files.renewed.subscribe((value) => renew(contextOf(value)));
}

export const contextOf = ({ cert, key, ca }: TlsFiles): SecureContextOptions => ({
  cert,
  key,
  ...(ca ? { ca: trusting(ca) } : {}),
  // Disable session tickets, because a resumed session would still trust a client whose CA has been removed. Disable
  // renegotiation, because Node verifies the client's certificate only in the first handshake.
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
});
