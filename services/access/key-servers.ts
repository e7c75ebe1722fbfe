/** Downloads and caches the public keys (JWKS) with which JWT issuers sign their tokens. */
import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTVerifyGetKey } from "jose";
import { trusting } from "../config/pem.js";
import { exchange } from "../config/proxy.js";
import { CredentialsUncheckedError } from "../errors/index.js";
import { SingleFlight } from "../model/async/serial.js";
import type { DependencyReport } from "../model/dependency-report.js";

/** Cached keys expire after this time, so that a key which the issuer has withdrawn is no longer accepted. */
const FRESH_MS = 600_000;
/** Keys of this age are refreshed in the background. An outage of the rest of `FRESH_MS` then refuses no call. */
const REFRESH_MS = 60_000;
/** A token with an unknown key triggers a new download, but only if no token has done so for this long. */
const COOLDOWN_MS = 30_000;
/** How long to wait after a failed download. The pause doubles with each further failure, up to `COOLDOWN_MS`. */
const RETRY_MS = 1_000;
const REQUEST_MS_MAX = 5_000;
const BYTES_MAX = 1024 * 1024;

/** Where the keys of an issuer are, and what it takes to read them. */
export interface KeySource {
  readonly issuer: string;
  readonly url: string;
  /** The CAs to trust for `url`; undefined for Node's default CAs. */
  readonly ca: Buffer | undefined;
  readonly token: string | undefined;
}

/**
 * Parses a JSON Web Key Set. The message of a thrown error has no subject ("is no JSON Web Key Set"), because the
 * caller puts the source of the text in front of it.
 */
export function keysIn(text: string): JWTVerifyGetKey {
  let set: Partial<JSONWebKeySet> & { jwks_uri?: unknown } = {};
  try {
    set = JSON.parse(text);
    // SPIFFE bundles mark signing keys with `use: "jwt-svid"`, but jose accepts only `sig`.
    const keys = set.keys?.map((key) => (key.use === "jwt-svid" ? { ...key, use: "sig" } : key));
    return createLocalJWKSet({ keys } as JSONWebKeySet);
  } catch (cause) {
    const advice = typeof set?.jwks_uri === "string" ? ", but a discovery document: give its jwks_uri in keys" : "";
    throw new Error(`is no JSON Web Key Set${advice}`, { cause });
  }
}

/**
 * Caches key sets (JWKS) by URL. The cache survives a reload of `identityFile`, because an issuer may be down at that
 * moment.
 */
export class KeyServers {
  private readonly known = new Map<string, KeyServer>();

  constructor(private readonly report: DependencyReport) {}

  keysAt(source: KeySource): JWTVerifyGetKey {
    const server = this.known.get(source.url) ?? new KeyServer(source, this.report);
    server.source = source;
    this.known.set(source.url, server);
    return (header, token) => server.keyFor(header, token);
  }

  /**
   * Refreshes keys before they expire, and retries the downloads that have failed. A failure is reported until a
   * download succeeds. Also forgets the servers whose URLs are not in `inUse`.
   */
  async poll(inUse: readonly string[]): Promise<void> {
    for (const [url, server] of this.known) {
      if (inUse.includes(url)) await server.refresh();
      else if (this.known.delete(url)) server.forget();
    }
  }
}

class KeyServer {
  private keys: { readonly find: JWTVerifyGetKey; readonly readMs: number } | undefined;
  private readonly reading = new SingleFlight<JWTVerifyGetKey>();
  private failures = 0;
  private pausedUntilMs = 0;
  /** When a token last caused a download. A refresh starts no cooldown, or new keys would be refused half the time. */
  private demandedMs = 0;
  /** Names the server in incidents. It omits the URL's path, which may hold a secret. */
  private readonly what: string;

  constructor(
    public source: KeySource,
    private readonly report: DependencyReport,
  ) {
    this.what = `keys of issuer ${source.issuer} at ${new URL(source.url).host}`;
  }

