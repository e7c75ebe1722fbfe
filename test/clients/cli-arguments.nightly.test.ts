/** No word of a command line is empty or without effect unnoticed. The tables go over all commands and options. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { FakeServer } from "./fake-server.js";
import { commandTree, runHere } from "./in-process.js";

const cleanup = Cleanup.of({ after });
const fake = await FakeServer.start(cleanup);
const dir = await tempDir(cleanup);
const program = commandTree();
type Command = (typeof program.commands)[number];

async function refused(args: readonly string[], says: RegExp, env = {}): Promise<void> {
  const { code, stderr } = await runHere(args, { SAFEFILE_ADDRESS: fake.address, XDG_CONFIG_HOME: dir, ...env });
  assert.equal(code, 2, `${JSON.stringify(args)}: ${stderr}`);
  assert.match(stderr, says, JSON.stringify(args));
  assert.deepEqual(fake.seen, [], JSON.stringify(args));
}

const commands = program.commands.flatMap((each) => (each.commands.length > 0 ? each.commands : each));
const namesOf = (command: Command) => [...(command.parent?.parent ? [command.parent.name()] : []), command.name()];
/** "1" is a path, an id, a revision and a mode. */
const operandsOf = ({ registeredArguments }: Command) => registeredArguments.map((each) => each.argChoices?.[0] ?? "1");
const neededBy = ({ options }: Command) => options.flatMap(({ mandatory, long }) => (mandatory ? [`${long}=1`] : []));
const lineOf = (command: Command) => [...namesOf(command), ...operandsOf(command), ...neededBy(command)];
const withValue = ({ options }: Command) => options.filter(({ required }) => required);

test("every argument and every option of every command is refused when it is empty", async () => {
  assert.ok(program.commands.length > 40);
  for (const command of commands) {
    const operands = operandsOf(command);
    for (const at of operands.keys())
      await refused([...namesOf(command), ...operands.with(at, ""), ...neededBy(command)], /is empty|'' is invalid/);
    for (const { long } of withValue(command))
      await refused([...lineOf(command), `${long}=`], /is empty|'' is invalid/);
  }
  for (const { long } of withValue(program)) await refused([`${long}`, "", "rm", "a"], /is empty|'' is invalid/);
  await refused(["lock", "a", "b", ""], /<paths> is empty/);
  await refused(["export", "a", "--exclude", "", "--exclude", "b"], /--exclude is empty/);
});

test("no option takes the next option for its value, as it would after an unquoted empty variable", async () => {
  for (const command of commands) {
    const next = command.options.find(({ required }) => !required)?.long;
    if (next === undefined) continue;
    for (const { long } of withValue(command))
      await refused([...lineOf(command), `${long}`, next], /lacks its value|is invalid/);
  }
  await refused(["restore", "a", "--tree", "--as-of", "1h", "--exclude", "--dry-run"], /write --exclude=--dry-run/);
});

test("no option drops the first of two values", async () => {
  for (const command of commands)
    for (const { long, description } of withValue(command))
      if (!description.includes("repeated"))
        await refused([...lineOf(command), `${long}=1`, `${long}=2`], /takes one value|is invalid/);
  await refused(["export", "a", "--as-of", "1h", "--as-of", "2h"], /takes one value/);
  await refused(["rm", "a", "--label", "by=me", "--label", "by=you"], /only one value/);
  await refused(["attr", "a", "--set", "tag=1", "--remove", "tag"], /--set and to --remove/);
});

test("an empty variable neither drops a lock nor chooses another replica or caller", async (t) => {
  for (const name of ["SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"])
    await refused(["rm", "a"], new RegExp(`${name} is empty`), { [name]: "" });
  // Commander reads the variables of options from the process.
  t.after(() => delete process.env.SAFEFILE_LOCK_ID);
  process.env.SAFEFILE_LOCK_ID = "";
  const locking = commands.filter(({ options }) => options.some(({ long }) => long === "--lock-id"));
  assert.ok(locking.length > 10);
  for (const command of locking) await refused(lineOf(command), /SAFEFILE_LOCK_ID is empty/);
});

test("an empty condition in a transaction is refused", async () => {
  for (const step of [
    { action: "remove", path: "a", etag: "" },
    { action: "check", path: "a", etag: "" },
    { action: "write", path: "a", file: "" },
    { action: "move", path: "a", target: "b", overwrite: true, targetPrecondition: { etag: "" } },
    { action: "copy", path: "a", target: "b", overwrite: true, targetPrecondition: {} },
  ]) {
    await writeFile(`${dir}/tx.json`, JSON.stringify([step]));
    await refused(["tx", `${dir}/tx.json`], /steps\[0\]\S+ is empty/);
  }
});

test("an option that cannot take effect is refused", async () => {
  for (const line of [
    "put a b --parallel 2",
    "put - b -r",
    "put - b --keep-times",
    "put /dev/null b --keep-times",
    "get a b --parallel 2",
    "get a - --keep-times",
    "get a /dev/null --keep-times",
    "locks --resume-token 1",
    "report --series",
    "jobs 1 --active",
  ])
    await refused(line.split(" "), /works only/);
  await refused(["audit", "--identity", "alice"], /is no identity/);
  await refused(["put", "-", "directory/"], /stdin has no name/);
});
