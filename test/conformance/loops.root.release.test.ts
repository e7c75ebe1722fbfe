/**
 * A leader and a follower of each language meet one kind of trouble after another. They have the default policy, TLS,
 * short tokens, the least rights, and the limits that the manual advises. All share one replica, so that each outage is
 * waited for once.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { SafefileClient } from "@safefile/client";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually, until } from "../support/eventually.js";
import { freePort, startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { Driver } from "./driver.js";
import { ALL_REQUIRED, languages } from "./languages.js";

const ISSUER = "https://issuer.invalid";
const TOKEN_LIFE = "5s";
const TTL_MS = 15_000;
/** The first build downloads and compiles everything that it needs. */
const TEST_MS_MAX = 30 * 60_000;

type LoopName = "lead" | "follow";

/** The two loops of one language. */
class Program {
  /** The answers of loops that have ended. */
  readonly ends: unknown[] = [];
  mode: string | undefined;

  constructor(
    readonly name: string,
    private readonly driver: Driver,
  ) {}

  async start(settings: object): Promise<void> {
    assert.equal((await this.tell("open", settings)).error, undefined);
    const work = { target: `reports/${this.name}`, pauseMs: 1_000 };
    const led = this.tell("lead", { path: `leaders/${this.name}`, ttlMs: TTL_MS, handle: "lead", ...work });
    for (const loop of [led, this.follow()]) void loop.then((end) => this.ends.push(end));
  }

  async troubles(handle: LoopName): Promise<string> {
    assert.deepEqual(this.ends, [], this.name);
    return (await this.tell("troubles", { handle })).value!.troubles as string;
  }

  private async follow(): Promise<unknown> {
    for (;;) {
      const { value, error } = await this.tell("nextState", { path: "conf", handle: "follow" });
      if (error) return error;
      this.mode = (value.found as { content: { text?: string } }[]).map(({ content }) => content.text).join();
    }
  }

  private tell(verb: string, args: object) {
    return this.driver.tell({ verb, client: "program", args });
  }
}

const permit = (name: string, action: string, target: string): string =>
  `permit (principal in Safefile::Group::"${name}", action == Safefile::Action::"${action}", resource in Safefile::Path::"${target}");`;

/** A replica that can be started at a fixed address, and an issuer that renews a token file for each name. */
async function prepare(cleanup: Cleanup, names: readonly string[]) {
  const [directory, volume, redis] = await Promise.all([
    tempDir(cleanup),
    tempVolume(cleanup),
    startRedis({ cleanup }),
  ]);
  const save = (name: string, text: string): string => {
    const file = path.join(directory, name);
    writeFileSync(`${file}.new`, text);
    renameSync(`${file}.new`, file);
    return file;
  };
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const sign = (sub: string, life: string) =>
    new SignJWT({ sub, iss: ISSUER, aud: "safefile" })
      .setProtectedHeader({ alg: "ES256" })
      .setExpirationTime(life)
      .sign(privateKey);
  const issuer = { isLate: false };
  const issue = async (): Promise<void> => {
    for (const name of names) {
      const token = await sign(name, TOKEN_LIFE);
      if (!issuer.isLate) save(name, token);
    }
  };
  await issue();
  const timer = setInterval(issue, 1_000);
  cleanup.defer(() => {
    issuer.isLate = true;
    clearInterval(timer);
  });
  const keys = save("keys.json", JSON.stringify({ keys: [await exportJWK(publicKey)] }));
  const identities = {
    issuers: [{ name: "corp", issuer: ISSUER, audience: "safefile", keys }],
    groups: ["admin", ...names].map((name) => ({ name, identities: [`jwt:corp/${name}`] })),
  };
  const policies = names.flatMap((name) => [
    permit(name, "lock", `leaders/${name}`),
    permit(name, "write", `reports/${name}`),
    permit(name, "read", "conf"),
  ]);
  policies.push('permit (principal in Safefile::Group::"admin", action, resource);');
  const authority = new Authority(cleanup);
  const { cert, key } = authority.issueForServer();
  const address = `127.0.0.1:${await freePort()}`;
  const env = {
    SAFEFILE_LISTEN: address,
    SAFEFILE_TLS_CERT_FILE: cert,
    SAFEFILE_TLS_KEY_FILE: key,
    SAFEFILE_IDENTITY_FILE: save("identities.yaml", JSON.stringify(identities)),
    SAFEFILE_POLICY_FILE: save("policies.cedar", policies.join("\n")),
  };
  const config = {
    callerCallsPerSecondMax: 200,
    callerBytesPerSecondMax: 50 << 20,
    callerStreamsMax: 64,
    callerLocksMax: 100,
  };
  const reach = { addresses: [address], ca: authority.ca };
  const admin = cleanup.closing(new SafefileClient({ ...reach, token: await sign("admin", "1h") }));
  return {
    admin,
    issuer,
    settingsOf: (name: string) => ({ ...reach, tokenFile: path.join(directory, name) }),
    start: () => startReplica({ cleanup, volume, redis: [redis.url], env, config }),
  };
}

test("the loops of all languages outlast trouble, report it, and end up current", {
  timeout: TEST_MS_MAX,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const clients = languages().filter(({ missing }) => ALL_REQUIRED || missing === undefined);
  for (const { build, cwd } of clients) if (build) await promisify(execFile)(build[0]!, build.slice(1), { cwd });
  const names = clients.map(({ name }) => name);
  t.diagnostic(`languages: ${names.join(", ")}`);
  const { admin, issuer, settingsOf, start } = await prepare(cleanup, names);
  const programs = clients.map(({ name, driver, cwd }) => new Program(name, new Driver(driver, cwd, cleanup)));

  /** Waits until the last report of these loops, in each language, matches. */
  const reported = async (last: RegExp, ...loops: LoopName[]): Promise<void> => {
    for (const program of programs)
      for (const loop of loops)
        await until(`${loop} of ${program.name} reports ${last}`, async () =>
          last.test((await program.troubles(loop)).split(" ").at(-1)!),
        );
  };
  const current = async (mode: string): Promise<void> => {
    await eventually(() => admin.write("conf/mode", mode));
    await reported(/over/, "lead", "follow");
    const isCurrent = async (program: Program): Promise<void> => {
      await eventually(() => assert.equal(program.mode, mode, program.name));
      const size = async () => (await admin.stat(`reports/${program.name}`)).sizeBytes;
      const before = await eventually(size);
      await until(`the leader of ${program.name} writes`, async () => (await size()) > before);
      assert.deepEqual(program.ends, []);
    };
    await Promise.all(programs.map(isCurrent));
  };

  await Promise.all(programs.map((program) => program.start(settingsOf(program.name))));
  await reported(/unanswered/, "lead", "follow");
  let replica = await start();
  await t.test("they wait for a service that has not started yet", () => current("started"));

  await t.test("the only replica restarts", async () => {
    await replica.stop();
    await reported(/unanswered/, "follow");
    replica = await start();
    await current("restarted");
  });

  await t.test("an outage lasts longer than the lock's term", async () => {
    await replica.kill();
    await reported(/unanswered/, "lead", "follow");
    replica = await start();
    await current("back");
  });

  await t.test("the tokens are late", async () => {
    issuer.isLate = true;
    await reported(/UNAUTHENTICATED/, "lead", "follow");
    issuer.isLate = false;
    await current("renewed");
  });

  await t.test("an oversized file lies in the tree", async () => {
    await admin.upload("conf/dump", Buffer.alloc(65 << 20));
    await reported(/LIMIT_EXCEEDED/, "follow");
    await admin.remove("conf/dump");
    await current("small");
  });
});
