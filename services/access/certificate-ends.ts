import type { X509Certificate } from "node:crypto";
import { certificatesOf, problemOfTime } from "../config/pem.js";
import type { DependencyReport } from "../model/dependency-report.js";

/** The warning comes this long before the end, or within the last tenth of a life that is short by design. */
const WARNING_MS = 14 * 24 * 3_600_000;

/** The contents of the files with certificates, by their settings; undefined where a setting is not set. */
export type CertificateFiles = Readonly<
  Record<"tlsCertFile" | "tlsClientCaFile" | "redisCertFile" | "redisCaFile", Buffer | undefined>
>;

/** Tells of certificates in use that are about to expire, or have. */
export class CertificateEnds {
  constructor(
    private readonly files: () => CertificateFiles,
    private readonly report: DependencyReport,
  ) {}

  /** For each file the certificate with which it stops working: its own one, or the last of its authorities. */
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
