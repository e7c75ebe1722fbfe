import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { Cleanup } from "../support/cleanup.js";
import { EnvironmentProxy } from "../support/environment-proxy.js";
import { type Case, readCases } from "./case.js";
import { CommandFailure } from "./command-failure.js";
import { CROWD_MS_MAX, runCrowd } from "./crowd.js";
import { Driver } from "./driver.js";
import { ALL_REQUIRED, type Language } from "./languages.js";
import { runCase } from "./run.js";
import { startService } from "./service.js";
import { Table } from "./table.js";

/** The first build downloads and compiles everything that it needs. */
const BUILD_MS_MAX = 25 * 60_000;
/** How many cases of one language run at the same time. Its driver must keep them apart. */
const CONCURRENCY = 4;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/** What the example program of every client prints. */
const EXAMPLE_SAYS = `write: revision 1, 6 bytes
conflict: PRECONDITION_FAILED, NOT_COMMITTED, the file is at revision 2
transaction: 3 changes, all or none
watch: WRITE of watched.txt, revision 1
upload: broke off, went on, 4194304 bytes, digest equal
restore: 3 of 3 files, SUCCEEDED
`;

export interface Extent {
  readonly crowdTasks?: number;
  /** Makes it a short run: these cases, and the example. */
  readonly only?: readonly Case[];
  /** The clients whose style and types a short run checks, too. */
  readonly checked?: readonly string[];
}

export function testConformance(clients: readonly Language[], { crowdTasks, only, checked }: Extent = {}): void {
  const cleanup = new Cleanup();
  const cases = only ?? readCases();
  const table = new Table(cases);
  const service = startService(cleanup);
  service.catch(() => undefined);
  after(async () => {
    // If every suite is skipped, the service is still starting.
    await service.catch(() => undefined);
    await cleanup.end();
    process.stdout.write(table.text());
  });

  for (const { name, missing, cwd, build, driver: command, example, check, test: own } of clients) {
    const run = (program: readonly string[], env = {}) =>
      promisify(execFile)(program[0]!, program.slice(1), {
        cwd,
        maxBuffer: OUTPUT_BYTES_MAX,
        env: { ...process.env, ...env },
      }).catch((output: { stdout: string; stderr: string }) => {
        throw new CommandFailure(program, output);
      });
    if (missing !== undefined) {
      table.skip(name, missing);
      process.stderr.write(`\n*** The ${name} client is not tested here: ${missing}.\n\n`);
    }
    const skip = missing !== undefined && !ALL_REQUIRED ? missing : false;

    describe(`${name} client`, { skip, timeout: BUILD_MS_MAX }, () => {
      before(
        async () => {
          assert.equal(missing, undefined, `${name} is required here`);
          if (build !== undefined) await run(build);
        },
        { timeout: BUILD_MS_MAX },
      );

      describe("conformance", { concurrency: CONCURRENCY, timeout: BUILD_MS_MAX }, () => {
        let driver: Driver;
        let proxy: EnvironmentProxy;
        before(async () => {
          proxy = await EnvironmentProxy.start(cleanup);
          driver = new Driver(command, cwd, cleanup, proxy.env);
        });
        after(async () => {
          assert.equal(await driver?.end(), 0, driver?.said);
          assert.deepEqual(proxy.asked, [], "a proxy was asked for a replica on this machine");
        });
        for (const one of cases) {
          test(`${one.name}: ${one.shows}`, async () => {
            table.set(name, one.name, false);
            await runCase(one, driver, await service, `${name}/${one.name}`);
            table.set(name, one.name, true);
          });
        }
      });

      if (example !== undefined) {
        test("the example program prints the same as in all languages", async () => {
          const env = { SAFEFILE_ADDRESS: (await service).a, SAFEFILE_DIRECTORY: `example-${name}` };
          const { stdout } = await run(example, env);
          // The second upload may arrive before a busy replica has stored any of the first. `upload-goes-on-later` shows
          // that kept bytes are used.
          assert.equal(stdout.replace("began again", "went on"), EXAMPLE_SAYS);
        });
      }
      if (check !== undefined && (!only || checked?.includes(name)))
        test("style and types are clean", { timeout: BUILD_MS_MAX }, async () => {
          await run(check);
        });
      if (only) return;

      test(
        "a crowd shares one client while a replica restarts, and leaves nothing behind",
        { timeout: CROWD_MS_MAX },
        (t) => runCrowd(Cleanup.of(t), command, cwd, crowdTasks),
      );

      if (own !== undefined)
        test("the client's own tests pass", { timeout: BUILD_MS_MAX }, async (t) => {
          const { a, volume } = await startService(Cleanup.of(t));
          assert.notEqual(statSync(`${volume}/.safefile`).uid, 0, "the replicas run as root");
          await run(own, { SAFEFILE_TEST_ADDRESS: a, SAFEFILE_TEST_VOLUME: volume });
        });
    });
  }
}
