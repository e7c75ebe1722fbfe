/** A real nginx with the settings of docs/reference/proxies.md, between the clients and two replicas. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { readCases } from "./case.js";
import { CROWD_MS_MAX, runCrowd } from "./crowd.js";
import { Driver } from "./driver.js";
import { ALL_REQUIRED, languages, transportLanguages } from "./languages.js";
import { differences } from "./match.js";
import {
  DEFAULT_SETTINGS,
  FEW_STREAMS_SETTINGS,
  MANUAL_SETTINGS,
  REPLICA_SETTINGS,
  startNginx,
  whyNoNginx,
} from "./nginx.js";
import { Relay } from "./relay.js";
import { runCase, type Service } from "./run.js";
import { startService } from "./service.js";

/** For each client. The first build downloads and compiles everything that it needs. */
const SUITE_MS_MAX = 25 * 60_000;
const START_MS_MAX = 5 * 60_000;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const CONCURRENCY = 4;

describe("behind nginx", { skip: !ALL_REQUIRED && whyNoNginx }, () => {
  const cleanup = Cleanup.of({ after });
  let service: Service;
  let authority: Authority;
  let files: { readonly ca: string; readonly certificate: string; readonly key: string };
  before(
    async () => {
      service = await startService(cleanup, REPLICA_SETTINGS);
      authority = new Authority(cleanup);
      const { cert, key } = authority.issue({ subject: "/CN=caller" });
      files = { ca: authority.ca, certificate: cert, key };
    },
    { timeout: START_MS_MAX },
  );

  // All clients send the same to nginx, so one is enough for the whole table.
  for (const { name, cwd, driver: command } of languages().filter(({ name }) => name === "typescript")) {
    describe(`conformance of the ${name} client`, { concurrency: CONCURRENCY, timeout: SUITE_MS_MAX }, () => {
      let driver: Driver;
      let proxied: Service;
      before(async () => {
        const address = await startNginx(cleanup, MANUAL_SETTINGS, authority, [service.a, service.b]);
        const upstream = grpc.credentials.createSsl(
          readFileSync(files.ca),
          readFileSync(files.key),
          readFileSync(files.certificate),
        );
        const proxyTls = { server: grpc.ServerCredentials.createInsecure(), upstream, serverName: "localhost" };
        proxied = { volume: service.volume, a: address, b: address, proxyTls };
        driver = new Driver(command, cwd, cleanup);
      });
      after(() => driver?.end());
      for (const one of readCases()) test(one.name, () => runCase(one, driver, proxied, `${name}/${one.name}`));
    });
  }

  // Each gRPC library has its own words for the errors of nginx.
  for (const { name, missing, cwd, build, driver: command } of transportLanguages()) {
    describe(`the ${name} client`, { skip: !ALL_REQUIRED && (missing ?? false), timeout: SUITE_MS_MAX }, () => {
      let driver: Driver;
      before(
        async () => {
          if (build) await promisify(execFile)(build[0]!, build.slice(1), { cwd, maxBuffer: OUTPUT_BYTES_MAX });
          driver = new Driver(command, cwd, cleanup);
        },
        { timeout: SUITE_MS_MAX },
      );
      after(() => driver?.end());

      /** Opens a client. Returns a function that makes a call and compares its answer. */
      const open = async (client: string, address: string, retry = {}) => {
        const call = async (verb: string, args: object, expected: object = { value: {}, error: { $absent: true } }) => {
          const answer = await driver.tell({ verb, client, args });
          assert.deepEqual(differences(expected, answer), [], JSON.stringify(answer).slice(0, 1_000));
        };
        await call("open", { addresses: [address], ...files, serverName: "localhost", retry });
        return call;
      };

      test("learns why nginx's defaults refuse a large write, and gets an error about a long path", async (t) => {
        const call = await open(
          "default",
          await startNginx(Cleanup.of(t), DEFAULT_SETTINGS, authority, [service.a, service.b]),
          { attemptsMax: 5 },
        );
        const message = { $matches: "client_max_body_size" };
        const error = { code: "RESOURCE_EXHAUSTED", outcome: "NOT_COMMITTED", message };
        // Python's gRPC library may lose the status of an answer that comes while it still sends.
        const isExact = !name.startsWith("python");
        const large = (size: number) => ({ path: `${name}/large`, content: { fill: { size, seed: 1 } } });
        await call("write", large(1024 * 1024), { error: isExact ? error : { message } });
        await call("write", large(3 * 1024 * 1024), { error: isExact ? error : { outcome: "NOT_COMMITTED" } });
        const path = `${name}/${Array(8).fill("\u00e9".repeat(120)).join("/")}`;
        const refused = { reason: "PRECONDITION_FAILED", outcome: "NOT_COMMITTED" };
        await call("write", { path, content: { text: "x" }, ifRevision: 7 }, { error: refused });
        await call("close", {});
      });

      for (const [what, settings] of [
        ["the manual's settings", MANUAL_SETTINGS],
        ["128 streams", FEW_STREAMS_SETTINGS],
      ] as const) {
        test(`carries a crowd through ${what}`, { timeout: CROWD_MS_MAX }, (t) => {
          const own = Cleanup.of(t);
          return runCrowd(own, command, cwd, undefined, {
            replicaSettings: REPLICA_SETTINGS,
            credentials: { ...files, serverName: "localhost" },
            start: (replicas) => startNginx(own, settings, authority, replicas),
          });
        });
      }

      test("keeps a watch when nginx loses the replica", async (t) => {
        const relay = new Relay(() => Number(service.a.split(":").at(-1)));
        const replica = `127.0.0.1:${await relay.start()}`;
        t.after(() => relay.stop());
        const call = await open(
          "watch",
          await startNginx(Cleanup.of(t), MANUAL_SETTINGS, authority, [replica, replica]),
        );
        const path = `${name}/watched`;
        const handle = "w";
        await call("watch", { path, handle });
        relay.breakAll();
        await call("write", { path, content: { text: "x" } });
        await call(
          "watchNext",
          { handle, changes: 1 },
          { value: { events: { $has: [{ change: { revision: { path } } }] } } },
        );
        await call("watchStop", { handle });
        await call("close", {});
      });
    });
  }
});
