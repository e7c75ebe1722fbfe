import dns from "node:dns";
import { createServer } from "node:net";
import type { TestContext } from "node:test";
import type { Cleanup } from "./cleanup.js";

const VARIABLES = ["http_proxy", "https_proxy", "grpc_proxy", "all_proxy"];

/** An HTTP proxy such as a company sets in the environment. It records what it is asked for, and refuses. */
export class EnvironmentProxy {
  /** The first line of each request. */
  readonly asked: string[] = [];

  private constructor(private readonly port: number) {}

  static async start(cleanup: Cleanup): Promise<EnvironmentProxy> {
    const server = createServer((socket) => {
      socket.on("error", () => undefined);
      socket.once("data", (data) => {
        proxy.asked.push(data.toString("latin1").split("\r\n")[0]!);
        socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    cleanup.defer(() => server.close());
    const proxy = new EnvironmentProxy((server.address() as { port: number }).port);
    return proxy;
  }

  /**
   * The environment for a process that is to use this proxy, in all spellings that libraries know and without
   * exceptions.
   */
  get env(): Readonly<Record<string, string>> {
    const names = [...VARIABLES, ...VARIABLES.map((name) => name.toUpperCase())];
    const java = ["http", "https"].map(
      (scheme) => `-D${scheme}.proxyHost=127.0.0.1 -D${scheme}.proxyPort=${this.port}`,
    );
    return {
      ...Object.fromEntries(names.map((name) => [name, `http://127.0.0.1:${this.port}`])),
      ...{ no_proxy: "", NO_PROXY: "", no_grpc_proxy: "" },
      JAVA_TOOL_OPTIONS: [...java, "-Dhttp.nonProxyHosts="].join(" "),
    };
  }
}

/** Gives a server on loopback a name, since loopback is never proxied. In this test, all names lead to loopback. */
export function namedLocally(t: TestContext, url: string): string {
  const { lookup } = dns;
  t.mock.method(dns, "lookup", (_: string, ...rest: unknown[]) => Reflect.apply(lookup, dns, ["127.0.0.1", ...rest]));
  return url.replace("127.0.0.1", "server.corp.test");
}
