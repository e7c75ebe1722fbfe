import { type CallCredentials, status as Code, credentials, Metadata } from "@grpc/grpc-js";
import { CredentialError } from "./certificate-files.js";

/**
 * A token, or a function that supplies the token for each call. `isRefused` is true if the service has rejected a token
 * since the function last ran. A function that caches its token should then fetch a new one.
 */
export type TokenSource = string | ((isRefused: boolean) => string | Promise<string>);

/** The characters that are valid in a header value. */
const TOKEN = /^[\x21-\x7e]+$/;

/** Sends the caller's token with each call. */
export class Token {
  readonly credentials: CallCredentials;
  readonly #source: TokenSource;
  #isRefused = false;

  constructor(source: TokenSource) {
    this.#source = source;
    if (typeof source === "string") headersOf(source);
    this.credentials = credentials.createFromMetadataGenerator((_call, done) => {
      this.#headers().then(
        (metadata) => done(null, metadata),
        (cause: unknown) => {
          const message = `No token for the call: ${cause instanceof Error ? cause.message : cause}`;
          done(Object.assign(new Error(message, { cause }), { code: Code.UNAUTHENTICATED }));
        },
      );
    });
  }

  /** Records that the service rejected the token. Returns whether the source can supply another. */
  refuse(): boolean {
    this.#isRefused = typeof this.#source === "function";
    return this.#isRefused;
  }

  async #headers(): Promise<Metadata> {
    if (typeof this.#source === "string") return headersOf(this.#source);
    const isRefused = this.#isRefused;
    this.#isRefused = false;
    return headersOf(await this.#source(isRefused));
  }
}

function headersOf(token: unknown): Metadata {
  // Validate here, because the error that `Metadata` throws would contain the token.
  if (typeof token !== "string" || !TOKEN.test(token)) {
    throw new CredentialError("The token is empty, or has a character that is not visible ASCII.");
  }
  const metadata = new Metadata();
  metadata.set("authorization", `Bearer ${token}`);
  return metadata;
}
