import { z } from "zod";
import { asHint } from "../model/async/hint.js";
import { ExpendableFiles } from "../volume/expendable.js";
import { type MirrorDependencies, NOTES } from "./dependencies.js";

/** The file is written anew once this share of its entries is new, so each upload costs at most 64 written entries. */
const NEW_SHARE = 1 / 64;

const Tags = z.array(z.tuple([z.string(), z.string()]));

/** Hands the tags of the mirror's intact files on to the next shipper (`InventoryCache`). The file may be lost. */
export class TagFile {
  private readonly files: ExpendableFiles;
  private readonly name: string;
  private unsaved = 0;

  constructor({ volume, locationId }: MirrorDependencies) {
    this.files = new ExpendableFiles(volume, NOTES);
    this.name = `tags.${locationId}`;
  }

  async read(): Promise<ReadonlyMap<string, string>> {
    return new Map(await asHint(this.files.read(this.name).then((text) => Tags.parse(JSON.parse(text)))));
  }

  noteNew(): void {
    this.unsaved += 1;
  }

  async saveIfDue(tags: ReadonlyMap<string, string>): Promise<void> {
    if (this.unsaved <= tags.size * NEW_SHARE) return;
    this.unsaved = 0;
    const draft = `${this.name}.draft`;
    // On a full volume, a part of the draft must not keep the last free space.
    await this.files.replace(this.name, JSON.stringify([...tags]), draft).catch(async () => {
      await this.files.remove(draft).catch(() => undefined);
    });
  }
}
