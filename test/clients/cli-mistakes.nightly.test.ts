/**
 * Each command that takes patterns or paths gets their mistaken forms, and neither changes nor copies a file. The commands
 * come from the command table, so a new one fails here until it has a row.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { dirname } from "node:path";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { collect } from "./fake-server.js";
import { commandTree, runHere } from "./in-process.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const dir = await tempDir(cleanup);

async function ends(code: number, line: string, cwd = dir): Promise<string> {
  process.chdir(cwd);
  const run = await runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address }).finally(() => process.chdir("/"));
  assert.equal(run.code, code, `${line}: ${run.stdout}${run.stderr}`);
  return run.stdout + run.stderr;
}

function write(file: string, text = "text"): string {
  fs.mkdirSync(dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
  return file;
}

/** All entries of the volume and of the local directory, and all that the service has recorded. */
async function state() {
  const entries = [volume, dir].flatMap((top) =>
    fs.globSync(`${top}/**`).map((path) => `${path} ${fs.lstatSync(path, { bigint: true }).ctimeNs}`),
  );
  const operations = (await collect(client.history.operations(""))).map(({ operationId }) => operationId);
  const snapshots = (await client.snapshots.list("")).map(({ name }) => name);
  const jobs = (await collect(client.restores())).length;
  return { entries: entries.sort(), operations, snapshots, jobs, schedules: await client.captures.schedules() };
}

const commands = commandTree().commands.flatMap((each) => (each.commands.length > 0 ? each.commands : each));
type Command = (typeof commands)[number];
const nameOf = (command: Command) => `${command.parent?.parent ? `${command.parent.name()} ` : ""}${command.name()}`;
const has = ({ options }: Command, flag: string) => options.some(({ long }) => long === flag);

for (const name of ["index.html", "secrets/db"]) {
  write(`${dir}/build/${name}`, "local");
  await client.write(`web/site/${name}`, "live");
}
await client.write("web/site/sub/other", "");
await client.snapshots.create("", "before");
await client.write("web/site/secrets/db", "newer", { labels: { by: "job" } });
write(`${volume}/web/site/secrets/uncaptured`);

/** A line of each command that takes patterns, for the tree web/site, and the local directory if it has one. */
const WITH_PATTERNS: Readonly<Record<string, readonly string[]>> = {
  put: ["put -r build web/site"],
  sync: ["sync build web/site --delete"],
  deploy: ["deploy build web/site --replace-directory"],
  get: ["get -r web/site build"],
  export: ["export web/site -o out.tar"],
  capture: ["capture web/site", "capture web/site --every 1h"],
  status: ["status web/site"],
  "snapshot create": ["snapshot create web/site new"],
  diff: ["diff web/site --from before"],
  restore: ["restore web/site --snapshot before --delete-extra", "restore web/site --snapshot before --to copy"],
  undo: ["undo web/site --label by=job"],
};

const MISTAKEN_PATTERNS = [
  ...["site/secrets", "/site/secrets", "web/site/secrets", "/web/site/secrets", `${volume}/web/site/secrets`].map(
    (pattern) => [pattern, /write \/secrets\b/] as const,
  ),
  ["site/*", /write \/\*, or/],
  ["**/site/secrets", /write \/secrets, or \*\*\/\[s\]ite\/secrets/],
  ["site/secrets/*.key", /write \/secrets\/\*\.key/],
  ["{secrets,keys}", /one line for each choice/],
  ["secrets\\db", /separates no directories/],
  ["~/secrets", /not expanded/],
] as const;

test("the spelling in a refusal keeps an exception one", async () => {
  const line = "sync build web/site --exclude *.key --exclude";
  assert.match(await ends(2, `${line} !site/secrets`), /write !\/secrets, or !\/\[s\]ite/);
  assert.match(await ends(2, `${line} ./secrets`), /write \/secrets\./);
});

test("each command refuses each mistaken pattern, in an option and in a file, and does nothing", async () => {
  const files = await tempDir(cleanup);
  const before = await state();
  const taking = commands.filter((each) => has(each, "--exclude") || has(each, "--include"));
  assert.deepEqual(taking.map(nameOf).sort(), Object.keys(WITH_PATTERNS).sort());
  for (const command of taking)
    for (const line of WITH_PATTERNS[nameOf(command)]!) {
      const local = line.includes("build") ? [["build/secrets", /write \/secrets\b/] as const] : [];
      for (const [pattern, says] of [...MISTAKEN_PATTERNS, ...local]) {
        const flags = [
          `--exclude ${pattern}`,
          `--exclude-from ${write(`${files}/git`, `*.tmp\n${pattern}\n`)}`,
          `--exclude-from ${write(`${files}/rsync`, `- *.tmp\n- ${pattern}\n`)}`,
          ...(has(command, "--include") ? [`--include ${pattern}`] : []),
        ];
        for (const flag of flags) assert.match(await ends(2, `${line} ${flag}`), says, `${line} ${flag}`);
      }
    }
  assert.deepEqual(await state(), before);
});

