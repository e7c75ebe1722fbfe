/**
 * `make availability`: programs with default settings work at three replicas and three Redis servers, while one part
 * after the other fails. It prints what they notice, and fails if that is more than the event allows.
 *
 * - EVENTS: a pattern for the names of the events. LANGUAGES: a list with commas.
 * - REVISIONS (100000): how many the volume gets, each with a request id, before Redis servers fail.
 * - NGINX=1: the programs call through nginx, with the settings of the manual.
 * - ON=glusterfs: the replicas are on two hosts of that volume.
 * - PROMETHEUS=1: a Prometheus with the shipped rules scrapes the run, and outages last until their alerts fire. That
 *   adds about half an hour. With a higher number, such as 20, the times in the rules are divided by it.
 * - SHORT=1: see `Trial.isShort`.
 */
import { execFileSync } from "node:child_process";
import { ROOT } from "../../scripts/test/files.js";
import { Driver } from "../conformance/driver.js";
import { languages } from "../conformance/languages.js";
import { MANUAL_SETTINGS, REPLICA_SETTINGS, startNginx } from "../conformance/nginx.js";
import { codeOf } from "../install/machine.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import type { Noticed } from "./caller.js";
import { EVENTS, SUCCESSIONS } from "./events.js";
import { Names } from "./names.js";
import { enterOwnNetwork, isInOwnNetwork } from "./network.js";
import { OUTAGES } from "./outages.js";
import { PLATFORM_EVENTS } from "./platform-events.js";
import { Prometheus } from "./prometheus.js";
import { Site } from "./site.js";
import { BARE, type Limits, runEvent, runSuccessions, type Trial, violationsOf, WARM_UP } from "./trial.js";

const { env } = process;
const isBehindProxy = env.NGINX === "1";
const isShort = env.SHORT === "1";
const rulesSpeed = Number(env.PROMETHEUS || 0);
const isSelected = ({ name }: { name: string }): boolean => new RegExp(env.EVENTS ?? "").test(name);
const events = [...EVENTS, ...PLATFORM_EVENTS].filter((event) => isSelected(event) && !(event.reach && isBehindProxy));
const successions = SUCCESSIONS.filter(isSelected);
const outages = rulesSpeed > 0 ? OUTAGES.filter(isSelected) : [];
const say = (line: string) => process.stdout.write(`${line}\n`);

env.SAFEFILE_TEST_LANGUAGES = env.LANGUAGES || "typescript,go,python,java,rust";
const clients = languages();
// A missing program fails now, and not in the middle of the run.
if (events.some(({ reach }) => reach === "balancer")) execFileSync("haproxy", ["-v"]);
// The builds need the network of the host.
if (!isInOwnNetwork)
  for (const { build, cwd } of clients)
    if (build) execFileSync(build[0]!, build.slice(1), { cwd, stdio: ["ignore", 2, 2] });
enterOwnNetwork();
// The names of the trial are its own, and no proxy can be reached from its network.
for (const name of Object.keys(env)) if (/^(https?|grpc|all)_proxy$/i.test(name)) delete env[name];

function startDriver(language: string, cleanup: Cleanup): Driver {
  const { driver, cwd } = clients.find(({ name }) => name === language)!;
  return new Driver(driver, cwd, cleanup);
}

async function setUp(cleanup: Cleanup): Promise<Trial> {
  const options = { names: await Names.mount(cleanup), hasMetrics: rulesSpeed > 0 };
  const config = { ...(isBehindProxy && REPLICA_SETTINGS), ...(isShort && { drainMs: 2_000 }) };
  const site = await Site.start(cleanup, config, options);
  const prometheus = rulesSpeed > 0 ? await Prometheus.start(cleanup, site.metricsAddresses, rulesSpeed) : undefined;
  const drivers = new Map(clients.map(({ name }) => [name, startDriver(name, cleanup)]));
  const bare = [
    ".tools/python/venv/bin/python",
    "test/availability/bare_stubs.py",
    codeOf("docs/programs.md", "loadBalancingConfig").replace(isBehindProxy ? /.*healthCheckConfig.*/ : "", ""),
  ];
  drivers.set(BARE, new Driver(bare, ROOT, cleanup, { PYTHONPATH: "clients/python" }));
  const connection = isBehindProxy ? await behindNginx(site) : { addresses: site.addresses };
  return { site, drivers, connection, startDriver, prometheus, isBehindProxy, isShort };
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

function complain({ site, prometheus }: Trial, ofPrograms: readonly string[] = []): void {
  const found = [...ofPrograms, ...(prometheus?.violations.splice(0) ?? [])];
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

async function runOutages(trial: Trial, prometheus: Prometheus): Promise<void> {
  for (const { alerts, happen } of outages) {
    await prometheus.untilEnded(alerts);
    await happen(trial.site, () => prometheus.untilFiring(alerts), prometheus);
    await trial.site.untilHealthy();
    // A restart of the replicas would hide an alert that does not end by itself.
    await prometheus.untilEnded(alerts);
  }
  await prometheus.untilEnded();
  say(`alerts that have fired: ${(await prometheus.fired()).join(", ")}`);
  complain(trial);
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
    if (event.alerts) await trial.prometheus?.untilEnded(event.alerts);
    report(trial, event, noticed);
  }
  for (const event of successions) report(trial, event, await runSuccessions(trial, event));
  if (trial.prometheus) await runOutages(trial, trial.prometheus);
} finally {
  await cleanup.end();
}
const count = events.length + successions.length + outages.length;
say(`${count} events, ${violations} violations`);
process.exit(violations > 0 || count === 0 ? 1 : 0);
