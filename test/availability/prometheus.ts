import { readFile, rename, writeFile } from "node:fs/promises";
import { ROOT } from "../../scripts/test/files.js";
import { until } from "../../services/model/async/waiting.js";
import type { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startDaemon } from "./daemon.js";

const ADDRESS = "127.0.4.2:9090";
/** Longer than any of the expected alerts takes to begin or to end, by the shipped rules. */
const RULES_MS_MAX = 17 * 60_000;
/** How long the replicas take to notice a change, and to report it. */
const NOTICE_MS_MAX = 60_000;

/** Divides the times in the rules: `for`, ranges, and the ages of incidents. */
const faster = (rules: string, speed: number): string =>
  rules
    .replace(
      /(?<=for: |\[|offset )(\d+)([mh])\b/g,
      (_, count, unit) => `${Math.ceil((count * (unit === "m" ? 60 : 3600)) / speed)}s`,
    )
    .replace(/(?<=time\(\) - .* < )\d+/g, (seconds) => `${Number(seconds) / speed}`);

/** A real Prometheus with the shipped rules. It finds the replicas by service discovery. */
export class Prometheus {
  /** The alerts that have not begun or ended when they should. */
  readonly violations: string[] = [];

  private constructor(
    private readonly directory: string,
    private readonly msMax: number,
  ) {}

  static async start(cleanup: Cleanup, targets: readonly string[], speed: number): Promise<Prometheus> {
    const directory = await tempDir(cleanup);
    const prometheus = new Prometheus(directory, NOTICE_MS_MAX + RULES_MS_MAX / speed);
    const rules = await readFile(`${ROOT}/deploy/monitoring/alerts.yaml`, "utf8");
    const config = {
      global: { scrape_interval: "5s", evaluation_interval: "1s" },
      rule_files: ["alerts.yaml"],
      scrape_configs: [{ job_name: "safefile", file_sd_configs: [{ files: ["targets.json"] }] }],
    };
    await writeFile(`${directory}/alerts.yaml`, speed === 1 ? rules : faster(rules, speed));
    await writeFile(`${directory}/config.yaml`, JSON.stringify(config));
    await prometheus.discover(targets);
    const files = [`--config.file=${directory}/config.yaml`, `--storage.tsdb.path=${directory}/data`];
    await startDaemon(cleanup, ADDRESS, "prometheus", [...files, `--web.listen-address=${ADDRESS}`]);
    const isScraping = async () => (await query("up == 1").catch(() => [])).length === targets.length;
    if (!(await until({ pauseMs: 200, msMax: NOTICE_MS_MAX }, isScraping)))
      throw new Error("Prometheus scrapes nothing");
    return prometheus;
  }

  async discover(targets: readonly string[]): Promise<void> {
    await writeFile(`${this.directory}/draft`, JSON.stringify([{ targets }]));
    await rename(`${this.directory}/draft`, `${this.directory}/targets.json`);
  }

  async untilFiring(expected: readonly string[]): Promise<void> {
    await this.untilNone("does not fire", async () => {
      const firing = await alertsIn('ALERTS{alertstate="firing"}');
      return expected.filter((name) => !firing.includes(name));
    });
  }

  /** Waits until these alerts, or by default all, are neither firing nor pending. */
  async untilEnded(names: readonly string[] = [".+"]): Promise<void> {
    await this.untilNone("does not end", () => alertsIn(`ALERTS{alertname=~"${names.join("|")}"}`));
  }

  fired(): Promise<string[]> {
    return alertsIn('max_over_time(ALERTS{alertstate="firing"}[1d])');
  }

  private async untilNone(what: string, left: () => Promise<string[]>): Promise<void> {
    if (await until({ pauseMs: 500, msMax: this.msMax }, async () => (await left()).length === 0)) return;
    for (const name of await left()) this.violations.push(`${name} ${what}`);
  }
}

async function query(query: string): Promise<{ metric: { alertname: string } }[]> {
  const response = await fetch(`http://${ADDRESS}/api/v1/query?${new URLSearchParams({ query })}`);
  return JSON.parse(await response.text()).data.result;
}

const alertsIn = async (series: string): Promise<string[]> =>
  (await query(`count by (alertname) (${series})`)).map(({ metric }) => metric.alertname).sort();
