/** Warns about groups that no policy rule names. They grant nothing, so they are probably mistyped. */
import { readFile } from "node:fs/promises";
import path from "node:path";
import { parse } from "yaml";
import { shownName } from "../names.js";
import { textOf } from "../text.js";

const GROUP = /Safefile\s*::\s*Group\s*::\s*"([^"]*)"/g;

/**
 * Returns a warning for each of `groups` that no policy rule names. The rules come from SAFEFILE_POLICY_FILE, or from
 * the `policyFile` in the safefile.yaml next to the identity file. If the rules cannot be read, `groups` are instead
 * compared with `others`, the groups that the identity file already uses.
 */
export async function groupWarnings(
  groups: readonly string[],
  others: readonly string[],
  identityFile: string,
  policyVariable: string | undefined,
): Promise<string[]> {
  const rules = groups.length > 0 ? await rulesFor(identityFile, policyVariable).catch(() => undefined) : undefined;
  const named = rules && [...rules.text.replace(/^\s*\/\/.*/gm, "").matchAll(GROUP)].map(([, name]) => name!);
  const known = [...new Set(named ?? others)].sort();
  const list = known.length === 0 ? "" : ` The known groups are: ${known.join(", ")}.`;
  return groups
    .filter((group) => !known.includes(group) && (rules || known.length > 0))
    .map((group) =>
      rules
        ? `No rule in ${shownName(rules.file)} names the group ${group}, so it gives no right.${list}`
        : `Nobody else is in the group ${group}; it gives rights only if a policy names it.${list}`,
    );
}

async function rulesFor(identityFile: string, variable: string | undefined) {
  const read = async (file: string): Promise<string> => textOf(await readFile(file), file);
  const directory = path.dirname(identityFile);
  const file = variable || path.resolve(directory, parse(await read(path.join(directory, "safefile.yaml"))).policyFile);
  return { file, text: await read(file) };
}
