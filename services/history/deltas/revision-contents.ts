import type { Content } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import { changeOf, contentAt } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import { gapAt } from "../../storage/journal/packed.js";
import type { RevisionContents } from "../../storage/objects/chain.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { isDamage } from "../../storage/protocol/heads.js";

/**
 * Looks up the content of a revision in packs and journals. The content store uses it to resolve the base of a delta.
 */
export class RecordedContents implements RevisionContents {
  constructor(private readonly journals: Journals) {}

  async find({ operation, path, revision }: RevisionId): Promise<Content | undefined> {
    const { journals } = this;
    try {
      // Prefer the packed record: a cached journal record may refer to a base that has since been removed.
      const packed = journals.packed.mayHave(operation) && (await journals.packed.find(operation, path, revision));
      const record = packed || (await journals.find(operation, path, revision));
      const change = record && changeOf(record, path);
      return change && contentAt(change, revision);
    } catch (error) {
      throw isDamage(error) ? new ContentCorruptError((error as Error).message) : error;
    }
  }

  async isRemoved({ path, revision }: RevisionId): Promise<boolean> {
    return gapAt(await this.journals.packed.gapsOf(path), revision) !== undefined;
  }
}
