import { type ChannelCredentials, credentials as grpcCredentials } from "@grpc/grpc-js";
import { AddressError, readAddress, readAddresses, refuseSecrets, type Target } from "./address.js";
import { targetOf } from "./address-list.js";
import { CertificateFileCredentials, CredentialError } from "./certificate-files.js";
import type { ClientOptions } from "./client-options.js";
import { Token } from "./token.js";

/** Where the service is, and how the client proves who it is. */
export interface Endpoint extends Pick<Target, "isDirect" | "host"> {
  /** The address, or several as one, for grpc-js. */
  readonly address: string;
  readonly credentials: ChannelCredentials;
  readonly serverName: string | undefined;
  readonly token: Token | undefined;
}

/** Reads the options that are about the connection. Throws an error that names the mistake. */
export function endpointOf(options: ClientOptions): Endpoint {
  const addresses = addressesOf(options);
  refuseSecrets(addresses);
  const isPortOptional = options.credentials !== undefined;
  const [first] = addresses;
  const isOne = addresses.length === 1;
  const target = isOne ? readAddress(first, isPortOptional) : readAddresses(addresses, isPortOptional);
  const credentials = credentialsOf(options, options.serverName ?? target.host);
  if (options.token !== undefined && !credentials._isSecure() && !target.isLocal) {
    throw new CredentialError(
      `A token would travel to ${addresses.join(", ")} as plain text, so nothing was sent. Give \`ca\` or \`serverName\` for TLS.`,
    );
  }
  return {
    address: isOne ? first : targetOf(addresses),
    host: target.host,
    isDirect: target.isDirect,
    credentials,
    serverName: options.serverName,
    token: options.token === undefined ? undefined : new Token(options.token),
  };
}

function addressesOf({ address, addresses }: ClientOptions): readonly [string, ...string[]] {
  if (address !== undefined && addresses !== undefined)
    throw new AddressError("Give `address` or `addresses`, not both.");
  const [first, ...others] = addresses ?? [address ?? []].flat();
  if (first === undefined) throw new AddressError("A client needs an address, as 127.0.0.1:7420.");
  return [first, ...others];
}

function credentialsOf(options: ClientOptions, serverName: string): ChannelCredentials {
  const { ca, certificate, key, credentials } = options;
  const hasFiles = ca !== undefined || certificate !== undefined || key !== undefined;
  if (credentials !== undefined) {
    if (hasFiles)
      throw new CredentialError("Give `credentials`, or the files `ca`, `certificate` and `key`, not both.");
    return credentials;
  }
  if (!hasFiles && options.serverName === undefined) return grpcCredentials.createInsecure();
  return new CertificateFileCredentials({ ca, certificate, key }, serverName);
}
