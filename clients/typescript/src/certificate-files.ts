import { readFileSync } from "node:fs";
import { isIP, type Socket } from "node:net";
import { connect, createSecureContext, type SecureContext } from "node:tls";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";

/** Thrown for certificates or tokens that cannot be used, before anything is sent. */
export class CredentialError extends TypeError {
  override readonly name = "CredentialError";
}

/** Names of PEM files. */
export interface CertificateFiles {
  readonly ca: string | undefined;
  readonly certificate: string | undefined;
  readonly key: string | undefined;
}

/**
 * TLS with certificates from files. They are read for each new connection, so a certificate that was renewed is used
 * without a restart.
 */
export class CertificateFileCredentials extends ChannelCredentials {
  readonly #files: CertificateFiles;
  readonly #serverName: string;

  /** `serverName` is the name or IP address that the server's certificate must have. */
  constructor(files: CertificateFiles, serverName: string) {
    super();
    this.#files = files;
    this.#serverName = serverName;
    this.#read();
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  override _createSecureConnector(
    _target: unknown,
    _options: unknown,
    credentials = CallCredentials.createEmpty(),
  ): experimental.SecureConnector {
    return {
      connect: (socket) => this.#encrypt(socket),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => credentials,
      destroy: () => undefined,
    };
  }

  #encrypt(socket: Socket): Promise<experimental.SecureConnectResult> {
    return new Promise((resolve, reject) => {
      const host = this.#serverName;
      // SNI (`servername`) must not be an IP address. Node still checks the certificate against `host`.
      const named = isIP(host) === 0 ? { servername: host } : {};
      const encrypted = connect({ socket, host, ...named, secureContext: this.#read(), ALPNProtocols: ["h2"] });
      encrypted.once("secureConnect", () => resolve({ socket: encrypted, secure: true }));
      encrypted.on("error", reject);
      encrypted.once("close", () => reject(new Error("the server closed the connection during the TLS handshake")));
    });
  }

  #read(): SecureContext {
    const { ca, certificate, key } = this.#files;
    if ((certificate === undefined) !== (key === undefined)) {
      throw new CredentialError("A certificate needs its key, and a key its certificate: give both files.");
    }
    const context = {
      ...(ca === undefined ? {} : { ca: asAnchors(contentOf("ca", ca)) }),
      ...(certificate === undefined ? {} : { cert: contentOf("certificate", certificate) }),
      ...(key === undefined ? {} : { key: contentOf("key", key) }),
    };
    try {
      return createSecureContext(context);
    } catch (cause) {
      const names = [ca, certificate, key].filter((name) => name !== undefined).join(", ");
      throw new CredentialError(`${names} cannot be used for TLS: ${(cause as Error).message}`, { cause });
    }
  }
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----(.+?)-----END CERTIFICATE-----/gs;
/** OpenSSL's auxiliary trust data in DER. Appended to a certificate, it marks it as trusted for serverAuth. */
const TRUSTED = Buffer.from("300c300a06082b06010505070301", "hex");

/**
 * Marks each CA certificate as a trust anchor, so that an intermediate CA works without its root. Node's option
 * `allowPartialTrustChain` does the same, but needs Node 20.18.
 */
const asAnchors = (authorities: Buffer): string =>
  authorities.toString().replace(CERTIFICATE, (_, body: string) => {
    const marked = Buffer.concat([Buffer.from(body, "base64"), TRUSTED]).toString("base64");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${marked.replace(/.{1,64}/g, "$&\n")}-----END TRUSTED CERTIFICATE-----`;
  });

function contentOf(option: string, file: string): Buffer {
  let content: Buffer;
  try {
    content = readFileSync(file);
  } catch (cause) {
    throw new CredentialError(`The file of \`${option}\` cannot be read: ${(cause as Error).message}`, { cause });
  }
  // Node accepts a CA file without any certificate, and would then trust no server.
  if (!content.includes("-----BEGIN ")) throw new CredentialError(`The file of \`${option}\`, ${file}, is not PEM.`);
  return content;
}
