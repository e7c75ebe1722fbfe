/** Stories in which a worker, another caller and another program change two folders, and what an undo must make of them. */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { SafefileClient } from "@safefile/client";
import { fc } from "../support/properties.js";

export const FOLDERS = ["x", "y"];
const TREES = ["x/d", "x/e", "y/d"];
const NAMES = ["x/a", "x/b", "y/a", "y/tmp", ...TREES.flatMap((tree) => [`${tree}/a`, `${tree}/s/b`])];
const VERBS = ["write", "write", "append", "remove", "move", "move", "move", "replace", "transaction"] as const;
const TREE_VERBS = ["move tree", "move tree", "copy tree", "remove tree"] as const;

const eventOf = (...authors: ("worker" | "intake" | "program")[]) =>
  fc.record({
    by: fc.constantFrom(...authors),
    verb: fc.constantFrom(...VERBS, ...TREE_VERBS),
    names: fc.shuffledSubarray(NAMES, { minLength: 4, maxLength: 4 }),
    trees: fc.shuffledSubarray(TREES, { minLength: 2, maxLength: 2 }),
    way: fc.constantFrom("plain", "large", "batches"),
  });
type Event = ReturnType<typeof eventOf> extends fc.Arbitrary<infer Each> ? Each : never;

export const stories = fc.record({
  before: fc.array(eventOf("worker", "intake", "program"), { maxLength: 3 }),
  during: fc.array(eventOf("worker", "worker", "worker", "worker", "intake", "program"), {
    minLength: 8,
    maxLength: 14,
  }),
  later: fc.array(eventOf("worker", "intake", "program"), { minLength: 1, maxLength: 2 }),
});

/** A change of one path. Undefined stands for no file. */
interface Change {
  readonly name: string;
  /** Whether the worker made it within the span. */
  readonly isSelected: boolean;
  readonly before: string | undefined;
  readonly after: string | undefined;
  /** The other end of a move. */
  readonly partner: string | undefined;
}

/** Makes events happen, and notes their changes. No content is written twice. */
export class Story {
  readonly files: Record<string, string> = {};
  readonly changes: Change[] = [];
  /** The contents that were copied, and so may be at several paths. */
  readonly copied = new Set<string>();
  private isSelected = false;

  constructor(
    private readonly clients: Readonly<Record<"worker" | "intake", SafefileClient>>,
    private readonly volume: string,
    private readonly top: string,
  ) {}

  async begin(events: readonly Event[]): Promise<void> {
    const names = NAMES.filter((name) => name !== "y/tmp" && !name.startsWith("x/e"));
    await this.clients.intake.transaction(names.map((name) => this.writing(name)));
    await this.tell(events, false);
  }

  async tell(events: readonly Event[], isInSpan: boolean): Promise<void> {
    for (const event of events) {
      this.isSelected = isInSpan && event.by === "worker";
      if (event.by !== "program") await this.call(this.clients[event.by], event);
      else {
        const { path: name, data } = this.writing(event.names[0]!);
        mkdirSync(path.dirname(path.join(this.volume, name)), { recursive: true });
        writeFileSync(path.join(this.volume, name), data);
      }
    }
  }

  private async call(client: SafefileClient, event: Event): Promise<unknown> {
    const { verb, names, way } = event;
    const [a, b, c, d] = names as [string, string, string, string];
    const has = (name: string) => name in this.files;
    if (verb.endsWith("tree")) return await this.onTree(client, event);
    if (verb === "transaction") {
      const steps = [this.writing(a), ...(has(b) ? [this.moving(b, c)] : []), ...(has(d) ? [this.removing(d)] : [])];
      return await (way === "large" ? client.changeTree(steps) : client.transaction(steps));
    }
    if (verb === "replace" && a !== "y/tmp") {
      await client.write(this.at("y/tmp"), this.writing("y/tmp").data);
      return await client.move(this.at("y/tmp"), this.moving("y/tmp", a).target, { overwrite: true });
    }
    if (verb === "move" && has(a)) return await client.move(this.at(a), this.moving(a, b).target, { overwrite: true });
    if (verb === "remove" && has(a)) return await client.remove(this.removing(a).path);
    if (verb !== "append" || !has(a)) return await client.write(this.at(a), this.writing(a).data);
    const more = ` and ${this.changes.length}`;
    this.note(a, this.files[a] + more);
    return await client.append(this.at(a), more);
  }

