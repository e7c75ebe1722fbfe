/** `make bench CASE=share`: what damage to a large share costs, beside restic. bench/README.md has its variables. */
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { MEMORY_BYTES_DEFAULT } from "../../services/memory/budget.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { type Figures, run } from "../contenders/job.js";
import { median } from "../load.js";
import { digits, ratioOf } from "../report.js";
import { Choice } from "../trees/choice.js";
import type { Cost } from "../trees/rows.js";
import { progressOf } from "../trees/served.js";
import { resticRound } from "./restic-round.js";
import { isDamageWanted, SHARE_ROWS, type ShareRow } from "./rows.js";
import { FILE_BYTES, Share } from "./share.js";
import { ShareRound } from "./share-round.js";
import { ShareSite } from "./share-site.js";

const NAMES = Object.keys(SHARE_ROWS) as ShareRow[];
const choice = new Choice("share", NAMES, {
  files: 300_000,
  rounds: 1,
  rows: () => NAMES.filter((row) => row !== "export" && row !== "purge"),
});
const { files, wanted } = choice;
const restic = await choice.restic();

interface Measured {
  readonly own: Map<ShareRow, Cost>;
  readonly peer: Map<ShareRow, Figures>;
  readonly notes: readonly string[];
}

const inSnapshots = (own: Measured["own"], row: ShareRow): number =>
  own.get(row)!.replicaSeconds / own.get("snapshot")!.replicaSeconds;

/** Each round has a new volume and a new replica. */
async function measure(cleanup: Cleanup, directory: string): Promise<Measured> {
  const share = new Share(path.join(directory, "volume/share"), files);
  share.write();
  const own: Measured["own"] = new Map();
  const peer: Measured["peer"] = new Map();
  for await (const [row, cost] of restic ? resticRound(restic, share, directory, wanted) : []) {
    peer.set(row, cost);
    console.error(
      `${restic?.version}, ${row}: ${digits(cost.seconds)} s, processor ${digits(cost.processorSeconds)} s`,
    );
  }
  const site = await ShareSite.start({ cleanup, directory });
  const round = new ShareRound(site, share, directory, (row, cost) => {
    own.set(row, cost);
    console.error(`${row}: ${progressOf(cost, files)}, ${digits(inSnapshots(own, row))} first snapshots`);
  });
  await round.run(wanted, process.env.MERGE !== "0");
  const { packs } = round;
  const notes = [
    isDamageWanted(wanted) ? `Another program overwrites ${share.damaged.toLocaleString("en")} of them.` : "",
    packs
      ? `After the snapshots, ${packs.before} packs were merged into ${packs.after}, and the replica was restarted.`
      : "The packs were not merged first.",
  ];
  return { own, peer, notes };
}

function lineOf(row: ShareRow, rounds: readonly Measured[]): string {
  const costs = rounds.map(({ own }) => own.get(row)!);
  const peers = rounds.flatMap(({ peer }) => peer.get(row) ?? []);
  const replicaSeconds = median(costs.map((cost) => cost.replicaSeconds));
  const ofPeer = (figure: keyof Figures): string => digits(median(peers.map((cost) => cost[figure])));
  const cells = [
    SHARE_ROWS[row],
    `${digits(median(costs.map(({ seconds }) => seconds)))} s`,
    peers.length > 0 ? `${ofPeer("seconds")} / ${ofPeer("processorSeconds")} s` : "",
    peers.length > 0 ? ratioOf(costs.map(({ seconds }, at) => seconds / peers[at]!.seconds)) : "",
    `${digits(replicaSeconds)} s`,
    `${digits((1e6 * replicaSeconds) / files)} µs`,
    digits(median(rounds.map(({ own }) => inSnapshots(own, row)))),
    `${digits(Math.max(...costs.map(({ peakMiB }) => peakMiB)))} MiB`,
  ];
  return `| ${cells.join(" | ")} |`;
}

const COLUMNS = [
  ...["work", "time", "restic: time / processor", "ratio (lowest–highest)"],
  ...["replica's processor", "for each file", "in first snapshots", "replica's peak RSS"],
];

const base = await mkdtemp(path.join(process.env.SAFEFILE_BENCH_DIR ?? tmpdir(), "safefile-bench-"));
try {
  const rounds: Measured[] = [];
  for (let number = 1; number <= choice.rounds; number++) {
    const cleanup = new Cleanup();
    rounds.push(await measure(cleanup, path.join(base, `${number}`)).finally(() => cleanup.end()));
  }
  const [{ own, notes }] = rounds as [Measured];
  await choice.report({
    title: `Share of ${files.toLocaleString("en")} files`,
    directory: base,
    peers: restic ? [restic.version] : [],
    notes: [`The replica has ${MEMORY_BYTES_DEFAULT / 2 ** 20} MiB, and the files ${FILE_BYTES} bytes each.`, ...notes],
    columns: COLUMNS,
    lines: [...own.keys()].map((row) => lineOf(row, rounds)),
  });
} finally {
  await run({ command: ["rm", "-rf", base] });
}
