/** The address and the service config of docs/programs.md, in programs that use only gRPC and generated stubs. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { HealthImplementation, type ServingStatus } from "grpc-health-check";
import { ROOT } from "../../scripts/test/files.js";
import { bind, PLAIN } from "../../services/api/grpc/bind.js";
import { whyNoOwnNetwork } from "../availability/network.js";
import { ALL_REQUIRED, languages } from "../conformance/languages.js";
import { codeOf } from "../install/machine.js";
import { Cleanup, endWithParent } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const PAGE = "docs/programs.md";
const NAME = "replicas.example";
const SOURCES = path.join(ROOT, "test/transport/bare");
const REFUSALS_MIN = 10;
const TIMEOUT_MS = 25 * 60_000;

const run = ([program, ...args]: readonly string[]) => promisify(execFile)(program!, args, { cwd: ROOT });

/** Each builds its program in a directory, and returns the command. */
const PROGRAMS: Readonly<Record<string, (directory: string) => Promise<string[]>>> = {
  go: async (directory) => {
    await run(["go", "build", "-C", "clients/go", "-o", `${directory}/bare`, `${SOURCES}/main.go`]);
    return [`${directory}/bare`];
  },
  python: async () => ["env", "PYTHONPATH=clients/python", ".tools/python/venv/bin/python", `${SOURCES}/main.py`],
  java: async (directory) => {
    const read = (file: string) => readFileSync(path.join(ROOT, "clients/java", file), "utf8");
    const artifact = `-Dartifact=io.grpc:grpc-services:${/<grpc\.version>(.*?)</.exec(read("pom.xml"))![1]}`;
    await run(["mvn", "-q", "-f", "clients/java", "dependency:copy", artifact, `-DoutputDirectory=${directory}`]);
    const classes = `clients/java/target/classes:${read("target/classpath").trim()}:${directory}/*`;
    return ["java", "-cp", classes, `${SOURCES}/Main.java`];
  },
};

/** Stands for a replica that refuses each call, whatever its health says. */
async function startRefusing(cleanup: Cleanup, address: string, health: ServingStatus) {
  const server = new grpc.Server();
  const seen = { calls: 0 };
  const same = (bytes: unknown) => bytes as Buffer;
  const refuse: grpc.handleUnaryCall<unknown, unknown> = (_call, answer) => {
    seen.calls += 1;
    answer({ code: grpc.status.UNAVAILABLE });
  };
  server.register("/safefile.v1.FileOpsService/StatFile", refuse, same, same, "unary");
  new HealthImplementation({ "": health }).addToServer(server);
  cleanup.defer(() => server.forceShutdown());
  await bind(server, address, PLAIN);
  return seen;
}

for (const { name, missing, build } of languages().filter(({ name }) => name in PROGRAMS)) {
  const skip = !ALL_REQUIRED && (missing ?? whyNoOwnNetwork());
  test(`${name} spreads its calls, avoids a sick replica, and repeats`, { skip, timeout: TIMEOUT_MS }, async (t) => {
    const cleanup = Cleanup.of(t);
    const directory = await tempDir(cleanup);
    await run(build!);
    const program = await PROGRAMS[name]!(directory);
    const { replica, client } = await startWorld(cleanup);
    await client.write("file", "x");
    const port = replica.address.split(":").at(-1)!;
    const sick = await startRefusing(cleanup, `127.0.0.2:${port}`, "NOT_SERVING");
    const refusing = await startRefusing(cleanup, `127.0.0.3:${port}`, "SERVING");

    // Only the program sees this name.
    writeFileSync(`${directory}/hosts`, [2, 3, 1].map((last) => `127.0.0.${last} ${NAME}\n`).join(""));
    const withName = ["--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', `${directory}/hosts`];
    const target = /`(dns:[^`]*)`/.exec(readFileSync(path.join(ROOT, PAGE), "utf8"))![1]!;
    const given = [target.replace("NAME", NAME).replace("7420", port), codeOf(PAGE, "loadBalancingConfig")];
    const env = { PATH: process.env.PATH };
    const child = spawn("unshare", [...withName, ...program, ...given], { cwd: ROOT, env, stdio: ["pipe", "pipe", 2] });
    endWithParent(child);
    cleanup.defer(() => child.kill("SIGKILL"));
    const codes = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();

    await until(async () => {
      child.stdin!.write("file\n");
      assert.equal((await codes.next()).value, "OK");
      return refusing.calls >= REFUSALS_MIN;
    });
    assert.equal(sick.calls, 0);
  });
}
