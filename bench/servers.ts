/**
 * The servers that the generator writes to: Safefile, and what people would run instead. Each is one node on loopback.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cleanup, endWithParent } from "../test/support/cleanup.js";
import { freePort } from "../test/support/redis.js";
import type { Environment } from "./contender.js";
import { run } from "./contenders/job.js";
import { startSafefile } from "./contenders/safefile.js";
import { Generator, percentile, S3_ROOT, type Writes } from "./generator.js";
import type { Findings, Load } from "./load.js";
import { peer } from "./peers.js";
import { processorUs } from "./processor-time.js";

const START_MS_MAX = 60_000;
const START_POLL_MS = 300;

interface Started extends Pick<Writes, "protocol" | "addresses"> {
  /** The processes whose time counts. */
  readonly pids: readonly number[];
  readonly version?: string;
  readonly logs?: () => string;
  /** Throws unless the server is doing the work that its name says. */
  readonly check?: () => void;
}

async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) ports.add(await freePort());
  return [...ports];
}

async function launch(
  { cleanup, directory }: Environment,
  name: "etcd" | "minio" | "weed",
  words: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<Pick<Started, "pids" | "version" | "logs">> {
  const program = await peer(name);
  const version = execFileSync(program, [name === "weed" ? "version" : "--version"], { stdio: "pipe" });
  const child = spawn(program, words, { cwd: directory, env: { ...process.env, ...env } });
  endWithParent(child);
  const exited = once(child, "exit");
  cleanup.defer(() => {
    child.kill("SIGKILL");
    return exited;
  });
  let logs = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk: Buffer) => {
      logs = (logs + chunk).slice(-4_096);
    });
  return { pids: [Number(child.pid)], version: `${version}`.split("\n", 1)[0] ?? "", logs: () => logs };
}

async function safefile(environment: Environment, env: Record<string, string> = {}): Promise<Started> {
  const { replicas, redis } = await startSafefile(environment, 1, env);
  return { addresses: replicas.map(({ address }) => address), pids: [...replicas.map(({ pid }) => pid), redis.pid] };
}

/** The collector discards the spans, so that it takes little of the processors. */
async function traced(environment: Environment): Promise<Started> {
  let batches = 0;
  const collector = createServer((request, response) => {
    if (request.url === "/v1/traces") batches += 1;
    request.resume().on("end", () => response.end());
  });
  await once(collector.listen(0, "127.0.0.1"), "listening");
  environment.cleanup.defer(() => collector.close().closeAllConnections());
  const started = await safefile(environment, {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_TRACES_EXPORTER: "otlp",
    OTEL_TRACES_SAMPLER: "always_on",
    OTEL_METRICS_EXPORTER: "none",
    OTEL_LOGS_EXPORTER: "none",
  });
  return { ...started, check: () => assert(batches > 0, "the replica has exported no span") };
}

export async function etcd(environment: Environment, count = 1): Promise<Started> {
  const addresses = (await freePorts(2 * count)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.splice(count).map((address) => `http://${address}`);
  const members = await Promise.all(
    addresses.map((address, at) =>
      launch(environment, "etcd", [
        ...[`--name=m${at}`, `--data-dir=data${at}`, "--quota-backend-bytes=8000000000"],
        `--initial-cluster=${peers.map((url, member) => `m${member}=${url}`)}`,
        ...[`--listen-client-urls=http://${address}`, `--advertise-client-urls=http://${address}`],
        ...[`--listen-peer-urls=${peers[at]}`, `--initial-advertise-peer-urls=${peers[at]}`],
      ]),
    ),
  );
  return { ...members[0], pids: members.flatMap(({ pids }) => pids), protocol: "etcd", addresses };
}

async function minio(environment: Environment): Promise<Started> {
  const address = `127.0.0.1:${await freePort()}`;
  const words = ["--certs-dir", "certs", "server", "--quiet", "--address", address, `${environment.directory}/data`];
  const started = await launch(environment, "minio", words, {
    MINIO_ROOT_USER: S3_ROOT.user,
    MINIO_ROOT_PASSWORD: S3_ROOT.password,
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
    MINIO_CALLHOME_ENABLE: "off",
  });
  return { ...started, protocol: "s3", addresses: [address] };
}

async function filer(environment: Environment): Promise<Started> {
  const names = ["filer", "master", "volume"].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
  const ports = await freePorts(names.length);
  // No option moves these sockets.
  environment.cleanup.defer(() =>
    globSync(`/tmp/seaweedfs-*-{${ports}}.sock`).map((each) => rmSync(each, { force: true })),
  );
  const started = await launch(environment, "weed", [
    ...["server", `-dir=${environment.directory}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer"],
    ...["-master.telemetry=false"],
    ...["-master.volumeSizeLimitMB=1024", "-volume.max=32", "-volume.minFreeSpace=0"],
    ...names.map((name, at) => `-${name}=${ports[at]}`),
  ]);
  return { ...started, protocol: "filer", addresses: [`127.0.0.1:${ports[0]}`] };
}

const SERVERS = {
  "SeaweedFS filer": filer,
  "Safefile with Redis": safefile,
  "every call traced": traced,
  etcd,
  MinIO: minio,
};
export type ServerName = keyof typeof SERVERS;
export const isServer = (name: string): name is ServerName => name in SERVERS;

/** A running server. Its findings have the processor time of the server alone. */
export class Server {
  private readonly prepared = new Set<string>();
  private creations = 0;

  private constructor(
    private readonly generator: Generator,
    private readonly directory: string,
    readonly started: Started,
  ) {}

  /** Throws LeftOutError if the server or Go is not installed. */
  static async start(cleanup: Cleanup, name: ServerName, base: string): Promise<Server> {
    const generator = Generator.build();
    const directory = await mkdtemp(path.join(base, "server-"));
    cleanup.defer(() => rm(directory, { recursive: true, force: true }));
    const server = new Server(generator, directory, await SERVERS[name]({ cleanup, directory }));
    for (const untilMs = performance.now() + START_MS_MAX; ; await sleep(START_POLL_MS)) {
      try {
        await server.send({ directory: "ready", count: 1 });
        // The filer makes its volumes at the first load, and may fail some writes meanwhile.
        await server.send({ directory: "ready", callers: 64, count: 256 });
        return server;
      } catch (cause) {
        if (performance.now() > untilMs)
          throw new Error(`${name} did not start:\n${server.started.logs?.()}`, { cause });
      }
    }
  }

  async run({ paths, sizeBytes: size, concurrency: callers, ms }: Load): Promise<Findings> {
    const directory = paths === "new" ? `new-${this.creations++}` : `files-${paths}`;
    const writes = { directory, size, callers, paths: paths === "new" ? 0 : paths };
    if (paths !== "new" && !this.prepared.has(directory)) await this.send({ ...writes, count: paths });
    this.prepared.add(directory);
    // Otherwise this server would pay for what the one before has left to the kernel.
    await run({ command: ["sync", "-f", this.directory] });
    const usedUs = (): number => this.started.pids.reduce((sum, pid) => sum + processorUs(pid), 0);
    const startUs = usedUs();
    const { perSecond, latenciesMs } = await this.send({ ...writes, ms });
    this.started.check?.();
    const p50Ms = percentile(latenciesMs, 50);
    const p99Ms = percentile(latenciesMs, 99);
    return { perSecond, p50Ms, p99Ms, processorUs: (usedUs() - startUs) / latenciesMs.length };
  }

  private send(writes: Omit<Writes, "addresses">) {
    const { protocol = "safefile", addresses } = this.started;
    return this.generator.send({ ...writes, protocol, addresses });
  }
}
