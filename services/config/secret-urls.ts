/**
 * Keeps the secrets in URLs out of messages (I15). Nobody can tell which part of a malformed URL is the secret, so no
 * part of it is shown.
 */

/** Whether `text` may have a URL or a piece of one. */
export const mayHoldSecret = (text: string): boolean =>
  /(?<!\bunix):\/|\/\/|@|[?&]\w+=|password=|urls?\s*[:=]/i.test(text);

/** Replaces each of `words` that may hold a secret, wherever `message` quotes it. */
export const withoutSecrets = (message: string, words: readonly string[]): string =>
  words
    .flatMap((word) => [word, word.replace(/^-[\w-]+=/, "")])
    .filter(mayHoldSecret)
    .reduce((text, word) => text.replaceAll(word, "…"), message);

/**
 * Parses the URL of a server, which may have a user and a password. Undefined if it is malformed. That includes an @
 * behind the host: a password with / ? or # leaves one there, and its first part passes for the host and the port.
 */
export function parseServerUrl(text: string): URL | undefined {
  const url = URL.parse(text);
  if (!url || `${url.pathname}${url.search}${url.hash}`.includes("@")) return undefined;
  return /%(?![0-9a-f]{2})/i.test(`${url.username}:${url.password}`) ? undefined : url;
}