/** For each command that takes a path, its lines that change `PATH`. */
const CHANGES: Readonly<Record<string, readonly string[]>> = {
  put: [`put ${dir}/build/index.html PATH`, `put -r ${dir}/build PATH`, "put --run true PATH"],
  edit: ["edit PATH"],
  rm: ["rm -r PATH", "rm /web/site/index.html PATH"],
  rollback: ["rollback PATH 1"],
  append: [`append PATH ${dir}/build/index.html`],
  patch: ["patch PATH --edit 0:0:x"],
  mv: ["mv PATH /moved", "mv -f /web/site/index.html PATH"],
  adopt: ["adopt PATH name"],
  cp: ["cp -f /web/site/index.html PATH", "cp -r PATH /copy"],
  ln: ["ln -sf target PATH"],
  mkdir: ["mkdir PATH"],
  chmod: ["chmod 600 PATH"],
  attr: ["attr PATH --set a=b"],
  sync: [`sync ${dir}/build PATH --delete`],
  deploy: [`deploy ${dir}/build PATH --replace-directory`],
  releases: ["releases PATH --back"],
  import: [`import ${dir}/build/index.html PATH`],
  restore: [
    "restore PATH --snapshot before",
    "restore /web/site --snapshot before --to PATH",
    "restore PATH --dry-run",
  ],
  undo: ["undo PATH --label by=job"],
  unpin: ["unpin PATH 1"],
  retention: ["retention PATH --keep-last 1"],
  prune: ["prune PATH"],
  purge: ["purge -r PATH --yes"],
  unschedule: ["unschedule PATH"],
  tx: ["tx STEPS"],
};
/** These only add to the history. */
const STORES: typeof CHANGES = { capture: ["capture PATH"], "snapshot create": ["snapshot create PATH new"] };
const CHANGE_NOTHING =
  "audit,cat,diff,du,export,get,lock,locks,log,ls,pin,policy,snapshot list,stat,status,verify,watch";

test("each change refuses a relative path below the root, and a path of the host, and does nothing", async () => {
  const files = await tempDir(cleanup);
  const taking = commands.filter(
    (each) =>
      each.name() === "tx" ||
      each.registeredArguments.some((argument) => /^(paths?|source|target)$/.test(argument.name())) ||
      each.options.some(({ flags }) => flags.endsWith("<path>")),
  );
  const known = [...Object.keys({ ...CHANGES, ...STORES }), ...CHANGE_NOTHING.split(",")];
  assert.deepEqual(taking.map(nameOf).sort(), known.sort());

  await client.write(`${dir.slice(1)}/build/index.html`, "the volume has this path, and so has the host");
  const before = await state();
  const refusal = (line: string, path: string, cwd?: string) => {
    const steps = write(`${files}/steps`, JSON.stringify([{ action: "write", path, text: "" }]));
    return ends(2, line.replace("STEPS", steps).replace(/ PATH\b/, ` ${path}`), cwd);
  };
  const here = `${volume}/web/site/sub`;
  for (const line of Object.values(CHANGES).flat()) {
    // The first exists only at the root, the second only here, and the third nowhere.
    for (const path of ["web", "other", "new"])
      assert.ok(
        (await refusal(line, path, here)).includes(`/web/site/sub/${path} for the latter, or /${path} for`),
        line,
      );
    assert.match(await refusal(line, ".", here), /means the whole volume/);
  }
  for (const line of Object.values({ ...CHANGES, ...STORES }).flat())
    for (const path of [`${dir}/build/index.html`, "/etc/nothing-here", "~/out"])
      assert.match(await refusal(line, path), /lies outside the volume/, line);
  assert.deepEqual(await state(), before);
});

test("a pattern may begin with the name of a tree that has such a directory, or in a file of git", async () => {
  for (const name of ["app/build/a", "build/b", "key"]) write(`${dir}/app/${name}`);
  const sent = async (flag: string) =>
    (await ends(0, `put -r app app --dry-run ${flag}`)).match(/(?<=^would write app\/).*/gm)?.sort();
  assert.deepEqual(await sent("--exclude app/build --exclude app/*.o --exclude app/later"), ["build/b", "key"]);
  assert.match(await ends(2, "put -r app app --exclude app/key"), /write \/key, or \/\[a\]pp\/key for/);
  assert.equal((await sent("--exclude /[a]pp/key"))?.length, 3);
  assert.deepEqual(await sent(`--exclude-from ${write(`${dir}/.gitignore`, "app/key\napp/build\n")}`), [
    "build/b",
    "key",
  ]);
});

