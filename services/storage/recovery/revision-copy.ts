import { completedBy, isWhollyRecorded } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import { appendWithHoles } from "../../volume/holes.js";
import { ignoreNotPlain, type Name, unless, type Volume } from "../../volume/volume.js";
import { ContentCorruptError, type Store } from "../objects/store.js";
import type { Head } from "../protocol/heads.js";

/**
 * Makes the file or link of a revision under `name`, with its attributes and its time. The caller flushes it. Throws
 * ContentCorruptError if the stored content does not match its digest.
 */
export async function copyRevision(volume: Volume, store: Store, { record, change }: Head, name: Name): Promise<void> {
  const { path, mtimeNs } = change;
  const content = change.content as Content;
  if (content.link) return void (await volume.makeLink(name, content.link, { ...content, mtimeNs }));
  // The live file has the attributes that a record may lack.
  const live = isWhollyRecorded(content)
    ? undefined
    : await unless(["ENOENT", "EACCES"], volume.examine(path, 0)).catch(ignoreNotPlain);
  const attributes = { ...completedBy(content, live?.stat.type === "file" ? live.extended : undefined), mtimeNs };
  await using handle = await volume.create(name);
  let position = 0;
  for await (const chunk of "inline" in content.body ? [content.body.inline] : store.read(content)) {
    if (chunk.length === content.sizeBytes) {
      const { sha256 } = await handle.fill(chunk, attributes);
      if (!sameBytes(sha256, content.sha256)) throw new ContentCorruptError(`what ${record.operation} left`);
      return;
    }
    await appendWithHoles(handle, chunk, position);
    position += chunk.length;
  }
  await handle.setAttributes(attributes);
}
