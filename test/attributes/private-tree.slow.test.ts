/** Under umask 077 and on a private tree, no command leaves anything that another user can read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ROOT } from "../../scripts/packages/contents.js";
import { agentAt } from "../clients/agent.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { shell } from "./samples.js";

/** These make no file, directory or link, neither on the volume nor locally. */
const MAKE_NOTHING =
  `status, snapshot list, snapshot delete, schedules, unschedule, log, diff, watch, ls, cat, stat, du,
  pin, unpin, retention, prune, purge, lock, unlock, locks, break-lock, wait-graph, jobs list, jobs watch, jobs cancel,
  incidents, report, health, top, close-incident, events, audit, token list, policy, verify, mirror status,
  mirror verify, mirror prune, rebuild-index, completion, version, help`.split(/,\s+/);
/** Only the user who has mounted it may enter a mount, and `mcp` is run after the rows. */
const WITHOUT_ROW = ["mount", "mcp"];

const STEPS = [
  { action: "write", path: "tx/one/file", text: "secret" },
  { action: "append", path: "tx/two/file", text: "secret" },
  { action: "copy", path: "tree/in/key", target: "tx/three/file" },
];

/**
 * Each row is a command line. `volume` is a script that another program runs before it, and `makes` a path that must
 * exist afterwards. ID stands for the last id that a row with `--json` has printed.
 */
const ROWS: readonly (string | { words: string; volume?: string; stdin?: string; makes?: string; code?: number })[] = [
  "capture tree",
  "snapshot create tree first",
  "put tree/in/key put/one/key",
  "put -r tree put/two/tree",
  "put -r tree put/three/tree --request-id one.singly-0",
  { words: "put - piped/dump", stdin: "secret" },
  { words: "put - spooled/dump --if-changed", stdin: "secret" },
  "put --run date run/dump",
  { words: "append appended/log", stdin: "secret\n" },
  { words: "append in-place/log --in-place", stdin: "secret\n" },
  { words: "edit edited/file", makes: "edited/file" },
  { words: "tx -", stdin: JSON.stringify(STEPS) },
  "mkdir made/in",
  "ln -s ../tree/in/key linked/key",
  "patch tree/in/key --edit 0:1:S",
  "attr tree/in/key --set colour=red",
  "chmod 400 piped/dump",
  "cp tree/in/key copied/one/key",
  "cp -r tree copied/two/tree",
  "cp -r tree batches/copied/tree --in-batches",
  "mv copied/one/key moved/one/key",
  "mv copied/two/tree moved/two/tree",
  "mv batches/copied/tree batches/moved/tree --in-batches",
  { words: "adopt odd/cafe\u0301", volume: "mkdir odd; echo secret >odd/cafe\u0301" },
  "sync tree synced/tree",
  "deploy tree deployed/site",
  "deploy other deployed/site",
  "releases deployed/site --back",
  "get tree/in/key got/one/key",
  "get -r tree got/two/tree",
  "get -r tree got/three/tree --snapshot first",
  "export tree -o tree.tar",
  "export put/one/key -o key.tar",
  "import tree.tar imported/one/tree",
  "import key.tar imported/two",
  "restore tree --snapshot first --to restored/tree",
  "restore tree/in/key --revision 1 --to restored-one/key",
  { words: "restore tree --snapshot first", volume: "rm -r tree", makes: "tree/in/key" },
  { words: "restore piped", volume: "rm -rf piped", makes: "piped/dump" },
  { words: "rollback run/dump 1", volume: "rm -r run", makes: "run/dump" },
  "rm -r put --json",
  { words: "undo --operation ID", makes: "put/two/tree/in/key" },
  { words: "restore tree --snapshot first --dry-run --json", volume: "rm -r tree" },
  { words: "apply-plan ID", makes: "tree/in/key" },
  "restore tree --snapshot first --dry-run --json",
  { words: "apply-plan ID --json", volume: "echo later >tree/in/key", code: 7 },
  { words: "jobs finish ID", volume: "rm -r tree", makes: "tree/in/key" },
  "token create app --identity-file identities.yaml -o token",
  "token revoke app --identity-file identities.yaml",
  "doctor tree",
  "mirror wait",
];

test("no command leaves anything that another user can read", async (t) => {
  const cleanup = Cleanup.of(t);
  const [local, mirror] = await Promise.all([tempDir(cleanup), tempDir(cleanup)]);
  // The replica keeps the usual umask, as that of a unit does.
  const { volume, replica } = await startWorld(cleanup, { SAFEFILE_MIRROR_URL: `file://${mirror}` });
  const umask = process.umask(0o077);
  cleanup.defer(() => void process.umask(umask));
  // The command reads its umask when it is loaded.
  const { commandTree } = await import("../clients/in-process.js");
  const commands = commandTree().commands.flatMap((each) =>
    each.commands.length === 0 ? each.name() : each.commands.map((leaf) => `${each.name()} ${leaf.name()}`),
  );
  const rows = ROWS.map((row) => (typeof row === "string" ? { words: row } : row));
  const isRun = (name: string) => rows.some(({ words }) => `${words} `.startsWith(`${name} `));
  const unknown = commands.filter((name) => ![...WITHOUT_ROW, ...MAKE_NOTHING].includes(name) && !isRun(name));
  assert.deepEqual(unknown, [], "Give each command a row, or list it among those that make nothing");

  const tree = "mkdir -p tree/in tree/empty; echo secret >tree/in/key; echo true >tree/run; chmod +x tree/run";
  shell(volume, `chmod 700 .; ${tree}`);
  shell(local, `${tree}; mkdir other; echo secret >other/key`);
  const seen = new Set<string>();
  const opened: string[] = [];
  const look = (after: string): void => {
    const found = shell(
      "/",
      `find ${volume} ${local}/* ${mirror}/* -perm /077 ! -type l -print -o -name .safefile -prune`,
    );
    for (const path of found.match(/.+/g) ?? []) if (seen.size < seen.add(path).size) opened.push(`${after}: ${path}`);
  };
  let id = "";
  for (const { words, volume: script, stdin, makes, code = 0 } of rows) {
    if (script) shell(volume, script);
    const env: Record<string, string> = words.startsWith("edit") ? { VISUAL: "echo secret >" } : {};
    const options = { address: replica.address, cwd: local, env, ...(stdin && { stdin }) };
    const { stdout } = await exitsWith(code, words.replace("ID", id).split(" "), options);
    if (words.endsWith("--json")) id = /"(?:restoreId|operationId)": ?"([^"]+)"/.exec(stdout)?.[1] ?? "";
    if (makes) shell(volume, `test -f ${makes}`);
    look(words);
  }
  const agent = await agentAt({ cleanup, address: replica.address }, ["--agent", "test"]);
  await agent.call("write", { path: "agent/notes", text: "secret" });
  look("mcp");
  shell(
    local,
    `'${process.execPath}' ${ROOT}/dist/services/server/main.js rebuild rebuilt --from file://${mirror} 2>&1`,
  );
  shell(local, "test -f rebuilt/piped/dump");
  look("rebuild");
  assert.deepEqual(opened, []);
});
