/** Certificates and keys as files in PEM, checked before anything relies on them. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { NamedFileError, type ReadNamed, unlessUnusable } from "./named-files.js";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----/gs;

export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** A file and the setting that names it. */
export type SettingFile = readonly [setting: string, file: string];

/**
 * Reads a certificate and its key, and checks that they match. On a reload, `inUse` is the current pair. A new
 * certificate outside its validity period is then refused, because every new connection would fail with it.
 */
export async function readPair(
  read: ReadNamed,
  certificate: SettingFile,
  privateKey: SettingFile,
  inUse?: KeyPair,
): Promise<KeyPair> {
  const cert = await read(...certificate, true);
  const key = await read(...privateKey, true);
  const [own] = certificatesIn(certificate, cert);
  if (!own?.checkPrivateKey(keyIn(privateKey, key)))
    throw new NamedFileError(privateKey[0], `${privateKey[1]} does not belong to the certificate in ${certificate[1]}`);
  const problem = inUse && !cert.equals(inUse.cert) && problemOfTime(own);
  if (problem) throw new NamedFileError(certificate[0], `the certificate in ${certificate[1]} ${problem}`);
  try {
    createSecureContext({ cert, key });
  } catch (error) {
    throw new NamedFileError(certificate[0], `${certificate[1]} cannot be used: ${(error as Error).message}`, error);
  }
  return { cert, key };
}

/** Reads the certificates of authorities. */
export async function readAuthorities(read: ReadNamed, authorities: SettingFile): Promise<Buffer> {
  const bytes = await read(...authorities, true);
  certificatesIn(authorities, bytes);
  return bytes;
}

/** The authorities of `earlier` that their file still has, whatever else is wrong with it. That may be none. */
export async function authoritiesStillIn(read: ReadNamed, authorities: SettingFile, earlier: Buffer): Promise<Buffer> {
  const bytes = await read(...authorities, true).catch(unlessUnusable);
  const text = bytes?.toString("latin1").replace(/\s/g, "") ?? "";
  const kept = certificatesOf(earlier).filter(({ raw }) => text.includes(raw.toString("base64")));
  return Buffer.from(kept.join(""));
}

const parsed = new WeakMap<Buffer, readonly X509Certificate[]>();

/** The certificates in a text of PEM. Throws for a damaged one. */
export function certificatesOf(bytes: Buffer): readonly X509Certificate[] {
  const found =
    parsed.get(bytes) ?? (bytes.toString("latin1").match(CERTIFICATE) ?? []).map((each) => new X509Certificate(each));
  parsed.set(bytes, found);
  return found;
}

/** Says why a certificate is not valid at present; undefined when it is. */
export function problemOfTime({ validFromDate, validToDate }: X509Certificate): string | undefined {
  if (validToDate.getTime() <= Date.now()) return `expired at ${validToDate.toISOString()}`;
  return validFromDate.getTime() > Date.now() ? `is not valid before ${validFromDate.toISOString()}` : undefined;
}

/** The DER suffix by which OpenSSL marks a certificate as trusted for serverAuth and clientAuth. */
const TRUSTED = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex");

/**
 * Marks each CA certificate as a trust anchor, for the TLS option `ca`. Without the mark, an intermediate CA works only
 * if its root is listed too, which would trust every CA under that root. The option `allowPartialTrustChain` would have
 * the same effect, but Node's servers ignore it.
 */
export const trusting = (authorities: Buffer): string[] =>
  certificatesOf(authorities).map(({ raw }) => {
    const lines = Buffer.concat([raw, TRUSTED])
      .toString("base64")
      .replace(/.{1,64}/g, "$&\n");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
  });

function certificatesIn([setting, file]: SettingFile, bytes: Buffer): X509Certificate[] {
  try {
    const found = [...certificatesOf(bytes)];
    if (found.length > 0) return found;
  } catch (error) {
    throw new NamedFileError(setting, `${file} holds a damaged certificate`, error);
  }
  throw new NamedFileError(
    setting,
    `${file} holds no certificate in PEM, which begins with -----BEGIN CERTIFICATE-----`,
  );
}

function keyIn([setting, file]: SettingFile, bytes: Buffer): KeyObject {
  try {
    return createPrivateKey(bytes);
  } catch (error) {
    // PKCS#8 marks encryption in the BEGIN line, the legacy format in a header.
    const isEncrypted = /^-----BEGIN ENCRYPTED |^Proc-Type: 4,ENCRYPTED/m.test(bytes.toString("latin1"));
    const why = isEncrypted ? "is encrypted: store it without a passphrase" : "holds no private key in PEM";
    throw new NamedFileError(setting, `${file} ${why}`, error);
  }
}
