import { createHmac } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { NamedFileError, type NamedFiles } from "../../config/named-files.js";
import { exchange } from "../../config/proxy.js";
import { VERSION } from "../../model/version.js";

const REQUEST_MS_MAX = 15_000;
/** Caps `Retry-After`, so that a wrong date does not stop deliveries indefinitely. */
const RETRY_AFTER_MS_MAX = 3_600_000;
const SECRET = /^(?:whsec_)?([A-Za-z0-9+/]{32,86}={0,2})$/;

export interface EndpointSettings {
  readonly webhookUrl?: string | undefined;
  readonly webhookSecretFile?: string | undefined;
}

/** Why the receiver has not taken an event. */
export interface DeliveryFailure {
  readonly error: string;
  /** How long to pause all deliveries. It comes from `Retry-After`, and is infinite after the status 410 (Gone). */
  readonly pauseMs?: number;
}

function pauseMsOf({ statusCode: status, headers }: IncomingMessage): number {
  if (status === 410) return Number.POSITIVE_INFINITY;
  const after = headers["retry-after"] ?? "";
  const pauseMs = /^\d+$/.test(after) ? 1_000 * Number(after) : Date.parse(after) - Date.now();
  return pauseMs > 0 ? Math.min(pauseMs, RETRY_AFTER_MS_MAX) : 0;
}

/** The header `webhook-signature` of Standard Webhooks, with one signature for each key. */
export const signatureOf = (keys: readonly Buffer[], id: string, timestamp: string, body: string): string =>
  keys.map((key) => `v1,${createHmac("sha256", key).update(`${id}.${timestamp}.${body}`).digest("base64")}`).join(" ");

/** The receiver of the webhook. Its URL may contain a secret token, so the URL never appears in an error message. */
export class Endpoint {
  private constructor(
    private readonly url: URL,
    private readonly keys: { readonly value: readonly Buffer[] },
  ) {}

  /** Undefined when no webhook is configured. Throws NamedFileError. */
  static async open(settings: EndpointSettings, files: NamedFiles): Promise<Endpoint | undefined> {
    const { webhookUrl, webhookSecretFile: file } = settings;
    if (webhookUrl === undefined && file === undefined) return undefined;
    const url = URL.parse(webhookUrl ?? "");
    if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password)
      throw new NamedFileError("webhookUrl", "must be an http or https URL without user and password");
    const setting = "webhookSecretFile";
    if (file === undefined) throw new NamedFileError(setting, "must be set with webhookUrl, to sign the requests");
    const keys = await files.open(setting, async (read) => {
      const lines = (await read(setting, file)).toString().trim().split(/\s+/);
      return lines.map((line) => {
        const key = SECRET.exec(line)?.[1];
        if (key !== undefined) return Buffer.from(key, "base64");
        throw new NamedFileError(
          setting,
          `each line of ${file} must be whsec_ and 24 to 64 bytes in base64; make one with: echo "whsec_$(openssl rand -base64 32)"`,
        );
      });
    });
    return new Endpoint(url, keys);
  }

  /** Sends one event. Returns undefined if the receiver has accepted the event, and the failure otherwise. */
  async send(id: string, body: string): Promise<DeliveryFailure | undefined> {
    const timestamp = String(Math.floor(Date.now() / 1000));
    try {
      const request = {
        method: "POST",
        headers: {
          "content-type": "application/json",
          "user-agent": `safefile/${VERSION}`,
          "webhook-id": id,
          "webhook-timestamp": timestamp,
          "webhook-signature": signatureOf(this.keys.value, id, timestamp, body),
        },
        body,
        msMax: REQUEST_MS_MAX,
      };
      // Redirects are not followed: events contain file paths, which must reach only the configured receiver.
      return await exchange(this.url, request, (response) => {
        const { statusCode: status = 0 } = response;
        return status >= 200 && status < 300
          ? undefined
          : { error: `HTTP status ${status}`, pauseMs: pauseMsOf(response) };
      });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      return { error: code === "ABORT_ERR" ? `no answer within ${REQUEST_MS_MAX} ms` : (code ?? message) };
    }
  }
}
