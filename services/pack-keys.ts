import { NamedFileError, readNamed } from "./access/named-files.js";
import type { Config } from "./config/config.js";
import { type PackKey, parseKeys } from "./packs/keys.js";

/** The keys in `packKeyFile`; none without that setting. Throws NamedFileError. */
export async function readPackKeys({ packKeyFile }: Pick<Config, "packKeyFile">): Promise<PackKey[]> {
  if (packKeyFile === undefined) return [];
  const bytes = await readNamed("packKeyFile", packKeyFile);
  try {
    return parseKeys(bytes.toString());
  } catch (error) {
    throw new NamedFileError("packKeyFile", `${packKeyFile}: ${(error as Error).message}`, error);
  }
}
