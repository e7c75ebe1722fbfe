import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { type AsOf, CaptureState, DiffKind, FileType, type SafefileClient, SnapshotService } from "@safefile/client";
import { served } from "../clients/served.js";
import { watch } from "../restore/jobs.js";
import type { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { FIRST_SEED } from "../support/seed.js";
import { collect, diffOf, moment } from "./fixture.js";
import { digestOf, OutsideModel, type Tree, treeAt } from "./outside-model.js";

const SEEDS = Number(process.env.SAFEFILE_TEST_OUTSIDE_SEEDS ?? 3);
const ROUNDS = 6;

interface Known {
  readonly asOf: AsOf;
  readonly tree: Tree;
  isCapture: boolean;
  readonly name: string;
}

const sorted = (tree: Tree): string[] => [...tree].map((entry) => entry.join(" ")).sort();

class Run {
  private readonly points: Known[] = [];
  /** The point of the last capture, if that only confirmed an earlier one. */
  private confirmation: Known | undefined;

  constructor(
    private readonly model: OutsideModel,
    private readonly client: SafefileClient,
    private readonly cleanup: Cleanup,
  ) {}

  async all(): Promise<void> {
    const { model, client, points } = this;
    for (let count = 0; count < 6; count++) model.changeOutside();
    await this.capture();
    for (let round = 0; round < ROUNDS; round++) {
      for (let step = 0; step < 6; step++) {
        if (model.below(3) === 0) await model.changeInside();
        else model.changeOutside();
        if (model.below(3) === 0) this.note(await moment(), false);
      }
      const before = model.expected;
      const operationId = await this.capture();
      const next = model.below(4);
      if (next === 0) await client.applyRetention();
      else if (next === 1) await this.capture();
      else if (next === 2 && operationId) await this.undo(operationId, before);
    }
    model.changeOutside();
    this.note(await moment(), false);
    for (const point of points) await this.list(point);
    const any = (): Known => points[model.below(points.length)] as Known;
    for (let count = 0; count < 4; count++) await this.diff(any(), any());
    for (let count = 0; count < 2; count++) await this.export(any());
    await this.capture();
    for (let count = 0; count < 2; count++) await this.restore(any());
  }

  private note(asOf: AsOf, isCapture: boolean): void {
    const name = `point ${this.points.length}`;
    this.model.steps.push(name);
    this.points.push({ asOf, tree: this.model.expected, isCapture, name });
  }

  /** Returns its operation, if it has found a change. */
  private async capture(): Promise<string | undefined> {
    const { client, model } = this;
    const began = await moment();
    assert.equal((await client.captures.run(model.tree)).progress?.state, CaptureState.SUCCEEDED);
    await model.captured();
    const { captures } = await client.call(SnapshotService.method.listSnapshots, { path: model.tree });
    const { createTime, confirmTime, operationId: operation } = captures.at(-1) ?? assert.fail("no capture is listed");
    const isNew = timestampDate(createTime!) > began;
    this.note(isNew && operation && model.below(2) === 0 ? { operation } : timestampDate(confirmTime!), true);
    // Of several captures that find the same state, the service keeps the times of the first and the last.
    if (!isNew && this.confirmation) this.confirmation.isCapture = false;
    this.confirmation = isNew ? undefined : this.points.at(-1);
    await moment();
    return isNew && operation ? operation : undefined;
  }

  private async undo(operationId: string, before: Tree): Promise<void> {
    const { client, model } = this;
    model.steps.push("undo");
    const { lines } = await watch(client, (await client.undo(model.tree, { operationId })).restoreId);
    assert.deepEqual(
      lines.filter((line) => /^(LEFT|FAILED)/.test(line)),
      [],
    );
    assert.deepEqual(sorted(await treeAt(model.root)), sorted(before));
    await this.capture();
  }

  private async list({ asOf, tree, isCapture, name }: Known): Promise<void> {
    const { client, model } = this;
    const notes: string[] = [];
    const options = { recursive: true, pageSize: 7, onPointNote: (note: string) => notes.push(note) };
    const files = await collect(client.history.list(model.tree, asOf, options));
    const found = files.map(({ path: full, type, mode, sha256, linkTarget }): [string, string] => [
      path.relative(model.tree, full),
      type === FileType.DIRECTORY
        ? "directory"
        : type === FileType.FILE
          ? `file ${mode.toString(8)} ${Buffer.from(sha256).toString("hex")}`
          : `symlink 777 ${digestOf(linkTarget)}`,
    ]);
    assert.deepEqual([name, sorted(new Map(found))], [name, sorted(tree)]);
    assert.equal(notes.length, isCapture ? 0 : 1, `${name}: ${notes}`);
  }

  private async diff(base: Known, target: Known): Promise<void> {
    const { client, model } = this;
    const { entries } = await diffOf(client, model.tree, { base: base.asOf, target: target.asOf });
    const wanted = [...new Set([...base.tree.keys(), ...target.tree.keys()])].flatMap((name) => {
      const one = base.tree.get(name)?.split(" ");
      const other = target.tree.get(name)?.split(" ");
      if (!one || !other) return `${one ? "DELETED" : "ADDED"} ${name}`;
      const kind =
        one[0] !== other[0] ? "TYPE" : one[2] !== other[2] ? "MODIFIED" : one[1] !== other[1] && "ATTRIBUTES";
      return kind ? `${kind} ${name}` : [];
    });
    const found = entries.map(({ kind, path: full }) => `${DiffKind[kind]} ${path.relative(model.tree, full)}`);
    assert.deepEqual([base.name, target.name, found.sort()], [base.name, target.name, wanted.sort()]);
  }

  private async export({ asOf, tree, isCapture, name }: Known): Promise<void> {
    const download = await this.client.exportTree(this.model.tree, { asOf });
    const directory = await tempDir(this.cleanup);
    execFileSync("tar", ["xp", "-C", directory], { input: Buffer.concat(await collect(download)) });
    assert.deepEqual([name, sorted(await treeAt(path.join(directory, this.model.tree)))], [name, sorted(tree)]);
    assert.equal(download.pointNote === "", isCapture);
  }

  private async restore({ asOf, tree, name }: Known): Promise<void> {
    const { client, model } = this;
    model.steps.push(`restore ${name}`);
    const { restoreId } = await client.startRestore(model.tree, { asOf, tree: true, deleteExtra: true });
    const { lines } = await watch(client, restoreId);
    assert.deepEqual(
      lines.filter((line) => /^(LEFT|FAILED)/.test(line)),
      [],
    );
    assert.deepEqual([name, sorted(await treeAt(model.root))], [name, sorted(tree)]);
  }
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++)
  test(`every answer about the past agrees with a model of outside changes and captures, seed ${seed}`, async (t) => {
    const { client, volume, cleanup } = await served(t);
    const model = new OutsideModel(Math.imul(seed, 2_654_435_761), client, volume, "tree");
    await new Run(model, client, cleanup).all().catch((error: unknown) => {
      t.diagnostic(`SAFEFILE_TEST_SEED=${seed}: ${model.steps.join("; ")}`);
      throw error;
    });
  });