  async keyFor(...token: Parameters<JWTVerifyGetKey>) {
    const { keys } = this;
    if (keys && Date.now() - keys.readMs < FRESH_MS) {
      try {
        return await keys.find(...token);
      } catch (error) {
        if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
        // The issuer may have added the key since the last download, so download again. During the cooldown, ask the
        // client to retry later instead.
        if (Date.now() - this.demandedMs < COOLDOWN_MS) throw this.unchecked(COOLDOWN_MS, error);
      }
    }
    const find = await this.read();
    this.demandedMs = Date.now();
    return await find(...token);
  }

  async refresh(): Promise<void> {
    const isDue = this.failures > 0 || (this.keys && Date.now() - this.keys.readMs >= REFRESH_MS);
    // `fetch` reports a failure.
    if (isDue) await this.read().catch(() => undefined);
  }

  forget(): void {
    this.report.works(this.what);
  }

  private async read(): Promise<JWTVerifyGetKey> {
    if (Date.now() < this.pausedUntilMs) throw this.unchecked(this.pausedUntilMs - Date.now());
    return await this.reading.run(() => this.fetch());
  }

  private async fetch(): Promise<JWTVerifyGetKey> {
    try {
      const find = keysIn(await download(this.source));
      this.keys = { find, readMs: Date.now() };
      this.failures = 0;
      this.report.works(this.what);
      return find;
    } catch (error) {
      const pauseMs = Math.min(COOLDOWN_MS, RETRY_MS * 2 ** this.failures++);
      this.pausedUntilMs = Date.now() + pauseMs;
      const from = this.keys ? ` after ${new Date(this.keys.readMs + FRESH_MS).toISOString()}` : "";
      const message = `The ${this.what} cannot be read, so its tokens cannot be checked${from}: the address ${causeOf(error)}.`;
      this.report.failed(this.what, message);
      throw this.unchecked(pauseMs, error);
    }
  }

  private unchecked(retryAfterMs: number, cause?: unknown): CredentialsUncheckedError {
    return new CredentialsUncheckedError({ issuer: this.source.issuer, retryAfterMs }, cause);
  }
}

function download({ url, ca, token }: KeySource): Promise<string> {
  const headers = { accept: "application/jwk-set+json, application/json", "user-agent": "safefile" };
  const options = {
    headers: token === undefined ? headers : { ...headers, authorization: `Bearer ${token}` },
    ...(ca && { ca: trusting(ca) }),
    msMax: REQUEST_MS_MAX,
  };
  return exchange(new URL(url), options, async (response) => {
    if (response.statusCode !== 200) throw new Error(problemOfStatus(response.statusCode ?? 0));
    const pieces: Buffer[] = [];
    let sizeBytes = 0;
    for await (const piece of response as AsyncIterable<Buffer>) {
      sizeBytes += piece.length;
      if (sizeBytes > BYTES_MAX) throw new Error(`answers with more than ${BYTES_MAX} bytes`);
      pieces.push(piece);
    }
    return new TextDecoder().decode(Buffer.concat(pieces));
  });
}

function problemOfStatus(status: number): string {
  const problem = `answers with HTTP status ${status}`;
  if (status === 401 || status === 403) return `${problem}: keysTokenFile names a token for it`;
  return status >= 300 && status < 400 ? `${problem}: give the address to which it redirects in keys` : problem;
}

function causeOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === undefined) return message;
  if (code === "ABORT_ERR") return `does not answer within ${REQUEST_MS_MAX} ms`;
  if (code === "ERR_PROXY_TUNNEL") return "is not reached through HTTPS_PROXY: allow it there, or add it to NO_PROXY";
  if (/CERT|^UNABLE_TO_/.test(code))
    return `has a certificate that is not trusted (${code}): keysCaFile names its authority`;
  return `cannot be reached (${code})`;
}
