import type { X509Certificate } from "node:crypto";
import { certificatesOf, problemOfTime } from "../config/pem.js";
import type { DependencyReport } from "../model/dependency-report.js";

/**
 * How long before a certificate expires the warning begins. For a short-lived certificate, a tenth of its lifetime is
 * used instead, so that it does not cause a warning from the day it is issued.
 */
const WARNING_MS = 14 * 24 * 3_600_000;

/** The PEM content of each certificate file, keyed by its setting; undefined if the setting is not set. */
export type CertificateFiles = Readonly<
  Record<"tlsCertFile" | "tlsClientCaFile" | "redisCertFile" | "redisCaFile", Buffer | undefined>
>;

/** Reports certificates in use that have expired or will soon. */
export class CertificateEnds {
  constructor(
    private readonly files: () => CertificateFiles,
    private readonly report: DependencyReport,
  ) {}

  /**
   * The certificate that decides when each file expires. In a certificate chain, that is the leaf. In a CA file, it is
   * the certificate that expires last.
   */
  get all(): { readonly setting: string; readonly certificate: X509Certificate; readonly remainingMs: number }[] {
    return Object.entries(this.files()).flatMap(([setting, bytes]) => {
      const found = bytes ? certificatesOf(bytes) : [];
      const [certificate] = setting.endsWith("CaFile") ? found.toSorted((a, b) => endMsOf(b) - endMsOf(a)) : found;
      return certificate ? { setting, certificate, remainingMs: endMsOf(certificate) - Date.now() } : [];
    });
  }

  poll(): void {
    for (const { setting, certificate, remainingMs } of this.all) {
      const { validFromDate, validToDate } = certificate;
      const problem = problemOfTime(certificate);
      const isSoon =
        !problem && remainingMs < Math.min(WARNING_MS, (endMsOf(certificate) - validFromDate.getTime()) / 10);
      const notify = (what: string, problemNow: string | false | undefined): void => {
        if (problemNow) this.report.failed(what, `The certificate in ${setting} ${problemNow}. Replace the file.`);
        else this.report.works(what);
      };
      notify(`end of ${setting}`, isSoon && `expires at ${validToDate.toISOString()}`);
      notify(setting, problem && `${problem}, so connections that need it fail`);
    }
  }
}

const endMsOf = ({ validToDate }: X509Certificate): number => validToDate.getTime();
