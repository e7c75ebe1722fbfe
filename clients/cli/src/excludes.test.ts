import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, test } from "node:test";
import type { CommandContext } from "./command-context.js";
import { excludesOf } from "./excludes.js";

const dir = mkdtempSync(path.join(tmpdir(), "safefile-excludes-"));
after(() => rmSync(dir, { recursive: true, force: true }));
const warnings: string[] = [];
const context = {
  signal: new AbortController().signal,
  output: { doubt: (_: string, note: string) => warnings.push(note) },
} as unknown as CommandContext;
const root = { path: "", local: `${dir}/tree` };

const FILES = [".env", "a/.env", "a/b/c.o", "a/b/keep.o", "a/x/b/d", "a/x/y/b/e", "up/p", "a/up/p", "-\\c", "#f", "!g"];
for (const file of FILES) {
  mkdirSync(path.dirname(`${dir}/tree/${file}`), { recursive: true });
  writeFileSync(`${dir}/tree/${file}`, "");
}
const ENTRIES = readdirSync(`${dir}/tree`, { recursive: true, encoding: "utf8" }).sort();

function write(...files: (string | Buffer)[]): string[] {
  for (const [at, content] of files.entries()) writeFileSync(`${dir}/rules${at}`, content);
  return files.map((_, at) => `${dir}/rules${at}`);
}

async function takenBy(excludeFrom: string[], exclude: string[] = []): Promise<string[]> {
  const isExcluded = await excludesOf(context, root, { excludeFrom, exclude });
  return ENTRIES.filter((entry) => !isExcluded(entry, statSync(`${dir}/tree/${entry}`).isDirectory()));
}

test("a file of rsync excludes what rsync excludes", { skip: spawnSync("rsync").error && "needs rsync" }, async () => {
  const cases = [
    ["- /up/\n- .env\n"],
    ["; note\n# note\n+ keep.o\n*.o\r\n- up/p\r"],
    ["+ */\n+ *.o\n- *\n"],
    ["+ /a/\n+ /a/x/***\n- *\n"],
    ["up/***\nb/c.o\n"],
    ["- a/**/b\n"],
    ["- /a**e\n- **/up\n- **.o\n"],
    ["- /**/p\n- x/**\n"],
    ["- a\n!\n- -\\c\n- #f\n- !g\n"],
    ["+ a/.env\n", "- .env\n- /*/b/\n"],
  ];
  for (const files of cases) {
    const names = write(...files);
    const options = names.map((name) => `--exclude-from=${name}`);
    const listed = spawnSync("rsync", ["-rn", "--out-format=%n", ...options, `${dir}/tree/`, `${dir}/none`]);
    const lines = listed.stdout.toString().split(/\/?\n/);
    const wanted = ENTRIES.filter((entry) => lines.includes(entry));
    assert(wanted.length > 0 && wanted.length < ENTRIES.length, `${files}: ${listed.stderr}`);
    assert.deepEqual(await takenBy(names), wanted, JSON.stringify(files));
  }
});

test("a byte-order mark, line ends and comments make no difference", async () => {
  const wanted = ENTRIES.filter((entry) => !/^up|\.env$/.test(entry));
  for (const [first, second] of [
    ["/up/", ".env"],
    ["- /up/", "- .env"],
  ]) {
    for (const content of [
      `\ufeff${first}\r\n\r\n${second}`,
      `${first}\r${second}  \r`,
      `${first}\n\ufeff${second}\n`,
      Buffer.from(`# größe\n${first}\n${second}\n`, "latin1"),
    ])
      assert.deepEqual(await takenBy(write(content)), wanted, JSON.stringify(content));
    assert.deepEqual(await takenBy([], [first!, second!]), wanted);
  }
});

test("a file in UTF-16 is refused, since none of its patterns would match", async () => {
  await assert.rejects(takenBy(write(Buffer.from("\ufeff.env\r\n", "utf16le"))), /rules0 .* not in UTF-8/);
});

test("a line that would silently match nothing is refused, with its place", async () => {
  for (const line of ["P /up/", "protect /up", ":- .gitignore", "-/ /etc", "- ./up", "-  up", "- ", "!up"])
    await assert.rejects(takenBy(write(`- .env\n${line}\n`)), /rules0, line 2: .* Nothing was done/, line);
  await assert.rejects(takenBy(write("P /up/\n")), /filter rule of rsync/);
  await takenBy(write("P\\ /up\nshow notes.txt\n\\- a\n"));
});

test("no line of a .gitignore is refused, and the name Icon of macOS matches in both spellings", async () => {
  for (const icon of ["Icon\r\r", "Icon[\r]"]) {
    const lines = ["*.o", "!", "!keep.o", "up/***", "./a/*", "../b", "P /c", "[z-a]", "[[:odd:]]", "gr\xfcn", icon, ""];
    writeFileSync(`${dir}/.gitignore`, lines.join("\n"), "latin1");
    const isExcluded = await excludesOf(context, root, { excludeFrom: [`${dir}/.gitignore`], deleteExtra: true });
    const excluded = ["c.o", "up/p", "a/b", "z", "gr\ufffdFC\ufffdn", "Icon\ufffd0D\ufffd"];
    assert.deepEqual(
      [...excluded, "keep.o", "b", "Icon"].filter((each) => isExcluded(each, false)),
      excluded,
    );
  }
});

test("a line of another tool is refused, and only named in a file of git", async () => {
  for (const line of ["~/up", "$HOME/up", "sh:up", "(?i)up", "^up$", "*.{a,b}", "a\\b", '"up"', "up # why", " up"]) {
    const text = `$RECYCLE.BIN/\n~$*\n\\#*\\#\n/tmp/a\n${line}\n`;
    await assert.rejects(takenBy(write(text)), /line 5: .* Nothing was done/);
    warnings.length = 0;
    writeFileSync(`${dir}/.gitignore`, text);
    await takenBy([`${dir}/.gitignore`]);
    assert.match(warnings.join("\n"), /^Warning: .*line 5: .*$/, line);
  }
});

test("a line that has no other spelling is named, and refused by a command that deletes", async () => {
  warnings.length = 0;
  const excludeFrom = write("../up\n");
  await takenBy(excludeFrom);
  assert.match(warnings.join("\n"), /^Warning: .*line 1: .*$/);
  await assert.rejects(excludesOf(context, root, { excludeFrom, deleteExtra: true }), /line 1: .* Nothing was done/);
});

test("a line with a path of the host is refused, with the pattern that it means", async () => {
  await assert.rejects(takenBy(write(`${dir}/tree/up\n`)), /line 1: .* write \/up\. Nothing was done/);
});
