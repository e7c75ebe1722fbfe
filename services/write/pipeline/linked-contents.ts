import { ContentRejectedError, PathNotFoundError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import type { LinkRights } from "../../model/operation-request.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import { peekAnew } from "../../read/query/tree.js";
import { type EntryType, ignoreNotPlain, unless, type Volume } from "../../volume/volume.js";
import type { ContentRules } from "../content-rules/content-rules.js";
import type { Asker } from "../content-rules/parsers.js";
import type { PathRules } from "../content-rules/path-rules.js";
import { destinationOf, linkAt, linkEndOf } from "./link-rule.js";

const PARALLEL = 4;

/** The caller that creates a symlink, with its permissions. */
export interface LinkMaker extends Asker {
  readonly linkRights?: LinkRights | undefined;
}

/**
 * Applies the content rules of a symlink's path to all files that are currently reachable through it. Use one instance
 * per new link.
 */
export class LinkedContents {
  /** Directories already visited, each with the rules that applied. Guards against cycles of links. */
  private readonly entered = new Set<string>();

  constructor(
    private readonly rules: ContentRules,
    private readonly volume: Volume,
    private readonly maker: LinkMaker,
    private readonly checkFile: (rules: PathRules, path: FilePath) => Promise<void>,
  ) {}

  /**
   * Checks the files behind the symlink at `path`, and throws CONTENT_REJECTED. `shown` selects the rules. It equals
   * `path` for the new link itself. For a nested link, it is the path under which that link appears through the new
   * link.
   */
  async check(path: FilePath, target: Uint8Array, shown: string = path): Promise<void> {
    const { rules, volume, maker } = this;
    const names = rules.namesIn(shown);
    if (names.length === 0) return;
    const destination = destinationOf(path, target);
    const first = "path" in destination ? destination.path : undefined;
    const end = first && (await linkEndOf(volume, path, first));
    const type = end && (await peekAnew(volume, end).catch(ignoreNotPlain))?.type;
    try {
      rules.checkLink(shown, first, type === "file");
      const key = JSON.stringify([end, names]);
      // Skip a missing destination and a visited directory. `end` is a symlink only if the links form a cycle; skip
      // that, too.
      if (!end || !type || type === "symlink" || (type === "directory" && this.entered.has(key))) return;
      this.entered.add(key);
      await this.checkEntry(end, type, shown);
    } catch (error) {
      if (!(error instanceof ContentRejectedError) || !end || maker.linkRights?.mayReadAll(end)) throw error;
      throw new ContentRejectedError({ ...error.details, path: shown }).withoutDetails();
    }
  }

  private async checkEntry(path: FilePath, type: EntryType, shown: string): Promise<void> {
    const { rules, volume, maker } = this;
    await yieldIfDue();
    maker.signal.throwIfAborted();
    if (type === "file") {
      const ofFile = rules.at(shown);
      // Ignore a file that another program has deleted since the listing.
      if (ofFile) await this.checkFile(ofFile, path).catch(ignoreGone);
    } else if (type === "symlink") {
      const target = await linkAt(volume, path);
      if (target) await this.check(path, target, shown);
    } else if (type === "directory" && rules.namesIn(shown).length > 0) await this.checkDirectory(path, shown);
  }

  private async checkDirectory(directory: FilePath, shown: string): Promise<void> {
    const entries = (await unless(["ENOENT", "ENOTDIR"], this.volume.listLive(directory))) ?? [];
    const check = async ({ name, type }: (typeof entries)[number]) => {
      const path = `${directory}/${name}` as FilePath;
      // Skip entries whose paths are invalid: they cannot have been written through the service.
      if (!problemOfPath(path)) await this.checkEntry(path, type, `${shown}/${name}`);
    };
    await eachOf(entries, PARALLEL, async (entry) => (entry.type === "file" ? await check(entry) : undefined));
    for (const entry of entries) if (entry.type !== "file") await check(entry);
  }
}

function ignoreGone(error: unknown): void {
  if (!(error instanceof PathNotFoundError)) throw error;
}