  private async onTree(client: SafefileClient, { verb, trees, way }: Event): Promise<unknown> {
    const exists = (tree: string) => existsSync(path.join(this.volume, this.at(tree)));
    const from = trees.find(exists);
    const to = TREES.find((tree) => !exists(tree));
    if (!from) return undefined;
    const names = Object.keys(this.files).filter((name) => name.startsWith(`${from}/`));
    if (verb === "remove tree" || !to) {
      for (const name of names) this.removing(name);
      if (way === "batches") return await client.treeJobs.run({ action: "remove", path: this.at(from) });
      return await client.remove(this.at(from), { recursive: true });
    }
    for (const name of names) {
      const target = to + name.slice(from.length);
      if (verb === "move tree") this.moving(name, target);
      else this.copied.add(this.note(target, this.files[name]) as string);
    }
    const step = { action: verb === "move tree" ? "move" : "copy", path: this.at(from), target: this.at(to) } as const;
    if (way === "plain" && verb === "move tree") return await client.move(step.path, step.target);
    return await (way === "batches" ? client.treeJobs.run(step) : client.changeTree([step]));
  }

  private at(name: string): string {
    return `${this.top}/${name}`;
  }

  private note(name: string, after: string | undefined, partner?: string): string | undefined {
    this.changes.push({ name, isSelected: this.isSelected, before: this.files[name], after, partner });
    if (after === undefined) delete this.files[name];
    else this.files[name] = after;
    return after;
  }

  private writing(name: string) {
    // Each content has another size, so that the service notices another program's write within a tick of the clock.
    const data = Buffer.from(this.note(name, `${this.changes.length}`.padEnd(this.changes.length + 4, ".")) as string);
    return { action: "write", path: this.at(name), data } as const;
  }

  private removing(name: string) {
    this.note(name, undefined);
    return { action: "remove", path: this.at(name) } as const;
  }

  private moving(name: string, target: string) {
    const text = this.files[name];
    this.note(name, undefined, target);
    this.note(target, text, name);
    return { action: "move", path: this.at(name), target: this.at(target), overwrite: true } as const;
  }
}

/** Checks the `files` after an undo below `folder`, which has `named` some paths. Returns the paths that it changed. */
export function assertUndone(story: Story, folder: string, files: Story["files"], named: readonly string[]): string[] {
  const changesOf = (name: string) => story.changes.filter((each) => each.name === name);
  const firstOf = (name: string) => changesOf(name).find(({ isSelected }) => isSelected);
  const joinedTo = (name: string) => {
    const joined = new Set([name]);
    for (const each of joined)
      for (const { isSelected, partner } of changesOf(each)) if (isSelected && partner) joined.add(partner);
    return [...joined];
  };
  const isDisturbed = (name: string) => {
    const changes = changesOf(name);
    return changes.some(({ isSelected }, at) => !isSelected && changes[at - 1]?.isSelected);
  };
  const changed = NAMES.filter((name) => files[name] !== story.files[name]);
  for (const name of changed) {
    const changes = changesOf(name);
    const onTop = changes.slice(changes.findLastIndex(({ isSelected }) => !isSelected) + 1);
    assert.ok(onTop[0] && files[name] === onTop[0].before, `${name} has lost a change that was not selected`);
    assert.ok(
      joinedTo(name).some((each) => each.startsWith(folder)),
      `${name} is no end of a move in the folder`,
    );
  }
  for (const name of NAMES.filter((each) => each.startsWith(folder))) {
    const first = firstOf(name);
    const isBack = !first || files[name] === first.before;
    if (!joinedTo(name).some(isDisturbed)) assert.ok(isBack && !named.includes(name), `${name} has not gone back`);
    // A path that others have changed may go unnamed only if the worker has left it empty, as it found it, each time.
    const all = changesOf(name);
    const top = all.findLastIndex(({ isSelected }) => !isSelected) + 1;
    const changes = all[top] && files[name] === all[top].before ? all.slice(0, top) : all;
    const leftATrace = changes.some(
      (each, at) =>
        each.isSelected &&
        ((!changes[at - 1]?.isSelected && each.before !== undefined) ||
          (!changes[at + 1]?.isSelected && each.after !== undefined)),
    );
    assert.ok(isBack || !leftATrace || named.includes(name), `${name} has stayed, and is not named`);
  }
  // A file that the worker has only moved is in one place, whatever has stayed.
  const origins = new Map(story.changes.toReversed().map((each) => [each.after, each]));
  const texts = Object.values(files).filter((text) => !story.copied.has(text));
  for (const text of Object.values(story.files))
    if (!origins.get(text)?.isSelected && !story.copied.has(text)) assert.ok(texts.includes(text), `${text} is lost`);
  assert.equal(new Set(texts).size, texts.length, "a file is at both ends of a move");
  return changed;
}
