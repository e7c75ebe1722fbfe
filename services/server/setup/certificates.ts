/**
 * Creates the CA and server certificates for `safefile-server init` and `renew`. Node cannot issue certificates, so
 * this runs OpenSSL.
 */
import { spawnSync } from "node:child_process";
import { generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { StartError } from "../start-error.js";
import type { SetupLayout } from "./layout.js";

const AUTHORITY_DAYS = 3_650;
const SERVER_DAYS = 365;
const DAY_MS = 86_400_000;
/** Certificates are backdated by this much, or a client whose clock is behind would refuse them at first. */
const BACKDATED_MS = 3_600_000;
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

/** Warns of DNS names that are not valid host names by RFC 1123. They are allowed, since most clients accept them. */
export const hostWarnings = (hosts: readonly string[]): string[] =>
  [...new Set(hosts)]
    .filter((host) => /_|(^|\.)-|-(\.|$)/.test(host))
    .map(
      (host) =>
        `Warning: Java clients refuse the name ${host}, which has an underscore, or a hyphen at the edge of a label. Give them another name or an IP address, and add it with \`renew --host\`.`,
    );

/** The hosts for which a certificate is valid. */
export const hostsOf = ({ subjectAltName = "" }: X509Certificate): string[] =>
  subjectAltName.split(", ").flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []);

/** Throws StartError unless OpenSSL 3 or newer is on the PATH. */
export function checkOpenssl(): void {
  const { stdout } = spawnSync("openssl", ["version"], { timeout: OPENSSL_MS_MAX });
  if (Number(/^OpenSSL (\d+)/.exec(String(stdout))?.[1]) >= 3) return;
  throw new StartError("Certificates need OpenSSL 3 or newer on the PATH (Debian, Ubuntu: apt-get install openssl).");
}

export const newKey = (): string =>
  String(generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" }));

/**
 * Creates the self-signed CA certificate. Its subject has a random suffix, so that a client can trust the CAs of
 * several installations without a name clash.
 */
export const newAuthority = (layout: SetupLayout): string =>
  certificate(
    ["-key", layout.at("authorityKey"), "-subj", `/CN=Safefile authority ${randomBytes(4).toString("hex")}`],
    ["-selfsign", "-keyfile", layout.at("authorityKey")],
    AUTHORITY_DAYS,
    ["basicConstraints=critical,CA:TRUE,pathlen:0", "keyUsage=critical,keyCertSign,cRLSign"],
  );

/**
 * Issues the server certificate. It expires no later than its CA. Replicas warn before their own certificate expires,
 * so that warning then also comes before the CA expires.
 */
export function newServerCertificate(layout: SetupLayout, hosts: readonly string[]): string {
  const { validToDate } = new X509Certificate(readFileSync(layout.at("authority")));
  const days = Math.min(SERVER_DAYS, Math.floor((validToDate.getTime() - Date.now()) / DAY_MS));
  if (days < 1)
    throw new StartError(`The authority ${layout.at("authority")} ends at ${validToDate.toISOString()}. Replace it.`);
  const signer = ["-cert", layout.at("authority"), "-keyfile", layout.at("authorityKey")];
  const names = new Set(hosts.map((host) => `${isIP(host) ? "IP" : "DNS"}:${host.toLowerCase()}`));
  return certificate(["-key", layout.at("key"), "-subj", "/CN=safefile"], signer, days, [
    "basicConstraints=critical,CA:FALSE",
    "keyUsage=critical,digitalSignature",
    "extendedKeyUsage=serverAuth",
    "authorityKeyIdentifier=keyid",
    `subjectAltName=${[...names].join(",")}`,
  ]);
}

const SIGNING = `[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
default_md = default
policy = policy
x509_extensions = extensions
[policy]
commonName = supplied
[extensions]
subjectKeyIdentifier = hash
`;

/**
 * Issues a certificate with `openssl ca`, the only command that can backdate one before OpenSSL 3.4. That command needs
 * a working directory. Private keys are passed by path, and never copied there.
 */
function certificate(subject: string[], signer: string[], days: number, extensions: readonly string[]): string {
  const start = new Date(Date.now() - BACKDATED_MS).toISOString().replace(/[-:T]|\.\d+/g, "");
  const directory = mkdtempSync(path.join(tmpdir(), "safefile-signing-"));
  const openssl = (...words: string[]): string => {
    const options = { cwd: directory, encoding: "utf8", timeout: OPENSSL_MS_MAX } as const;
    const { status, stdout, stderr, error } = spawnSync("openssl", words, options);
    if (status === 0) return stdout;
    throw new StartError(`OpenSSL has made no certificate: ${error?.message ?? stderr.trim()}`);
  };
  try {
    writeFileSync(path.join(directory, "index"), "");
    writeFileSync(path.join(directory, "config"), `${SIGNING}${extensions.join("\n")}\n`);
    // Use an empty configuration, because the host's openssl.cnf would add unwanted extensions.
    openssl("req", "-new", "-config", "/dev/null", ...subject, "-out", "request");
    const term = ["-startdate", start, "-days", String(days)];
    return openssl("ca", "-batch", "-notext", "-config", "config", "-in", "request", ...signer, ...term);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
