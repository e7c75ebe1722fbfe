/**
 * `make availability`: programs with default settings work at three replicas and three Redis servers, while one part
 * after the other fails. It prints what they notice, and fails if that is more than the event allows.
 *
 * - EVENTS: a pattern for the names of the events. LANGUAGES: a list with commas.
 * - REVISIONS (100000): how many the volume gets, each with a request id, before Redis servers fail.
 * - NGINX=1: the programs call through nginx, with the settings of the manual.
 * - CHECKOUT: the libraries are those of this built checkout of version 0.4.0.
 * - ON=glusterfs: the replicas are on two hosts of that volume.
 * - SHORT=1: see `Trial.isShort`.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";
import { ROOT } from "../../scripts/test/files.js";
import { Driver } from "../conformance/driver.js";
import { languages } from "../conformance/languages.js";
import { MANUAL_SETTINGS, REPLICA_SETTINGS, startNginx } from "../conformance/nginx.js";
import { codeOf } from "../install/machine.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import type { Noticed } from "./caller.js";
import { EVENTS, SUCCESSIONS, UPGRADE } from "./events.js";
import { enterOwnNetwork, isInOwnNetwork } from "./network.js";
import { Site } from "./site.js";
import { BARE, type Limits, runEvent, runSuccessions, type Trial, violationsOf, WARM_UP } from "./trial.js";

const { env } = process;
const isBehindProxy = env.NGINX === "1";
const hasOldClients = Boolean(env.CHECKOUT);
const isShort = env.SHORT === "1";
const isSelected = ({ name }: { name: string }): boolean => new RegExp(env.EVENTS ?? "").test(name);
const events = EVENTS.filter(isSelected);
const successions = hasOldClients ? [] : SUCCESSIONS.filter(isSelected);
const say = (line: string) => process.stdout.write(`${line}\n`);
const inCheckout = (word: string): string => word.replace(path.resolve(ROOT), path.resolve(env.CHECKOUT || ROOT));

env.SAFEFILE_TEST_LANGUAGES = env.LANGUAGES || "typescript,go,python,java,rust";
const clients = languages();
// The builds need the network of the host.
if (!isInOwnNetwork)
  for (const { build, cwd } of clients)
    if (build)
      execFileSync(build[0]!, build.slice(1).map(inCheckout), { cwd: inCheckout(cwd), stdio: ["ignore", 2, 2] });
enterOwnNetwork();

function startDriver(language: string, cleanup: Cleanup): Driver {
  const { driver, cwd } = clients.find(({ name }) => name === language)!;
  return new Driver(driver.map(inCheckout), inCheckout(cwd), cleanup);
}

async function setUp(cleanup: Cleanup): Promise<Trial> {
  const config = { ...(isBehindProxy && REPLICA_SETTINGS), ...(isShort && { drainMs: 2_000 }) };
  const site = await Site.start(cleanup, config, events.includes(UPGRADE));
  const drivers = new Map(clients.map(({ name }) => [name, startDriver(name, cleanup)]));
  const bare = [
    ".tools/python/venv/bin/python",
    "test/availability/bare_stubs.py",
    codeOf("docs/production.md", "loadBalancingConfig").replace(isBehindProxy ? /.*healthCheckConfig.*/ : "", ""),
  ];
  drivers.set(BARE, new Driver(bare, ROOT, cleanup, { PYTHONPATH: "clients/python" }));
  const connection = isBehindProxy ? await behindNginx(site) : { addresses: site.addresses };
  return {
    site,
    drivers,
    connection,
    startDriver,
    isBehindProxy,
    hasOldClients,
    isShort,
  };
}

async function behindNginx({ cleanup, addresses }: Site): Promise<object> {
  const authority = new Authority(cleanup);
  const { cert: certificate, key } = authority.issue({ subject: "/CN=program" });
  const address = await startNginx(cleanup, MANUAL_SETTINGS, authority, addresses);
  return { addresses: [address], ca: authority.ca, certificate, key, serverName: "localhost" };
}

async function addRevisions(site: Site, count: number): Promise<void> {
  const writes = Array.from({ length: count }, (_, at) => ({ path: `history/${at % 10_000}`, data: `${at}` }));
  for await (const { error } of site.connect().writeMany(writes)) if (error) throw error;
}

function rowOf(all: readonly Noticed[]): string {
  const sum = (count: (each: Noticed) => number) => all.reduce((total, each) => total + count(each), 0);
  const longest = (pausesMs: number[]) => `${(Math.max(...pausesMs) / 1000).toFixed(1)} s`;
  const [slowest, slowestMs] = all.flatMap(({ pausesMs }) => [...pausesMs]).sort(([, a], [, b]) => b - a)[0]!;
  return [
    `${sum(({ failures }) => failures.length)} of ${sum(({ calls }) => calls)}`,
    sum(({ lostLocks }) => lostLocks),
    `${longest([slowestMs])} (${slowest})`,
    longest(all.map(({ pausesMs }) => pausesMs.get("create") ?? 0)),
    sum(({ gaps }) => gaps),
  ].join(" | ");
}

let violations = 0;

function complain({ site }: Trial, found: readonly string[]): void {
  violations += found.length;
  for (const line of found) say(`VIOLATION ${line}`);
  if (found.length > 0) for (const replica of site.replicas) process.stderr.write(`${replica.logs().slice(-6_000)}\n`);
}

function report(trial: Trial, event: Limits, noticed: ReadonlyMap<string, Noticed>): void {
  say(`| ${event.name} | libraries | ${rowOf(clients.map(({ name }) => noticed.get(name)!))} |`);
  if (noticed.has(BARE)) say(`| | ${BARE} | ${rowOf([noticed.get(BARE)!])} |`);
  complain(
    trial,
    [...noticed].flatMap(([name, each]) => violationsOf(trial, event, name, each).map((what) => `${name}: ${what}`)),
  );
}

const cleanup = new Cleanup();
try {
  const trial = await setUp(cleanup);
  say("| event | programs | failed calls | lost locks | longest pause | for new paths | gaps of watches |");
  say("|---|---|---|---|---|---|---|");
  for (const event of events) {
    if (event === events.find(({ name }) => name.startsWith("Redis")))
      await addRevisions(trial.site, Number(env.REVISIONS ?? 100_000));
    if (event === events[0] && !trial.isShort) await runEvent(trial, WARM_UP);
    const noticed = await runEvent(trial, event);
    report(trial, event, noticed);
  }
  for (const event of successions) report(trial, event, await runSuccessions(trial, event));
} finally {
  await cleanup.end();
}
const count = events.length + successions.length;
say(`${count} events, ${violations} violations`);
process.exit(violations > 0 || count === 0 ? 1 : 0);
