/** A proxy in front of a server of S3 that fails as networks and busy services do. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cleanup } from "../support/cleanup.js";

const DELAY_MS = 150;

/**
 * `drop` closes the connection before the server has the request, and `lose` after it has carried it out. `cut` closes
 * it in the middle of the answer's body. `refuse` answers 503, `deny` 403, and `late` 200 with an error in its body.
 */
export type Fault = "drop" | "lose" | "cut" | "delay" | "refuse" | "deny" | "late";

export interface S3Request {
  readonly method: string;
  /** As the mirror names it, from `packs/` and so on. For a listing, its prefix. */
  readonly key: string;
  readonly query: URLSearchParams;
  readonly range: string | undefined;
}

export interface S3Proxy {
  readonly url: string;
  readonly requests: S3Request[];
  /** The share of the requests that meets each fault. */
  faults: Partial<Record<Fault, number>>;
  /** Called before a request is passed on. It may choose a fault. */
  onRequest?: ((request: S3Request) => Promise<Fault | undefined> | Fault | undefined) | undefined;
}

const ANSWERS: Partial<Record<Fault, readonly [number, string]>> = {
  refuse: [503, "SlowDown"],
  deny: [403, "AccessDenied"],
  late: [200, "InternalError"],
};

export async function startProxy(cleanup: Cleanup, target: string, random = Math.random): Promise<S3Proxy> {
  const serve = async (from: IncomingMessage, to: ServerResponse): Promise<unknown> => {
    const { method = "", headers, url = "" } = from;
    const { pathname, searchParams: query } = new URL(url, target);
    const [key = ""] = /(packs|manifests|objects|audit)\/.*/.exec(query.get("prefix") ?? pathname) ?? [];
    const body = await buffer(from);
    const seen = { method, key: decodeURIComponent(key), query, range: headers.range };
    proxy.requests.push(seen);
    const drawn = Object.entries(proxy.faults).find(([, share]) => random() < share)?.[0] as Fault | undefined;
    const fault = (await proxy.onRequest?.(seen)) ?? drawn;
    if (fault === "drop") return to.destroy();
    if (fault === "delay") await sleep(DELAY_MS);
    const [status, code] = (fault && ANSWERS[fault]) || [];
    if (status) return to.writeHead(status).end(`<Error><Code>${code}</Code><Message>by the proxy</Message></Error>`);
    // The signature covers the host, so that header stays.
    const passed = request(target + url, { method, headers, agent: false });
    const [answer] = (await once(passed.on("error", () => undefined).end(body), "response")) as [IncomingMessage];
    const bytes = await buffer(answer);
    if (fault === "lose") return to.destroy();
    to.writeHead(answer.statusCode ?? 502, { ...answer.headers, connection: "keep-alive" });
    if (fault !== "cut" || bytes.length < 2) return to.end(bytes);
    return to.write(bytes.subarray(0, bytes.length >> 1), () => to.destroy());
  };
  const server = createServer((from, to) => void serve(from, to).catch(() => to.destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  cleanup.defer(() => {
    server.close();
    server.closeAllConnections();
  });
  const proxy: S3Proxy = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests: [],
    faults: {},
  };
  return proxy;
}