test("a deployed path, and the way into the volume, are names of the tree", async () => {
  await ends(0, "deploy build www");
  assert.match(await ends(2, "get -r www got --exclude www/secrets"), /write \/secrets\b/);
  const pattern = `${volume.slice(1)}/web/site/secrets`;
  assert.match(await ends(2, `status /web/site --exclude ${pattern}`, "/"), /write \/secrets\b/);
});

test("an absolute path is the volume's if the volume has its first name and the host lacks the path", async () => {
  await client.write("usr/ada/notes", "good");
  await ends(0, "put build/index.html /usr/ada/notes");
  await ends(0, "capture /usr/ada");
  await ends(0, "rm -r usr");
  await ends(0, "restore /usr/ada");
  await ends(0, "restore /usr/ada/notes --revision 1");
  assert.equal(await ends(0, "cat /usr/ada/notes"), "good");
  await ends(2, "rm -r /usr");
});

test("below the root, a proposed change has a path that works there", async () => {
  const here = `${volume}/web`;
  const [, line = ""] = /`safefile ([^`]*)`/.exec(await ends(0, "rm /web/site/index.html", here)) ?? [];
  await ends(0, line, here);
  assert.equal(fs.readFileSync(`${here}/site/index.html`, "utf8"), "live");
});

test("each copy of a tree names the links that lead out of it, and no others", async () => {
  const links = { "sub/model.bin": "../../blobs/a", absolute: "/srv/cache/b", "sub/within": "../file" };
  write(`${dir}/model/sub/file`);
  for (const [name, target] of Object.entries(links)) fs.symlinkSync(target, `${dir}/model/${name}`);
  const copies = async (line: string) => {
    const named = (await ends(0, line)).match(/(?<=is a link to )[^\s,]+(?=, which leads out)/g);
    assert.deepEqual(named?.sort(), ["../../blobs/a", "/srv/cache/b"], line);
  };
  for (const line of ["put -r model m/put", "sync model m/sync", "--json deploy model m/deploy"]) await copies(line);
  await ends(0, "snapshot create m/put links");
  for (const line of [
    "get -r m/put got-model",
    "cp -r m/put m/cp",
    "cp -r m/put m/batches --in-batches",
    "restore m/put --snapshot links --to m/restored",
    "export m/put -o model.tar",
    "import model.tar m/imported --strip-components 2",
  ])
    await copies(line);
});

test("restore puts a file into a --to that ends in a slash, and a tree at that path", async () => {
  const { operationId } = await client.write("into/a", "one");
  await client.write("into/a", "two");
  await ends(0, "restore into/a --revision 1 --to into/1/");
  await ends(0, `restore into/a --as-of-operation ${operationId} --to into/1/2/`);
  await ends(0, "rm into/a");
  await ends(0, "restore into/a --to into/3/");
  await ends(0, `restore into --as-of-operation ${operationId} --to tree/`);
  const texts = ["into/1/a", "into/1/2/a", "into/3/a", "tree/a"].map((each) => fs.readFileSync(`${volume}/${each}`));
  assert.deepEqual(texts.map(String), ["one", "one", "two", "one"]);
});

test("restore brings back what was deleted in a directory that exists again, and leaves the rest", async () => {
  const texts = (tree: string) =>
    Object.fromEntries(
      fs.globSync("**/*.txt", { cwd: tree }).map((name) => [name, fs.readFileSync(`${tree}/${name}`, "utf8")]),
    );
  for (const way of ["service", "captured", "unseen"]) {
    const tree = `${volume}/${way}`;
    for (const name of ["a.txt", "sub/b.txt", "both.txt"]) write(`${tree}/${name}`, "old");
    await ends(0, `capture ${way}`);
    if (way === "service") await ends(0, `rm -r ${way}`);
    else fs.rmSync(tree, { recursive: true });
    for (const name of ["both.txt", "new.txt"]) write(`${tree}/${name}`, "new");
    if (way === "captured") await ends(0, `capture ${way}`);
    assert.match(await ends(2, `restore ${way}`), /--overwrite never/);
    await ends(0, `restore ${way} --overwrite never`);
    assert.deepEqual(texts(tree), { "a.txt": "old", "sub/b.txt": "old", "both.txt": "new", "new.txt": "new" }, way);
  }
});
