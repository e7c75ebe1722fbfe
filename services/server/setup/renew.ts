/** `safefile-server renew DIR` */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { StartError } from "../start-error.js";
import { checkOpenssl, hostsIn, hostsOf, hostWarnings, newServerCertificate } from "./certificates.js";
import { SetupLayout } from "./layout.js";
import { replaceFile } from "./new-files.js";

/**
 * Renews the server certificate, and keeps the private key. Only the certificate file changes, by an atomic rename. If
 * the key changed too, a running replica could reload between the two renames and get a pair that does not match.
 */
export async function renew(directory: string, more: string | undefined): Promise<string[]> {
  const layout = new SetupLayout(directory);
  const file = layout.at("certificate");
  try {
    checkOpenssl();
    const old = read(file);
    const authority = read(layout.at("authority"));
    if (!old.verify(authority.publicKey))
      throw new StartError(`It is not from the authority ${layout.at("authority")}. Renew it where it came from.`);
    const text = newServerCertificate(layout, [...hostsOf(old), ...(more === undefined ? [] : hostsIn(more))]);
    replaceFile(file, text);
    const made = new X509Certificate(text);
    return [
      `${file} is valid until ${made.validToDate.toISOString()} for ${hostsOf(made).join(", ")}.`,
      "Running replicas take it within 10 seconds. Clients need no change.",
      ...hostWarnings(hostsOf(made)),
    ];
  } catch (error) {
    throw new StartError(`${file} was not renewed. ${(error as Error).message}`);
  }
}

function read(file: string): X509Certificate {
  const bytes = readFileSync(file);
  try {
    return new X509Certificate(bytes);
  } catch {
    throw new StartError(`${file} holds no certificate.`);
  }
}
