import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { type Environment, type FileInfo, isReason, type MutationResult, SafefileError } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { changedLine, changeOptions } from "./change.js";
import type { ChangeFlags } from "./change-flags.js";
import { baseName, type CommandContext, filePath } from "./command-context.js";
import { Editor } from "./editor.js";
import { CliError, EXIT, type Failure, failureOf } from "./failure.js";
import { shellWord } from "./names.js";
import { resultDocument } from "./shown.js";

/** The size limit for editing, because both the original and the edited content are held in memory. */
const BYTES_MAX = 64 * 1024 * 1024;

/** The content of a file of the volume at one moment. `file` is undefined if the file did not exist. */
interface Version {
  readonly bytes: Uint8Array;
  readonly file?: FileInfo;
}

/** `edit PATH` */
export async function editFile(context: CommandContext, typed: string, flags: ChangeFlags, env: Environment) {
  const path = filePath(typed);
  const editor = new Editor(env);
  const base = await versionOf(context, path);
  // `mkdtemp` creates the directory with mode 0700, so the copies stay private.
  const directory = await mkdtemp(resolve(tmpdir(), "safefile-edit-"));
  await new Editing(context, path, base, directory).run(editor, flags);
}

/**
 * One editing session for one file. The editor works on a copy in a temporary directory. That directory is removed at
 * the end, unless it holds edits that could not be written to the volume.
 */
class Editing {
  constructor(
    private readonly context: CommandContext,
    private readonly path: string,
    private readonly base: Version,
    private readonly directory: string,
  ) {}

  async run(editor: Editor, flags: ChangeFlags): Promise<void> {
    const { path, base } = this;
    const { client, output, signal } = this.context;
    let result: MutationResult | undefined;
    let yours: string | undefined;
    try {
      yours = await this.#save("yours", base.bytes);
      await editor.open(yours, signal);
      const bytes = await readFile(yours);
      const condition = base.file ? { etag: base.file.etag } : { ifRevision: 0 };
      if (!bytes.equals(base.bytes))
        result = await client.write(path, bytes, { ...changeOptions(flags), ...condition, signal });
    } catch (error) {
      // If `readFile` throws here, the temporary directory is deliberately not removed. The editor may have saved the
      // user's work there under another name.
      const hasWork = yours !== undefined && !(await readFile(yours)).equals(base.bytes);
      if (hasWork) throw await this.#kept(error);
      await this.#remove();
      throw error;
    }
    await this.#remove();
    if (result) await output.result(resultDocument(result), changedLine(path, result));
    else await output.result({ path, unchanged: true }, `${path} ${base.file ? "is unchanged" : "was not created"}`);
    output.warn(result?.warnings);
  }

  /** Extends `error` with the location of the edited copy, and with a command that uploads that copy. */
  async #kept(error: unknown): Promise<CliError> {
    const yours = shellWord(this.#fileOf("yours"));
    const isConflict =
      error instanceof SafefileError &&
      error.outcome === "NOT_COMMITTED" &&
      ["PRECONDITION_FAILED", "ALREADY_EXISTS"].includes(error.reason ?? "");
    const failure = failureOf(error, this.context.address);
    // The failed write may in fact have been committed. The suggested `put` is safe even then: it requires that the
    // file is still at the version from before the edit, so it would fail without overwriting anything.
    const again = { advice: `Write it with ${this.#put(this.base)}.` };
    const reported = isConflict ? await this.#conflict().catch(() => again) : again;
    const details = [...(failure.details ?? []), `Your version is kept in ${yours}.`];
    const kept = { ...failure, details, ...reported, keptFile: this.#fileOf("yours") };
    return new CliError(kept.message, kept.exitCode, { cause: error, failure: kept });
  }

  /** Saves the base version and the volume's current version next to the user's, for a three-way merge. */
  async #conflict(): Promise<Pick<Failure, "message" | "advice">> {
    const { path, base } = this;
    const theirs = await versionOf(this.context, path);
    const what = !theirs.file ? "deleted or moved" : base.file ? "changed" : "created";
    const message = `${path} was ${what} while you edited it. Your version was not written.`;
    if (!theirs.file) return { message, advice: `Create it again with ${this.#put(theirs)}.` };
    const files = [
      this.#fileOf("yours"),
      await this.#save("base", base.bytes),
      await this.#save("theirs", theirs.bytes),
    ];
    const merge = `git merge-file ${files.map(shellWord).join(" ")}`;
    return {
      message,
      advice: `Merge the other change into it, as by \`${merge}\`. Then write it with ${this.#put(theirs)}.`,
    };
  }

  /**
   * The `put` command to suggest. It reads from stdin, so that the private mode of the local copy does not count.
   */
  #put({ file }: Version): string {
    const { path } = this;
    const { output } = this.context;
    const yours = this.#fileOf("yours");
    if (file) return output.proposal`put - ${path} --etag ${file.etag} < ${yours}`;
    return output.proposal`put - ${path} --if-revision 0 < ${yours}`;
  }

  /** The path of a local copy. It keeps the file's base name, because editors detect the file type from the name. */
  #fileOf(side: string): string {
    return join(this.directory, side, baseName(this.path));
  }

  async #save(side: string, bytes: Uint8Array): Promise<string> {
    const file = this.#fileOf(side);
    await mkdir(dirname(file));
    await writeFile(file, bytes, { mode: 0o600 });
    return file;
  }

  #remove(): Promise<void> {
    return rm(this.directory, { recursive: true, force: true });
  }
}

async function versionOf({ client, signal }: CommandContext, path: string): Promise<Version> {
  try {
    return await client.read(path, { bytesMax: BYTES_MAX, signal });
  } catch (error) {
    if (isReason(error, "PATH_NOT_FOUND")) return { bytes: new Uint8Array() };
    if (!(error instanceof RangeError)) throw error;
    throw new CliError(`${path} is larger than ${sizeText(BYTES_MAX)}: use get, then put with --etag.`, EXIT.usage);
  }
}
