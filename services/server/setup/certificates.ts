/** The certificates of a set-up. Node can read certificates and not make them, so OpenSSL does that. */
import { spawnSync } from "node:child_process";
import { generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { StartError } from "../start-error.js";
import type { Layout } from "./layout.js";

const AUTHORITY_DAYS = 3_650;
const SERVER_DAYS = 365;
const DAY_MS = 86_400_000;
const OPENSSL_MS_MAX = 60_000;
const DNS_NAME = /^(?=.*[a-z])[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$/i;

export const isHost = (host: string): boolean => (isIP(host) ? !host.includes("%") : DNS_NAME.test(host));

/** The hosts of `--host`, which has commas between them. Throws StartError. */
export function hostsIn(listed: string): string[] {
  const hosts = listed.split(",");
  const wrong = hosts.find((host) => !isHost(host));
  if (wrong === undefined) return hosts;
  throw new StartError(
    `--host ${JSON.stringify(wrong)} is no DNS name in ASCII and no IP address. Give it without a port.`,
  );
}

/** The hosts for which a certificate is valid. */
export const hostsOf = ({ subjectAltName = "" }: X509Certificate): string[] =>
  subjectAltName.split(", ").flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []);

/** Throws StartError. */
export function checkOpenssl(): void {
  const { stdout } = spawnSync("openssl", ["version"], { timeout: OPENSSL_MS_MAX });
  if (Number(/^OpenSSL (\d+)/.exec(String(stdout))?.[1]) >= 3) return;
  throw new StartError("Certificates need OpenSSL 3 or newer on the PATH (Debian, Ubuntu: apt-get install openssl).");
}

export const newKey = (): string =>
  String(generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" }));

/** Its name is unique, so that a client can trust the authorities of several set-ups. */
export const newAuthority = (layout: Layout): string =>
  certificate(
    ["-key", layout.at("authorityKey"), "-subj", `/CN=Safefile authority ${randomBytes(4).toString("hex")}`],
    AUTHORITY_DAYS,
    ["basicConstraints=critical,CA:TRUE,pathlen:0", "keyUsage=critical,keyCertSign,cRLSign"],
  );

/** It ends no later than its authority, so that the replicas' warning of its end covers both. */
export function newServerCertificate(layout: Layout, hosts: readonly string[]): string {
  const { validToDate } = new X509Certificate(readFileSync(layout.at("authority")));
  const days = Math.min(SERVER_DAYS, Math.floor((validToDate.getTime() - Date.now()) / DAY_MS));
  if (days < 1)
    throw new StartError(`The authority ${layout.at("authority")} ends at ${validToDate.toISOString()}. Replace it.`);
  const signer = ["-CA", layout.at("authority"), "-CAkey", layout.at("authorityKey")];
  const names = new Set(hosts.map((host) => `${isIP(host) ? "IP" : "DNS"}:${host.toLowerCase()}`));
  return certificate(["-key", layout.at("key"), "-subj", "/CN=safefile", ...signer], days, [
    "basicConstraints=critical,CA:FALSE",
    "keyUsage=critical,digitalSignature",
    "extendedKeyUsage=serverAuth",
    "authorityKeyIdentifier=keyid",
    `subjectAltName=${[...names].join(",")}`,
  ]);
}

function certificate(options: readonly string[], days: number, extensions: readonly string[]): string {
  const added = ["subjectKeyIdentifier=hash", ...extensions].flatMap((each) => ["-addext", each]);
  // The host's openssl.cnf would add extensions of its own.
  const words = ["req", "-x509", "-new", "-config", "/dev/null", "-days", String(days), ...options, ...added];
  const { status, stdout, stderr, error } = spawnSync("openssl", words, { encoding: "utf8", timeout: OPENSSL_MS_MAX });
  if (status === 0) return stdout;
  throw new StartError(`OpenSSL has made no certificate: ${error?.message ?? stderr.trim()}`);
}
