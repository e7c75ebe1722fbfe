/** Types the examples of the README and the manual in their order, in one directory, as a reader does. */
import assert from "node:assert/strict";
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import test from "node:test";
import { type Program, startCommand } from "../demo/program.js";
import { Cleanup } from "../support/cleanup.js";
import { MAIN } from "../support/cli.js";
import { tempVolume } from "../support/volume.js";
import { chapters, type Example, examplesOf } from "./examples.js";
import { BASH, codeOf, type Location, outside, ROOT, shell } from "./machine.js";

const README_LINES_MAX = 130;
const ID = "[0-9A-Z]{26}";

/** Where a reader finds each word in capitals: a command, and the first match in its output. */
const VALUES: Readonly<Record<string, readonly [string, string]>> = {
  GOOD_SNAPSHOT: ["safefile incidents --unresolved", "before-[^ ]+"],
  INCIDENT_ID: ["safefile incidents --unresolved", ID],
  PLAN_ID: ["safefile jobs", ID],
  JOB_ID: ["safefile jobs", ID],
  OPERATION_ID: ["safefile log share -n 1", `${ID}\\.[0-9]+`],
};

/** What must hold after the example with these words, by what the text around it says. */
const RESULTS: Readonly<Record<string, string>> = {
  "restore hello.txt": "grep -qx 'good words' data/hello.txt",
  "safefile restore old.txt": "grep -qx precious data/old.txt",
  "restore team/notes.txt": "grep -qx first data/team/notes.txt",
  "close-incident": "grep -qx 'week 150' data/share/reports/150.csv; ! grep -rq encrypted data/share",
  "restore share/reports/7.csv": "grep -qx 'week 7' data/share/reports/7.csv",
  "apply-plan": "grep -qx 'week 8' data/share/reports/8.csv data/scratch/reports/8.csv",
  "undo --label": "grep -qx first data/team/notes.txt; test -e data/share/reports/200.csv",
  "--strip-components": "diff -r data/copy/reports data/share/reports",
  "releases www --back": "grep -qx one data/www/index.html",
  "purge conf/app.env": "! safefile cat conf/app.env --revision 1",
  "rm -rf data": "grep -qx one data/www/index.html; safefile cat team/notes.txt --revision 2 | grep -qx second",
};

/** A line that serves the practice volume until the reader stops it. */
const SERVES = /^(.*)\b(safefile-server data\b.*)\n/m;
const isRun = ({ mark }: Example): boolean => mark === undefined || mark === "before: stop";
const read = (file: string): string => readFileSync(`${ROOT}/${file}`, "utf8");

/** A reader with two terminals: one for the server, and one for all other commands. */
class Reader {
  private server: Program | undefined;

  constructor(
    private readonly cleanup: Cleanup,
    readonly place: Location,
  ) {}

  async type({ mark, code }: Example): Promise<void> {
    const serving = SERVES.exec(code);
    if (mark || serving) await this.stop();
    const script = code.replace(SERVES, "").replace(/\b[A-Z]+_(?:ID|SNAPSHOT)\b/g, (word) => {
      const [command, pattern] = VALUES[word] ?? assert.fail(`VALUES lacks ${word}`);
      return `"$(${command} | grep -oE '${pattern}' | sed -n 1p)"`;
    });
    await shell(`trap 'echo "failed: $BASH_COMMAND" >&2' ERR\n${script}`, this.place);
    if (serving) await this.serve(`${serving[1]}exec ${serving[2]}`);
  }

  async serve(line: string): Promise<void> {
    const script = line.replace(/127\.0\.0\.1:\d+/, "127.0.0.1:0");
    this.server = startCommand(this.cleanup, [...BASH, script], this.place);
    [, this.place.env.SAFEFILE_ADDRESS] = await this.server.waitFor(/^Safefile is ready at (\S+)\. /m);
  }

  async stop(): Promise<void> {
    this.server?.signal("SIGTERM");
    assert.equal((await this.server?.exited) ?? 0, 0, this.server?.output());
    this.server = undefined;
  }
}

async function newReader(cleanup: Cleanup): Promise<Reader> {
  const home = await tempVolume(cleanup);
  const bin = `${home}/bin`;
  const cwd = `${home}/practice`;
  for (const each of [bin, cwd]) mkdirSync(each);
  const programs = { safefile: MAIN, "safefile-server": `${ROOT}/dist/services/server/main.js` };
  for (const [name, main] of Object.entries(programs))
    writeFileSync(`${bin}/${name}`, `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`, { mode: 0o755 });
  symlinkSync(`${ROOT}/node_modules`, `${home}/node_modules`);
  const env = { ...outside(), SAFEFILE_LISTEN: "127.0.0.1:0", HOME: home, PATH: `${bin}:${process.env.PATH}` };
  return new Reader(cleanup, { cwd, env });
}

test("the README stays short, and lists each chapter", () => {
  assert.ok(read("README.md").trimEnd().split("\n").length <= README_LINES_MAX);
  const others = globSync("docs/*.md", { cwd: ROOT }).filter((page) => !chapters().includes(page));
  assert.deepEqual(others.sort(), ["docs/cli.md", "docs/configuration.md"]);
});

test("the reference lists each of its pages, and leaves the examples on the practice volume to the chapters", () => {
  const index = read("docs/reference/README.md");
  for (const page of globSync("*.md", { cwd: `${ROOT}/docs/reference` })) {
    assert.ok(page === "README.md" || index.includes(`](${page})`), `${page} is not listed`);
    assert.deepEqual(examplesOf(`docs/reference/${page}`).filter(isRun), []);
  }
});

test("a reader who only calls the API meets no capture", () => {
  for (const page of ["README.md", "docs/programs.md", "docs/coordination.md"])
    assert.doesNotMatch(read(page), /captur/i, page);
});

test("an example that does not run here names the test that reads it, or a reason", () => {
  const pages = ["README.md", ...chapters(), ...globSync("docs/reference/*.md", { cwd: ROOT })];
  for (const { page, mark = "" } of pages.flatMap(examplesOf).filter((each) => !isRun(each))) {
    const [, file] = /^(?:tested by (\S+)|not run: .+)$/.exec(mark) ?? assert.fail(`${page} has the mark "${mark}"`);
    if (file) assert.ok(read(file).includes(page), `${file} does not read ${page}`);
  }
});

test("the examples work in their order", { timeout: 15 * 60_000 }, async (t) => {
  const reader = await newReader(Cleanup.of(t));
  const [start, ...later] = chapters().flatMap(examplesOf).filter(isRun);
  const examples = [start!, ...examplesOf("README.md").filter(isRun), ...later];
  const unmet = new Set(Object.keys(RESULTS));
  for (const example of examples)
    await t.test(`${example.page}: ${example.code.replace(/\s*[#\n][\s\S]*/, "")}`, async () => {
      await reader.type(example);
      for (const words of [...unmet].filter((each) => example.code.includes(each))) {
        unmet.delete(words);
        await assert.doesNotReject(shell(RESULTS[words]!, reader.place), `after "${words}"`);
      }
    });
  assert.deepEqual([...unmet], []);

  // The last example has stopped the server for a repair.
  await reader.serve("exec safefile-server data");
  const program = codeOf(start!.page, "SafefileClient").replace("127.0.0.1:7420", reader.place.env.SAFEFILE_ADDRESS!);
  writeFileSync(`${reader.place.cwd}/try.mjs`, program);
  assert.equal(await shell("node try.mjs; cat data/team/notes.txt", reader.place), "first\nthird\n");
});
