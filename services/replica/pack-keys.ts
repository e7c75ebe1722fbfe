import type { Config } from "../config/config.js";
import { NamedFileError, readNamed } from "../config/named-files.js";
import { type PackKey, parseKeys } from "../history/packs/keys.js";

/** The keys in `packKeyFile`; none without that setting. Throws NamedFileError. */
export async function readPackKeys({ packKeyFile }: Pick<Config, "packKeyFile">): Promise<PackKey[]> {
  if (packKeyFile === undefined) return [];
  const bytes = await readNamed("packKeyFile", packKeyFile, true);
  try {
    return parseKeys(bytes.toString());
  } catch (error) {
    throw new NamedFileError("packKeyFile", `${packKeyFile}: ${(error as Error).message}`, error);
  }
}
