import assert from "node:assert/strict";
import { mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { NO_NAME } from "../../services/access/caller.js";
import { openPolicies } from "../../services/access/policy-file.js";
import { NamedFileError, NamedFiles } from "../../services/config/named-files.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

const permit = (place: string) => `permit (principal, action, resource in Safefile::Path::"${place}");`;

test("a changed file is in force without a restart, and a broken one is not", async (t) => {
  const cleanup = Cleanup.of(t);
  const directory = await mkdtemp(path.join(tmpdir(), "safefile-policy-"));
  cleanup.defer(() => rm(directory, { recursive: true }));
  const policyFile = path.join(directory, "policies.cedar");
  const reported: string[] = [];
  const files = new NamedFiles({
    renewed: (what) => reported.push(`${what} renewed`),
    refused: (_what, message) => reported.push(message),
    accepted: (what) => reported.push(`${what} accepted`),
  });
  const open = () => openPolicies({ policyFile, volumeName: "main" }, files);
  await assert.rejects(open(), NamedFileError);
  await writeFile(policyFile, permit("a/"));
  await assert.rejects(open(), /policyFile: .+policies.cedar: line 1: .+"a\/" can never match/);
  await writeFile(policyFile, permit("a"));
  const policies = await open();
  assert(policies);
  const mayRead = (at: string) => policies.decide(NO_NAME, "read", at).isAllowed;

  await files.poll();
  assert.deepEqual(reported, []);
  await writeFile(`${policyFile}.new`, permit("b"));
  await rename(`${policyFile}.new`, policyFile);
  await files.poll();
  assert.deepEqual([reported.splice(0), mayRead("a/x"), mayRead("b/x")], [["policyFile renewed"], false, true]);

  await writeFile(policyFile, "");
  await files.poll();
  assert.equal(reported.length, 1);
  assert.match(reported.splice(0)[0] ?? "", /there is no rule/);
  assert.equal(mayRead("b/x"), true);
  await writeFile(policyFile, permit("b"));
  await files.poll();
  assert.deepEqual([reported, mayRead("b/x")], [["policyFile renewed", "policyFile accepted"], true]);
});

test("a file with a mistake withdraws rights, and grants none", async (t) => {
  const policyFile = `${await tempDir(Cleanup.of(t))}/policies.cedar`;
  const forbid = (place: string) => permit(place).replace("permit", "forbid");
  const [a, b, inner] = [`@id("a") // the first\n${permit("a")}`, permit("b"), forbid("a/secret")];
  await writeFile(policyFile, [a, b, inner].join("\n"));
  const ignore = (): void => undefined;
  const files = new NamedFiles({ renewed: ignore, refused: ignore, accepted: ignore });
  const policies = (await openPolicies({ policyFile, volumeName: "main" }, files))!;
  const readable = async (): Promise<string> => {
    await files.poll();
    return ["a", "a/secret", "b", "c"].filter((at) => policies.decide(NO_NAME, "read", at).isAllowed).join(" ");
  };
  const mistake = 'permit (principal, action, resource in Safefile::Path::"c);';
  for (const [rules, expected] of [
    [[mistake, a.replace("the first", "; changed"), b.replace(" (", "("), inner], "a b"],
    [[a, inner, mistake], "a"],
    [[a, `// ${b}`, inner, mistake], "a"],
    [[a, b.replace(";", " when { false }"), inner], "a"],
    [[a, b, permit("c"), mistake], "a b"],
    [[a, b, inner, forbid("b"), mistake], "a"],
    [[], "a"],
    [[a, b, inner, "# b has left", forbid("b")], "a"],
    [[a, b, inner, permit("c").replace(";", ""), forbid("b")], "a"],
    [[a, b, inner, forbid("b").replace(";", ""), forbid("a").replace(";", "")], ""],
    [["/*", a, b, "*/", inner], ""],
    [["/*", a, "*/", b, inner], "b"],
    [[inner, "/*", a, b], ""],
    [["# the first", a, `# ${b}`, inner], "a"],
    [[a, b, inner], "a b"],
  ] as const) {
    await writeFile(policyFile, rules.join("\n"));
    assert.equal(await readable(), expected, rules.join("\n"));
  }
  await rm(policyFile);
  assert.equal(await readable(), "a b", "one poll may fall between a removal and a copy");
  assert.equal(await readable(), "");
});
