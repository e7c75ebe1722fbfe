import { X509Certificate } from "node:crypto";
import { certificatesOf } from "../config/pem.js";

/** The authorities of `tlsClientCaFile`. TLS asks them only when a connection begins, and that may outlast one of them. */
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
   * Whether the verdict of TLS on a connection still holds. Node does not show the intermediate certificates that a client
   * has sent, so after a removal only a certificate that a present authority has signed itself is certain.
   */
  stillTrust(certificate: Buffer, acceptedMs: number): boolean {
    if (acceptedMs > this.removalMs) return true;
    const signed = ({ publicKey }: X509Certificate): boolean => new X509Certificate(certificate).verify(publicKey);
    const verdict = this.verdicts.get(certificate) ?? this.present.some(signed);
    this.verdicts.set(certificate, verdict);
    return verdict;
  }
}
