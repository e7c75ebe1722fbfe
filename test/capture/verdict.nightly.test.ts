/** The service's verdict, for callers with different rights. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import test from "node:test";
import {
  CaptureService,
  CaptureState,
  SafefileClient,
  type Verdict,
  VerdictLevel,
  VerdictTopic,
} from "@safefile/client";
import { fromComparisonToken, toComparisonToken } from "../../services/api/verdict/comparison.js";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { Guarded } from "../system/guarded.js";

const rule = (name: string, action: string, tree?: string, effect = "permit") =>
  `${effect} (principal in Safefile::Group::"${name}", action == Safefile::Action::"${action}", resource${tree ? ` in Safefile::Path::"${tree}"` : ""});`;
const RULES = [
  'permit (principal in Safefile::Group::"ops", action, resource);',
  rule("admin", "administer"),
  rule("blue", "read", "blue"),
  rule("blue", "read", "missing"),
  rule("guest", "read", "blue"),
  rule("guest", "read", "blue/private", "forbid"),
  ...Array.from({ length: 21 }, (_, at) => rule("many", "read", `tree${at}`)),
].join("\n");
const NAMES = ["ops", "admin", "blue", "guest", "many"] as const;

test("the verdict", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, RULES, Object.fromEntries(NAMES.map((name) => [name, [name]])));
  const { address } = await guarded.start({ alarmFilesMin: 20 });
  const [ops, admin, blue, guest, many] = NAMES.map((token) => {
    return cleanup.closing(new SafefileClient({ address, token }));
  }) as [SafefileClient, SafefileClient, SafefileClient, SafefileClient, SafefileClient];
  const fill = (tree: string, content: (at: number) => string | Buffer) => {
    mkdirSync(`${guarded.volume}/${tree}`, { recursive: true });
    for (let at = 0; at < 30; at += 1) writeFileSync(`${guarded.volume}/${tree}/${at}.txt`, content(at));
  };
  const status = async (client: SafefileClient, path: string) => {
    const { event } = (await collect(client.captures.status(path))).at(-1)!;
    assert(event.case === "summary");
    return event.value;
  };
  const overview = (client: SafefileClient, ...comparisonTokens: string[]) =>
    client.call(CaptureService.method.listCaptureSchedules, { includeVerdict: true, comparisonTokens });
  const levelOf = ({ verdict }: { verdict?: Verdict | undefined }) => VerdictLevel[verdict!.level];
  const textOf = ({ verdict }: { verdict?: Verdict | undefined }) =>
    verdict!.findings.map(({ path, text }) => `${path} ${text}`).join("\n");
  for (const tree of ["blue", "green"]) fill(tree, (at) => `line ${at} of ${tree}\n`.repeat(200));

  await t.test("is at risk for files without a history, and not known without a comparison", async () => {
    assert.equal(levelOf(await status(blue, "blue")), "AT_RISK");
    const asked = await overview(blue, "no token");
    assert.deepEqual([levelOf(asked), asked.pathsToCompare], ["UNKNOWN", ["blue"]]);
  });

  await ops.captures.schedule("", 3_600_000);
  await until(async () => (await ops.captures.schedules())[0]?.lastCapture?.progress?.state === CaptureState.SUCCEEDED);
  const { comparisonToken, ...sound } = await status(blue, "blue");

  await t.test("is safe only from a recent comparison of all that the caller may read", async () => {
    assert.deepEqual([levelOf(sound), sound.safe], ["SAFE", true]);
    assert.doesNotMatch(textOf(sound), /green|replica|second copy/);
    const comparison = fromComparisonToken(comparisonToken)!;
    const aged = async (ms: number) => {
      const endMs = Date.now() - ms;
      const answer = await overview(blue, toComparisonToken({ ...comparison, startMs: endMs, endMs }));
      assert.equal(Number(answer.verdict!.asOfTime!.seconds), Math.floor(endMs / 1_000));
      return [levelOf(answer), answer.pathsToCompare];
    };
    assert.deepEqual(await aged(0), ["SAFE", []]);
    assert.deepEqual(await aged(16_000), ["SAFE", ["blue"]]);
    assert.deepEqual(await aged(600_000), ["UNKNOWN", ["blue"]]);

    const whole = await status(ops, "");
    assert.deepEqual([levelOf(whole), whole.safe], ["ATTENTION", true], "there is no mirror");
    for (const client of [admin, guest, many]) {
      const answer = await overview(client, comparisonToken, whole.comparisonToken);
      assert.deepEqual([levelOf(answer), answer.pathsToCompare], ["UNKNOWN", []]);
    }
    await assert.rejects(overview(blue, ...Array(21).fill("")), { reason: "ARGUMENT_INVALID" });
  });

  await t.test("counts a schedule that the caller may not see", async () => {
    writeFileSync(`${guarded.volume}/blue/new.txt`, "new");
    const summary = await status(blue, "blue");
    assert.deepEqual([levelOf(summary), summary.safe], ["PENDING", false]);
  });

  await t.test("counts an alarm that the caller may not see, without another comparison", async () => {
    for (const tree of ["blue", "green"]) fill(tree, () => randomBytes(4_000));
    await ops.captures.run("");
    for (const answer of [await overview(blue, comparisonToken), await status(blue, "blue")]) {
      assert.equal(levelOf(answer), "ALARM");
      assert(answer.verdict!.findings.every(({ alarm }) => !alarm));
      assert.doesNotMatch(textOf(answer), /green|60/);
    }
    assert((await overview(admin)).verdict!.findings.some(({ alarm }) => alarm));
  });

  await t.test("calls no suspect restore point sound, and no hidden one missing", async () => {
    await ops.snapshots.create("", "during");
    const pointsOf = async (client: SafefileClient) =>
      (await overview(client)).verdict!.findings.find(({ topic }) => topic === VerdictTopic.RESTORE_POINTS)!.text;
    assert.match(await pointsOf(ops), /; 1 may hold the damage of an alarm/);
    assert.match(await pointsOf(admin), /^none that you may see/);
  });
});
