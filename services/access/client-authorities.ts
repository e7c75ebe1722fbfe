import { X509Certificate } from "node:crypto";
import { certificatesOf } from "../config/pem.js";

/**
 * The CAs of `tlsClientCaFile`. TLS consults them only at the handshake, so this class rechecks open connections after
 * a CA is removed.
 */
export class ClientAuthorities {
  private present: readonly X509Certificate[];
  private removalMs = Number.NEGATIVE_INFINITY;
  private verdicts = new WeakMap<Buffer, boolean>();

  constructor(pem: Buffer) {
    this.present = certificatesOf(pem);
  }

  replace(pem: Buffer): void {
    const next = certificatesOf(pem);
    const stays = ({ publicKey }: X509Certificate): boolean => next.some((each) => each.publicKey.equals(publicKey));
    if (!this.present.every(stays)) this.removalMs = performance.now();
    this.present = next;
    this.verdicts = new WeakMap();
  }

  /**
   * Whether a certificate that passed the handshake is still trusted. Node does not expose the client's intermediate
   * certificates, so after a CA is removed only a certificate signed directly by a remaining CA can be confirmed.
   */
  stillTrust(certificate: Buffer, acceptedMs: number): boolean {
    if (acceptedMs > this.removalMs) return true;
    const signed = ({ publicKey }: X509Certificate): boolean => new X509Certificate(certificate).verify(publicKey);
    const verdict = this.verdicts.get(certificate) ?? this.present.some(signed);
    this.verdicts.set(certificate, verdict);
    return verdict;
  }
}
