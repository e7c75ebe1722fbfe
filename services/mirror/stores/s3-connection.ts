import { S3Client, S3ServiceException } from "@aws-sdk/client-s3";
import { NodeHttpHandler } from "@smithy/node-http-handler";
import type { S3Location } from "../../config/mirror-url.js";
import { agentFor } from "../../config/proxy.js";
import { abandoning } from "../../model/async/waiting.js";
import { type Doing, MirrorStoreError } from "./store.js";

/**
 * The maximum number of attempts per request. The SDK retries after throttling, a 5xx status, an error in the body of a
 * 200 response, or a broken connection.
 */
const ATTEMPTS_MAX = 6;
const CONNECT_MS_MAX = 5_000;
const SILENT_MS_MAX = 30_000;
/** The maximum number of connections per server. It equals the default of the SDK's own HTTP agents. */
const SOCKETS_MAX = 50;
/**
 * The error names for an expired session token. S3 sends them with status 400, unlike other credential errors (403).
 */
const OLD_TOKEN = ["ExpiredToken", "InvalidToken", "TokenRefreshRequired"];

export type S3Request<T> = (client: S3Client, options: { abortSignal?: AbortSignal }) => Promise<T>;

/** Keeps one HTTP handler per origin: the client calls both S3 and STS, and NO_PROXY may cover only one of them. */
class HandlerByServer extends NodeHttpHandler {
  private readonly handlers = new Map<string, NodeHttpHandler>();

  override async handle(...call: Parameters<NodeHttpHandler["handle"]>) {
    const [{ protocol, hostname, port }] = call;
    const origin = `${protocol}//${hostname}${port ? `:${port}` : ""}`;
    if (!this.handlers.has(origin)) {
      // Pass an agent instance rather than agent options. Given options, the SDK would create a separate agent for
      // large uploads, which would bypass the proxy.
      const agent = agentFor(new URL(origin), { keepAlive: true, maxSockets: SOCKETS_MAX });
      const limits = { connectionTimeout: CONNECT_MS_MAX, socketTimeout: SILENT_MS_MAX };
      this.handlers.set(origin, new NodeHttpHandler({ ...limits, httpAgent: agent, httpsAgent: agent }));
    }
    return await this.handlers.get(origin)!.handle(...call);
  }

  override destroy(): void {
    for (const handler of this.handlers.values()) handler.destroy();
  }
}

/** An S3 client that honours the proxy environment variables, and picks up rotated credentials. */
export class S3Connection {
  private client: S3Client | undefined;
  private readonly handler = new HandlerByServer();

  constructor(private readonly location: S3Location) {}

  /**
   * Returns a wrapper that sends a request, and converts its errors to MirrorStoreError. It also watches `signal`
   * itself, since the SDK's retry backoff ignores it.
   */
  calls(doing: Doing, signal: AbortSignal | undefined) {
    return async <T>(request: S3Request<T>): Promise<T> => {
      signal?.throwIfAborted();
      const answered = this.send(request, signal ? { abortSignal: signal } : {}).catch((error: unknown) => {
        throw error instanceof MirrorStoreError
          ? error
          : new MirrorStoreError(this.location.url, doing, s3CauseOf(error), error);
      });
      return await abandoning(answered, signal);
    };
  }

  close(): void {
    this.handler.destroy();
  }

  /**
   * Sends a request. After an authentication error it retries once with a new client, because the credentials may have
   * been rotated, and an existing client never reloads credentials that have no expiry.
   */
  private async send<T>(request: S3Request<T>, options: Parameters<S3Request<T>>[1]): Promise<T> {
    this.client ??= this.newClient();
    const { client } = this;
    try {
      return await request(client, options);
    } catch (error) {
      if (![401, 403].includes(httpStatusOf(error)) && !OLD_TOKEN.includes((error as Error).name)) throw error;
      if (this.client === client) this.client = this.newClient();
      return await request(this.client, options);
    }
  }

  private newClient(): S3Client {
    const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, AWS_REGION, AWS_DEFAULT_REGION } = process.env;
    const { location } = this;
    const { endpoint } = location;
    const isOtherServer = Boolean(endpoint || AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL);
    // The SDK ignores AWS_DEFAULT_REGION, so read it here. Request signing needs a region even for a non-AWS server, so
    // such a server gets a default.
    const region = location.region || AWS_REGION || AWS_DEFAULT_REGION || (isOtherServer ? "us-east-1" : undefined);
    return new S3Client({
      ...(endpoint && { endpoint }),
      ...(region && { region }),
      // Passed on to the credential providers, which would otherwise read each profile file only once per process.
      ...{ ignoreCache: true },
      forcePathStyle: location.isPathStyle ?? isOtherServer,
      followRegionRedirects: !isOtherServer,
      maxAttempts: ATTEMPTS_MAX,
      // Turn off the SDK's default checksums, which many S3-compatible servers reject. Uploads send Content-MD5
      // instead, which all servers support and which satisfies Object Lock.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      requestHandler: this.handler,
    });
  }
}

/** The HTTP status of a failed request, or 0 if the server has not answered. */
export const httpStatusOf = (error: unknown): number =>
  (error as Partial<S3ServiceException> | undefined)?.$metadata?.httpStatusCode ?? 0;

export function s3CauseOf(error: unknown): string {
  const { name, message, code } = error as NodeJS.ErrnoException;
  // Remove credentials from URLs in the message: a proxy error may quote the proxy's URL with its password.
  const line = (message || code || name)
    .split("\n")[0]!
    .replace(/\/\/[^/\s]*@/g, "//")
    .slice(0, 300);
  if (error instanceof S3ServiceException) return `the server answers ${httpStatusOf(error)} ${name}: ${line}`;
  if (httpStatusOf(error) >= 300) return `the server or a proxy answers ${httpStatusOf(error)}, and not as S3 does`;
  if (name === "CredentialsProviderError")
    return "there are no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or role";
  return line.startsWith("Region is missing") ? "it has no region; add ?region=NAME, or set AWS_REGION" : line;
}
