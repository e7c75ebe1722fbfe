/** Certificates and keys as files in PEM, checked before anything relies on them. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { NamedFileError, type ReadNamed } from "./named-files.js";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----/gs;

export interface KeyPair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** A file and the setting that names it. */
export type SettingFile = readonly [setting: string, file: string];

/** Reads a certificate and its key. A pair that does not match would fail for every new connection. */
export async function readPair(read: ReadNamed, certificate: SettingFile, privateKey: SettingFile): Promise<KeyPair> {
  const [cert, key] = [await read(...certificate), await read(...privateKey)];
  const [own] = certificatesIn(certificate, cert);
  if (!own?.checkPrivateKey(keyIn(privateKey, key)))
    throw new NamedFileError(privateKey[0], `${privateKey[1]} does not belong to the certificate in ${certificate[1]}`);
  try {
    createSecureContext({ cert, key });
  } catch (error) {
    throw new NamedFileError(certificate[0], `${certificate[1]} cannot be used: ${(error as Error).message}`, error);
  }
  return { cert, key };
}

/** Reads the certificates of authorities. */
export async function readAuthorities(read: ReadNamed, authorities: SettingFile): Promise<Buffer> {
  const bytes = await read(...authorities);
  certificatesIn(authorities, bytes);
  return bytes;
}

function certificatesIn([setting, file]: SettingFile, bytes: Buffer): X509Certificate[] {
  try {
    const found = (bytes.toString("latin1").match(CERTIFICATE) ?? []).map((each) => new X509Certificate(each));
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
    // In the first line, or in the header of an older form.
    const isEncrypted = /^-----BEGIN ENCRYPTED |^Proc-Type: 4,ENCRYPTED/m.test(bytes.toString("latin1"));
    const why = isEncrypted ? "is encrypted: store it without a passphrase" : "holds no private key in PEM";
    throw new NamedFileError(setting, `${file} ${why}`, error);
  }
}
