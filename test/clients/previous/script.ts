/** A user's script, and what such a script can rely on: exit codes, and the names and types of JSON fields. */
import { hash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { ROOT } from "../../../scripts/packages/contents.js";
import { shell } from "../../attributes/samples.js";
import type { Cleanup } from "../../support/cleanup.js";
import { type CliRun, tempDir } from "../../support/cli.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";

export const RECORD = `${ROOT}/test/clients/previous/0.7.0.tsv`;

/** A line with `!` is for the shell, in the volume. `@` is a local directory, and `$NAME` the newest value of that field. */
const LINES = `
  put @/tree/a a; put @/tree/d/b a --label by=job; put @/tree/a a --if-revision 1; put @/missing a; put @/tree a
  stat a; stat missing; cat missing; log a; get a @/a; get a @/old --revision 1; get a @/none --revision 99
  append a @/tree/a; chmod 600 a; attr a --set tag=blue; rollback a 1; cp a b; cp a b --label again=1; mv b c; rm c
  rm missing; mkdir empty; stat empty; tx @/tx.json; put -r @/tree t; ls t; ls -r t; ls missing; get -r t @/got
  put @/tree/a t/last; restore t --tree --as-of-operation $operationId --to back; rm t
  stat .safefile/format; locks; wait-graph; incidents; rebuild-index; ls --no-such-option
  version; diff a 1 2; restore c; pin a 1; unpin a 1; retention; prune; verify; audit list --limit 3
  put @/tree/a undone --label by=agent; undo --label by=agent; export t -o @/t.tar; import @/t.tar imported
  cp -r t copy; mv copy moved; rm -r moved
  !mkdir s && echo 1 >s/a && echo 2 >s/b; status s; capture s; log s/a; log /; snapshot create s one
  snapshot create t one; snapshot list; !echo changed >s/a && rm s/b && echo 3 >s/c; status s --check
  snapshot create s two; ls s --snapshot one; ls s --deleted; stat s/b --snapshot one; ls s --snapshot none
  restore s --tree --snapshot one --delete-extra --dry-run; restore s --tree --snapshot one --delete-extra
  snapshot delete two; du s; ln -s a link; stat link; sync @/tree synced; deploy @/tree site; releases site
  cp -r t batches --in-batches; jobs; purge a --revision 2 --dry-run; capture s --every 1h; unschedule s
  restore a --revision 3; jobs list $restoreId; jobs watch $restoreId; health
  status s --check-safe; ls site; stat site/a; snapshot create site deployed; append --in-place a @/tree/a`;

/** Runs the command of some version. */
type Command = (args: string[], env: Record<string, string>) => Promise<CliRun>;

/**
 * Runs the lines on a new volume. `main` is as in `ReplicaOptions`. Returns for each line its facts, such
 * as `exit=0` and `revision.path:string`.
 */
export async function runScript(cleanup: Cleanup, command: Command, main?: string) {
  const [volume, local, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  const token = "7".repeat(64);
  shell(local, "mkdir -p tree/d; echo one >tree/a; echo two >tree/d/b");
  writeFileSync(`${local}/tx.json`, JSON.stringify([{ action: "write", path: "tx", text: "x" }]));
  writeFileSync(`${local}/token`, token, { mode: 0o600 });
  writeFileSync(`${local}/callers`, JSON.stringify({ tokens: [{ name: "job", sha256: hash("sha256", token) }] }));
  const config = { identityFile: `${local}/callers` };
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url], config, ...(main && { main }) });
  const env = { SAFEFILE_ADDRESS: address, SAFEFILE_TOKEN_FILE: `${local}/token` };
  const facts = new Map<string, Set<string>>();
  let printed = "";
  const newest = (_: string, name: string) => [...printed.matchAll(new RegExp(`"${name}": ?"(.+?)"`, "g"))].at(-1)![1]!;
  for (const line of LINES.trim().split(/[;\n] */)) {
    if (line.startsWith("!")) {
      shell(volume, line.slice(1));
      continue;
    }
    const args = line.split(" ").map((word) => word.replace(/^\$(\w+)/, newest).replace("@", local));
    const { code, stdout, stderr } = await command(["--json", ...args], env);
    printed += stdout;
    facts.set(line, new Set([`exit=${code}`, ...factsIn(stdout, ""), ...factsIn(stderr, "stderr/")]));
  }
  return facts;
}

/** Events of progress are left out, since they depend on timing. */
function factsIn(output: string, stream: string): string[] {
  const documents = (output.match(/^\{(.+|\n[\s\S]*?\n\})$/gm) ?? []).map((text) => JSON.parse(text));
  return documents.flatMap(({ event, ...fields }) =>
    event === "progress" ? [] : factsOf(fields, event ? `${stream}${event}/` : stream),
  );
}

/** Scripts branch on the values of these fields. */
const ENUMS = /\.(code|kind|type|state|action|outcome)$|error\.reason$/;

/** Each field gives its name. One with a value also gives its type, so a field must not become empty either. */
function factsOf(value: unknown, at: string): string[] {
  if (value === null || value === "") return [at];
  if (Array.isArray(value)) return [`${at}:array`, ...value.flatMap((each) => factsOf(each, `${at}[]`))];
  if (typeof value !== "object") return [ENUMS.test(at) ? `${at}=${value}` : `${at}:${typeof value}`];
  const fields = Object.entries(value as object);
  return fields.length === 0 ? [at] : fields.flatMap(([name, each]) => factsOf(each, `${at}.${name}`));
}

/** A field that was empty may have any value now. */
export const holds = (fact: string, facts: ReadonlySet<string>): boolean =>
  facts.has(fact) || [...facts].some((each) => each.startsWith(fact) && /[.:=]/.test(each.charAt(fact.length)));
