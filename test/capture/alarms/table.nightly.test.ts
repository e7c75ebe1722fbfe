/**
 * Ordinary work and accidents on a share of real files, with the default settings: this project's sources, their
 * compiled form, and the manual's pictures. The labels are model-labelled.
 * docs/reference/alarms.md names the work that raises an alarm.
 */
import assert from "node:assert/strict";
import { createCipheriv, randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { plant } from "../engine/fixture.js";
import { alarmFixture, DAY_MS } from "./fixture.js";

const PROJECT = path.resolve(import.meta.dirname, "../../../..");
const GIT = "git -C src --git-dir=$PWD.git --work-tree=. -c user.name=test -c user.email=test@example.org";
/** The files of each of six folders. One folder is more than `alarmFilesMin`, and less than a fifth. */
const EACH = 110;

const filesIn = (directory: string, glob = "*/*"): string[] =>
  fs
    .globSync(glob, { cwd: directory })
    .sort()
    .map((name) => path.join(directory, name));

function shareOf(): Record<string, Buffer> {
  const sources = filesIn(PROJECT, "services/**/*.ts").map((file) => fs.readFileSync(file));
  const compiled = filesIn(PROJECT, "dist/services/**/*.js");
  const pictures = filesIn(PROJECT, "docs/console/*.png").map((file) => fs.readFileSync(file));
  const share: Record<string, Buffer> = {};
  for (let at = 0; at < EACH; at++) {
    share[`src/${at}.ts`] = sources[at]!;
    share[`build/${at}.js`] = fs.readFileSync(compiled[at]!);
    share[`alice/${at}.txt`] = sources[EACH + at]!;
    share[`bob/${at}.txt`] = sources[2 * EACH + at]!;
    share[`photos/${at}.png`] = Buffer.concat([pictures[at % pictures.length]!, Buffer.from(`${at}`)]);
    share[`logs/${at}.log`] = Buffer.from(`127.0.0.1 - - "GET /page/${at} HTTP/1.1" 200\n`.repeat(50 + at));
  }
  return share;
}

const encrypted = (bytes: Buffer): Buffer =>
  createCipheriv("aes-128-ctr", randomBytes(16), randomBytes(16)).update(bytes);
const encrypt = (file: string): void => fs.writeFileSync(file, encrypted(fs.readFileSync(file)));

function encryptStart(file: string): void {
  fs.writeFileSync(file, encrypted(fs.readFileSync(file).subarray(0, 4096)), { flag: "r+" });
}

function encryptBody(file: string): void {
  const bytes = fs.readFileSync(file);
  fs.writeFileSync(file, Buffer.concat([bytes.subarray(0, 8), encrypted(bytes.subarray(8))]));
}

function lock(file: string, name = `${file}.locked`): void {
  fs.writeFileSync(name, encrypted(fs.readFileSync(file)));
  fs.rmSync(file);
}

/** A script, or what happens to the files that were there at first. A capture follows each step. */
type Step = string | ((file: string, at: number) => unknown);

interface Row {
  readonly before?: string;
  readonly steps: readonly Step[];
  readonly pauseMs?: number;
  /** The message of its alarm. */
  readonly alarm?: RegExp;
}

/** Each day 2 % of the files, all over the share. */
const slowly = (act: (file: string) => void): Pick<Row, "steps" | "pauseMs"> => ({
  steps: Array.from({ length: 13 }, (_, day) => (file: string, at: number) => at % 50 === day && act(file)),
  pauseMs: DAY_MS,
});

const WORK: Record<string, Row> = {
  "a checkout": {
    before: `git init -q --bare $PWD.git; ${GIT} add .; ${GIT} commit -qm one
      sed -i s/const/let/ src/*; rm src/1?.ts; cp bob/2?.txt src; ${GIT} add -A; ${GIT} commit -qm two`,
    steps: [`${GIT} checkout -q HEAD~`, `${GIT} checkout -q -`],
  },
  "a build": {
    steps: [`${PROJECT}/node_modules/.bin/esbuild build/*.js --outdir=build --allow-overwrite --banner:js=//`],
  },
  "appends to all logs and sources": { steps: ["for f in logs/* src/*; do echo more >> $f; done"] },
  "log rotation": { steps: ["for f in logs/*; do mv $f $f.1; echo started > $f; done"] },
  "log rotation by copy and truncation": { steps: ["for f in logs/*; do echo x >> $f; cp $f $f.1; : > $f; done"] },
  "gzip of old logs": { steps: ["gzip logs/*"] },
  "a photo import": { steps: ["cp -r photos may; cp -r photos june"] },
  "folders moved": { steps: ["mkdir old; mv alice bob old"] },
  "folders copied, then deleted": { steps: ["mkdir old; cp -r alice bob old; rm -r alice bob"] },
  "a new suffix by renames": { steps: [(file) => fs.renameSync(file, `${file}.old`)] },
  "touch and chmod of everything": { steps: ["touch */*", "chmod 600 */*"] },
  "a formatter over all sources": { steps: [String.raw`sed -i 's/  /\t/g; s/;$//' src/*`] },
  "two weeks of edits": slowly(
    (file) => file.endsWith("png") || fs.writeFileSync(file, `new ${fs.readFileSync(file)}`),
  ),
  "a formatter, checkout or build that rewrites a fifth of the tree": {
    steps: [String.raw`sed -i 's/  /\t/g; s/;$//' src/* alice/*`],
    alarm: /no sign of encryption/,
  },
  "the deletion of a folder with 100 files": { steps: ["rm -r build"], alarm: /nearly all of \w+\/build is lost/ },
  "packing such a folder into an archive": { steps: ["tar czf logs.tgz --remove-files logs"], alarm: /deleted 110/ },
  "moving such a folder out of the tree": { steps: ["mv bob $PWD.bob"], alarm: /deleted 110/ },
};

const ACCIDENTS: Record<string, Row> = {
  "encryption in place": { steps: [encrypt], alarm: /rewritten 660 .* lost their file type.* stopped compressing/ },
  "encryption under a new suffix": { steps: [(file) => lock(file)], alarm: /deleted 660 .* new suffix \.locked/ },
  "encryption under random names": {
    steps: [(file) => lock(file, path.join(file, "..", randomBytes(8).toString("hex")))],
    alarm: /deleted 660/,
  },
  "encryption that keeps inode, size and time": {
    before: "touch -d @1000 */*",
    steps: [
      (file) => {
        encrypt(file);
        fs.utimesSync(file, 1000, 1000);
        fs.renameSync(file, `${file}.x`);
      },
    ],
    alarm: /new suffix \.x/,
  },
  "only the first 4 KiB of each file": { steps: [encryptStart], alarm: /lost their file type/ },
  "one folder of PDFs encrypted behind their headers": {
    before: "mkdir scans; for n in {0..109}; do (echo %PDF-1.4; cat bob/$n.txt src/$n.ts) > scans/$n.pdf; done",
    steps: [(file) => file.endsWith(".pdf") && encryptBody(file)],
    alarm: /scans stopped compressing/,
  },
  "photos encrypted behind their headers, under a new suffix": {
    steps: [
      (file) => {
        if (!file.endsWith(".png")) return;
        encryptBody(file);
        fs.renameSync(file, `${file}.locked`);
      },
    ],
    alarm: /110 files in \w+\/photos got another content under the new suffix \.locked/,
  },
  "captures in the middle of the attack": {
    steps: [
      [0, 1],
      [1, 60],
      [60, 300],
      [300, 660],
    ].map(
      ([from, to]) =>
        (file, at) =>
          at >= from! && at < to! && lock(file),
    ),
    pauseMs: 600_000,
    alarm: /deleted 660 and rewritten 0 of the 660 .* replaces the one before/,
  },
  "slow encryption": { ...slowly(encryptStart), alarm: /lost their file type/ },
  "slow truncation": { ...slowly((file) => fs.truncateSync(file)), alarm: /became empty/ },
  "one home encrypted": {
    steps: [(file) => file.includes("/bob/") && encrypt(file)],
    alarm: /110 files in \w+\/bob lost their file type.*nearly all of \w+\/bob is lost/,
  },
  "one home overwritten by a script": { steps: ["for f in bob/*; do echo oops > $f; done"], alarm: /bob is lost/ },
  "one home deleted": { steps: ["rm bob/1?.txt", "rm -r bob"], alarm: /deleted 110 .*bob is lost/ },
  truncation: { steps: ["truncate -s 0 */*"], alarm: /became empty/ },
  "zeros in all photos": { steps: ["shred -n 0 -z -x photos/*"], alarm: /photos lost their file type/ },
  "everything deleted": { steps: ["rm -r *"], alarm: /deleted 660/ },
};

test("work and accidents", { timeout: 600_000 }, async (t) => {
  const { root, clock, capture, alarmsOf, contentIn } = await alarmFixture(t, 100);
  const share = shareOf();
  const manual = fs.readFileSync(`${PROJECT}/docs/reference/alarms.md`, "utf8");
  for (const [index, [name, row]] of Object.entries({ ...WORK, ...ACCIDENTS }).entries())
    await t.test(`${name}: ${row.alarm ? "an" : "no"} alarm`, async () => {
      const tree = `share${index}`;
      clock.aheadMs = 0;
      plant(`${root}/${tree}`, share);
      await capture(tree, row.before);
      const files = filesIn(`${root}/${tree}`);
      for (const step of row.steps) {
        clock.aheadMs += row.pauseMs ?? 0;
        if (typeof step !== "string") files.forEach(step);
        await capture(tree, typeof step === "string" ? step : "");
      }
      const alarms = await alarmsOf(tree);
      assert.equal(alarms.length, row.alarm || name in ACCIDENTS ? 1 : 0, alarms[0]?.message);
      if (!row.alarm) return;
      assert.match(alarms[0]!.message, row.alarm);
      if (name in WORK) return assert(manual.includes(name), "the manual names it");
      for (const [file, bytes] of Object.entries(share))
        assert((await contentIn(alarms[0]!.snapshot, `${tree}/${file}`))?.equals(bytes), `the good state has ${file}`);
    });
});
