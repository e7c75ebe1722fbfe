import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Cleanup } from "../support/cleanup.js";
import { ordinaryTemp } from "../support/ordinary-user.js";

/** A planted bug: one replacement in a compiled file. */
export interface Edit {
  /** The compiled file, as a path below the output directory. */
  readonly file: string;
  /** The text to replace. The file must hold it exactly once. */
  readonly text: string;
  readonly planted: string;
}

const built = fileURLToPath(new URL("../../", import.meta.url));

/** The project's root, which holds the packages: above the output directory. */
function project(): string {
  for (let at = path.resolve(built, ".."); ; at = path.dirname(at))
    if (existsSync(path.join(at, "package.json"))) return at;
}

/** Returns the text of a file of this output directory with the bug in it. */
export async function plantedIn(output: string, { file, text, planted }: Edit): Promise<string> {
  const parts = (await readFile(path.join(output, file), "utf8")).split(text);
  assert.equal(
    parts.length,
    2,
    `${file} holds ${JSON.stringify(text)} ${parts.length - 1} times: adapt the planted bug to the code`,
  );
  return parts.join(planted);
}

/** A copy of the whole compiled output, so that a bug can be planted without touching the original. */
export class Copy {
  private constructor(readonly root: string) {}

  static async make(cleanup: Cleanup): Promise<Copy> {
    const root = ordinaryTemp(path.join(tmpdir(), "safefile-plants-"));
    cleanup.defer(() => rm(root, { recursive: true, force: true }));
    await cp(built, path.join(root, "dist"), { recursive: true });
    await cp(path.join(project(), "package.json"), path.join(root, "package.json"));
    // The tests expect these beside the output directory.
    for (const name of ["node_modules", "scripts", "test", "clients"])
      await symlink(path.join(project(), name), path.join(root, name));
    return new Copy(root);
  }

  /** The path of a compiled file in the copy. */
  of(file: string): string {
    return path.join(this.root, "dist", file);
  }

  /**
   * Plants a bug, and returns the function that removes it. Replicas run the bundle, so for them that is made again.
   */
  async plant(edit: Edit, isForReplicas = true): Promise<() => Promise<void>> {
    const { file } = edit;
    const source = await readFile(this.of(file), "utf8");
    await writeFile(this.of(file), await plantedIn(this.of(""), edit));
    const undo = () => writeFile(this.of(file), source);
    if (!isForReplicas) return undo;
    const bundle = this.of("bundle");
    const sound = this.of("sound-bundle");
    await rename(bundle, sound);
    await promisify(execFile)(process.execPath, [this.of("scripts/bundle/main.js"), "replica"]);
    return async () => {
      await undo();
      await rm(bundle, { recursive: true });
      await rename(sound, bundle);
    };
  }
}
