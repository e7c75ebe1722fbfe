import { type FileHandle, lstat, open, readFile, realpath, rename, rm, stat } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { type Document, isSeq, parseDocument, type YAMLSeq } from "yaml";
import { type IdentityFile, parseIdentityFile, type TokenEntry } from "#services/access/identity-file.js";
import { NamedFileError } from "#services/config/named-files.js";
import { CliError, EXIT } from "../failure.js";
import { UMASK } from "../local-rights.js";
import { shownName } from "../names.js";
import { textOf } from "../text.js";

/** How long to wait for the lock file. Another command holds it only for about the time of an fsync. */
const LOCK_WAIT_MS_MAX = 10_000;
const LOCK_POLL_MS = 25;
/**
 * The mode of a new identity file. Unless the umask forbids it, all may read it, because this command does not
 * know which user the replicas run as. That is safe, since the file holds only hashes of tokens.
 */
const NEW_MODE = 0o644 & ~UMASK;

interface NewToken {
  readonly name: string;
  readonly sha256: string;
  readonly groups: readonly string[] | undefined;
  readonly expires: string | undefined;
}

/** The tokens of an identity file. A change keeps the rest of the file, with its comments. */
export class TokenList {
  /** The file's content, parsed in the same way as by a replica. */
  content: IdentityFile;
  readonly #document: Document;

  private constructor(
    private readonly file: string,
    text: string,
    readonly isNew = false,
  ) {
    this.content = parsed(
      file,
      text,
      "Replicas refuse this file, and admit only earlier callers whose entries are unchanged. Correct it first",
    );
    this.#document = parseDocument(text);
  }

  static async read(file: string): Promise<TokenList> {
    const bytes = await readFile(file).catch((error: NodeJS.ErrnoException) => {
      throw error.code === "ENOENT" ? missing(file) : error;
    });
    return new TokenList(file, textOf(bytes, file));
  }

  /**
   * Edits the file and replaces it atomically, keeping its mode, owner and group. The new content is written to
   * `<file>.lock`, which is created exclusively and so also serves as a lock. Without the lock, `token create` could
   * write back a token that a concurrent `token revoke` has just removed.
   *
   * If it throws, nothing was changed. Otherwise the caller hands out a new token, and must call `flush`.
   */
  static async change(
    file: string,
    edit: (list: TokenList) => void,
    signal: AbortSignal,
    mayBeNew = false,
  ): Promise<TokenList> {
    const target = await realpath(file).catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      // If `realpath` finds nothing but `lstat` does, the name is a dangling symbolic link. Report the file as missing
      // instead of replacing the link with a new file.
      if (!mayBeNew || (await lstat(file).catch(() => undefined))) throw missing(file);
      return file;
    });
    const lockFile = `${target}.lock`;
    const next = await lock(lockFile, signal);
    let list: TokenList;
    try {
      const old = await stat(target).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "ENOENT" || !mayBeNew) throw error;
      });
      list = old ? await TokenList.read(target) : new TokenList(target, "", true);
      if (old && old.nlink > 1) throw refusal(file, "has hard links, which would keep the old tokens. Edit it by hand");
      edit(list);
      await next.writeFile(list.#text);
      if (old)
        await next.chown(old.uid, old.gid).catch(() => {
          throw refusal(file, "would lose its owner or group, so replicas might not read it. Run this as root");
        });
      await next.chmod(old ? old.mode & 0o777 : NEW_MODE);
      await next.sync();
      await next.close();
      await rename(lockFile, target);
    } catch (error) {
      await rm(lockFile, { force: true });
      throw error;
    } finally {
      await next.close();
    }
    return list;
  }

  /** Syncs the directory, so that a power cut cannot undo the change and bring a revoked token back. */
  async flush(): Promise<void> {
    try {
      const directory = await open(path.dirname(this.file));
      await directory.sync().finally(() => directory.close());
    } catch (error) {
      throw new CliError(
        `The change of ${shownName(this.file)} is in effect, but a power cut may undo it: its directory could not be flushed (${(error as NodeJS.ErrnoException).code}). Check the disk, and run \`sync\`.`,
      );
    }
  }

  add(token: NewToken): void {
    this.#tokens.add(this.#document.createNode(token, { flow: true }));
    this.#expect((tokens) => [...this.content.tokens, tokens.find(({ sha256 }) => sha256 === token.sha256)]);
  }

  /** Returns the tokens that it has taken out. */
  remove(isMeant: (token: TokenEntry) => boolean): TokenEntry[] {
    const before = this.content.tokens;
    const list = this.#tokens;
    list.items = list.items.filter((_, at) => !isMeant(before[at]!));
    this.#expect(() => before.filter((each) => !isMeant(each)));
    return before.filter(isMeant);
  }

  get #tokens(): YAMLSeq {
    const found = this.#document.get("tokens");
    if (isSeq(found)) {
      // An empty list is written as `[]`. Switch to block style, or all tokens would end up on one line.
      if (found.items.length === 0) found.flow = false;
      return found;
    }
    const list = this.#document.createNode([]);
    // A YAML file that is empty or has only comments has no top-level map. Create one, so that `tokens` can be set.
    if (this.#document.toJS() === null) this.#document.contents = this.#document.createNode({});
    this.#document.set("tokens", list);
    return list;
  }

  get #text(): string {
    try {
      return this.#document.toString({ lineWidth: 0 });
    } catch {
      throw this.#tangled();
    }
  }

  /**
   * Parses the edited text as a replica would, and checks that it has exactly the `wanted` tokens and no other change.
   * Through a YAML alias, an edit could otherwise affect further entries.
   */
  #expect(wanted: (tokens: readonly TokenEntry[]) => readonly (TokenEntry | undefined)[]): void {
    const after = parsed(this.file, this.#text, "Replicas would refuse the changed file");
    if (!isDeepStrictEqual(after, { ...this.content, tokens: wanted(after.tokens) })) throw this.#tangled();
    this.content = after;
  }

  #tangled(): CliError {
    return refusal(this.file, "has an anchor or alias that this change would break. Edit it by hand");
  }
}

function parsed(file: string, text: string, consequence: string): IdentityFile {
  try {
    return parseIdentityFile(shownName(file), Buffer.from(text));
  } catch (error) {
    if (!(error instanceof NamedFileError)) throw error;
    throw new CliError(`${error.message}. ${consequence}. Nothing was changed.`);
  }
}

async function lock(file: string, signal: AbortSignal): Promise<FileHandle> {
  for (const endMs = performance.now() + LOCK_WAIT_MS_MAX; ; await sleep(LOCK_POLL_MS, undefined, { signal })) {
    try {
      return await open(file, "wx", 0o600);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      if (performance.now() < endMs) continue;
      throw refusal(file, "exists: another `safefile token` runs. If none does, remove that file", EXIT.conflict);
    }
  }
}

const refusal = (file: string, problem: string, code?: number): CliError =>
  new CliError(`${shownName(file)} ${problem}. Nothing was changed.`, code);

const missing = (file: string): CliError =>
  refusal(file, "does not exist. Name the replicas' identityFile with --identity-file", EXIT.notFound);
