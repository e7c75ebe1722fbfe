/** Real logrotate beside two writers, a daemon that keeps the log open, and a script with `>>`. */
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import type { Cluster } from "../crash/cluster.js";

const run = promisify(execFile);
const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` };

export const whyNoLogrotate = spawnSync("logrotate", ["--version"], { env }).status !== 0 && "not installed: logrotate";

/** The directives of each way to rotate, and whether it can lose a line that any program writes meanwhile. */
export const WAYS = {
  create: { directives: "create", isLossy: false },
  compress: { directives: "create\ncompress", isLossy: true },
  delaycompress: { directives: "create\ncompress\ndelaycompress", isLossy: false },
  copytruncate: { directives: "copytruncate", isLossy: true },
} as const;

export interface Rotation {
  readonly cluster: Cluster;
  /** For logrotate's own files. */
  readonly scratch: string;
  readonly way: keyof typeof WAYS;
  readonly rotations: number;
  /** The two writers use `>>`, and not the service. */
  readonly isPlain: boolean;
  /** Where each writer's host sees a network volume. The daemon and the script then stay away. */
  readonly hosts?: readonly string[];
}

interface Line {
  readonly text: string;
  readonly revision: bigint | undefined;
  readonly hasMetRotation: boolean;
}

/** Checks that no line is repeated, and none lost that logrotate does not lose of any writer. Returns a summary. */
export async function rotationTrial(trial: Rotation): Promise<string> {
  const { cluster, scratch, way, rotations, isPlain, hosts } = trial;
  const name = `${way}-${isPlain ? "plain" : "service"}`;
  const [path, directory, config] = [`${name}/app.log`, `${cluster.volume}/${name}`, `${scratch}/${name}`];
  const file = `${directory}/app.log`;
  fs.mkdirSync(directory, 0o755);
  fs.writeFileSync(config, `${file} {\nrotate ${rotations}\n${WAYS[way].directives}\n}\n`, { mode: 0o644 });
  let daemon = fs.openSync(file, "a");
  const { uid, gid } = fs.statSync(`${cluster.volume}/.safefile`);
  for (const each of [directory, file]) fs.chownSync(each, uid, gid);
  // The other host may have cached the former owner.
  if (hosts) await sleep(1_200);
  const shell = async (text: string, to: string) => void (await run("sh", ["-c", 'echo "$0" >> "$1"', text, to]));
  const writer = (at: number) => async (text: string) => {
    if (isPlain) return await shell(text, `${hosts?.[at] ?? cluster.volume}/${path}`);
    const { result } = await cluster.clients[at]!.append(path, `${text}\n`, { inPlace: true });
    assert.ok(result.inPlace, `the log was replaced: ${result.warnings}`);
    return result.revision?.revision;
  };
  const others = {
    daemon: async (text: string) => void fs.writeSync(daemon, `${text}\n`),
    script: (text: string) => shell(text, file),
  };
  const writers = Object.entries({ first: writer(0), second: writer(1), ...(!hosts && others) });
  const lines = writers.map((): Line[] => []);
  /** Odd while logrotate runs. */
  let phase = 0;
  let isOn = true;
  const writing = Promise.all(
    writers.map(async ([who, write], at) => {
      while (isOn) {
        const [text, began] = [`${who} ${lines[at]!.length}`, phase];
        const revision = await write(text);
        lines[at]!.push({ text, revision, hasMetRotation: began % 2 === 1 || began !== phase });
        if (revision === undefined) await sleep(15);
      }
    }),
  );
  try {
    for (let rotation = 0; rotation < rotations; rotation++) {
      const counts = lines.map(({ length }) => length);
      while (lines.some(({ length }, at) => length < counts[at]! + 2)) await Promise.race([writing, sleep(5)]);
      phase++;
      // A writer may create the log before logrotate does, which then moves that file aside and complains.
      await run("logrotate", ["-f", "-s", `${config}.state`, config], { env }).catch((error: Error) =>
        assert.match(error.message, /already exists|File exists/),
      );
      if (way !== "copytruncate") {
        fs.closeSync(daemon);
        daemon = fs.openSync(file, "a");
      }
      // The other host may know the old file by the log's name for a second.
      if (hosts) await sleep(1_200);
      phase++;
    }
  } finally {
    isOn = false;
    await writing.finally(() => fs.closeSync(daemon));
  }
  // The mount may show an old size for as long.
  if (hosts) await sleep(1_200);
  const found = linesIn(directory);
  const kept = new Set(found);
  const summary = writers.map(
    ([who], at) => `${who} ${lines[at]!.filter(({ text }) => !kept.has(text)).length} of ${lines[at]!.length}`,
  );
  if (!isPlain) {
    const sent = new Set(lines.flat().map(({ text }) => text));
    assert.deepEqual(
      found.filter((text) => !sent.has(text)),
      [],
      "I2: lines are torn",
    );
    // A replica that stalls for longer than its lease counts as interrupted.
    if (!cluster.running.some(({ replica }) => replica.logs().includes("added bytes twice")))
      assert.equal(found.length, kept.size, "I5: lines are repeated");
    // logrotate moves all files aside that were in its way within an hour to one name.
    const isLossy = WAYS[way].isLossy || fs.readdirSync(directory).some((each) => each.endsWith(".backup"));
    for (const { text, revision, hasMetRotation } of lines.flat()) {
      assert.ok(kept.has(text) || (isLossy && hasMetRotation), `I1: "${text}" is in no file`);
      if (revision === undefined) continue;
      const { bytes } = await cluster.clients[0]!.readRevision(path, revision);
      assert.ok(Buffer.from(bytes).toString().endsWith(`${text}\n`), `I1: "${text}" is not in the history`);
    }
  }
  return `${name}: ${found.length - kept.size} repeated; lost: ${summary.join(", ")}`;
}

const linesIn = (directory: string): string[] =>
  fs.readdirSync(directory).flatMap((name) => {
    const bytes = fs.readFileSync(`${directory}/${name}`);
    return (name.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString().match(/.+/g) ?? [];
  });
