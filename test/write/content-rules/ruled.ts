import { hash } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { schema } from "../../../services/config/config.js";
import { NamedFiles } from "../../../services/config/named-files.js";
import { ContentRejectedError } from "../../../services/errors/index.js";
import { ContentRules, type ContentSettings } from "../../../services/write/content-rules/content-rules.js";
import type { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";

/** Contents by file name; objects are written as JSON. The rules are in rules.yaml. */
export type RuleFiles = Readonly<Record<string, string | Buffer | object>>;

/** A picture of one pixel. */
export const PNG = Buffer.from(
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==",
  "base64",
);

/** Writes the files, and returns the value for `contentRulesFile`. */
export async function writeRules(directory: string, files: RuleFiles): Promise<string> {
  for (const [name, content] of Object.entries(files)) {
    const file = path.join(directory, name);
    await mkdir(path.dirname(file), { recursive: true });
    await writeFile(file, typeof content === "string" || Buffer.isBuffer(content) ? content : JSON.stringify(content));
  }
  return path.join(directory, "rules.yaml");
}

/** Content rules without a replica around them. */
export async function openRules(cleanup: Cleanup, written: RuleFiles, settings: Partial<ContentSettings> = {}) {
  const directory = await tempDir(cleanup);
  const contentRulesFile = await writeRules(directory, written);
  const seen = { reads: 0, refused: [] as string[] };
  const ignore = () => undefined;
  const files = new NamedFiles({ renewed: ignore, accepted: ignore, refused: (_, why) => seen.refused.push(why) });
  const rules = (await ContentRules.open({ ...schema.parse({}), ...settings, contentRulesFile }, files))!;
  return {
    rules,
    seen,
    async replace(changed: RuleFiles): Promise<void> {
      await writeRules(directory, changed);
      await files.poll();
    },
    /** "passed", or the check, line and problem of the rejection. */
    async verdict(
      at: string,
      content: string | Buffer,
      signal: AbortSignal = new AbortController().signal,
    ): Promise<string> {
      const bytes = Buffer.from(content);
      const read = async function* () {
        seen.reads += 1;
        yield bytes;
      };
      const sha256 = hash("sha256", bytes, "buffer");
      try {
        await rules.at(at)!.check({ sha256, sizeBytes: bytes.length, isStable: true, read }, { identity: "", signal });
        return "passed";
      } catch (error) {
        if (!(error instanceof ContentRejectedError)) throw error;
        const { check, line = "-", problem } = error.metadata;
        return `${check} ${line} ${problem}`;
      }
    },
  };
}
