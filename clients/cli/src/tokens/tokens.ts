import { createHash, randomBytes } from "node:crypto";
import { open, rm } from "node:fs/promises";
import type { IdentityFile, TokenEntry } from "#services/access/identity-file.js";
import { OWN_NAME } from "#services/access/names.js";
import { count } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { shownName } from "../names.js";
import { TokenList } from "./token-list.js";
import { groupWarnings } from "./unnamed-groups.js";

export interface TokenFlags {
  readonly identityFile: string;
}

export interface CreateFlags extends TokenFlags {
  readonly group?: readonly string[];
  readonly expires?: string;
  readonly output?: string;
  readonly another?: boolean;
}

export interface RevokeFlags extends TokenFlags {
  readonly id?: string;
}

const TOKEN_BYTES = 32;
const ID_CHARS = 12;
const SOON = "within 10 seconds";

/** `token create` */
export async function createToken(
  { output, around }: Invocation,
  name: string,
  { identityFile, group = [], expires, output: file, another }: CreateFlags,
  mayBeNew: boolean,
): Promise<void> {
  const wrong = [name, ...group].find((each) => !OWN_NAME.test(each));
  if (wrong !== undefined) {
    const form = "one has 1 to 63 of A-Z, a-z, 0-9, '.', '_' and '-', and begins with a letter or digit";
    throw new CliError(`"${shownName(wrong)}" is no name of a token or group: ${form}.`, EXIT.usage);
  }
  const token = randomBytes(TOKEN_BYTES).toString("hex");
  const sha256 = createHash("sha256").update(token).digest("hex");
  // Write the token to the --output file before adding its hash to the identity file. In the other order, a failed
  // write would leave a valid token that nobody knows.
  if (file !== undefined) await writeSecret(file, token);
  const edit = (list: TokenList): void => {
    if (!another && list.content.tokens.some((each) => each.name === name)) {
      const advice = "To replace it, add one with --another, then revoke the old one with --id";
      throw new CliError(`${name} has a token already. ${advice}. Nothing was changed.`, EXIT.conflict);
    }
    list.add({ name, sha256, groups: group.length > 0 ? [...new Set(group)] : undefined, expires });
  };
  const changed = await TokenList.change(identityFile, edit, around.signal, mayBeNew).catch(async (error: unknown) => {
    if (file !== undefined) await rm(file);
    throw error;
  });
  const { content, isNew } = changed;
  const made = documentOf(content.tokens.at(-1)!, content, around.now());
  if (file === undefined) await output.result({ ...made, token }, token);
  else await output.result({ ...made, file });
  await changed.flush();
  const where = shownName(identityFile);
  output.note(
    isNew
      ? `Made ${where} with token:${name} (id ${made.id}). Name that file in the setting identityFile.`
      : `Added token:${name} (id ${made.id}) to ${where}. Replicas that read this file accept it ${SOON}.`,
  );
  if (made.groups.length === 0) output.note("It is in no group, so a policy has to name it, or it may do nothing.");
  const others = [
    ...content.tokens.slice(0, -1).flatMap(({ groups }) => groups),
    ...content.groups.map((each) => each.name),
  ];
  output.warn(await groupWarnings([...new Set(group)], others, identityFile, around.env.SAFEFILE_POLICY_FILE));
}

/** `token list` */
export async function listTokens({ output, around }: Invocation, { identityFile }: TokenFlags): Promise<void> {
  const { content } = await TokenList.read(identityFile);
  const all = content.tokens.map((each) => documentOf(each, content, around.now()));
  const width = all.reduce((widest, { name }) => Math.max(widest, name.length), 0);
  await output.items(
    all,
    (each) => each,
    ({ name, id, groups, expireTime, expired }) => {
      const end = expireTime === null ? "does not expire" : `${expired ? "expired" : "expires"} ${expireTime}`;
      return `${name.padEnd(width)}  ${id}  ${end.padEnd(28)}  ${groups.join(", ") || "(no group)"}`;
    },
  );
  if (all.length === 0) output.note(`${shownName(identityFile)} has no token.`);
}

/** `token revoke` */
export async function revokeToken(
  { output, around }: Invocation,
  name: string,
  { identityFile, id }: RevokeFlags,
): Promise<void> {
  const where = shownName(identityFile);
  let ids: string[] = [];
  const edit = (list: TokenList): void => {
    ids = list.remove((each) => each.name === name && (id === undefined || idOf(each) === id)).map(idOf);
    if (ids.length > 0) return;
    const which = `"${shownName(name)}"${id === undefined ? "" : ` with the id ${shownName(id)}`}`;
    throw new CliError(`${where} has no token ${which}; \`token list\` shows all. Nothing was changed.`, EXIT.notFound);
  };
  const changed = await TokenList.change(identityFile, edit, around.signal);
  await changed.flush();
  const { content } = changed;
  await output.result(
    { name, ids },
    `Took ${count(ids.length, "token")} of ${name} out of ${where}. Replicas that read this file follow ${SOON}.`,
  );
  const groups = groupsListing(name, content);
  if (groups.length > 0 && !content.tokens.some((each) => each.name === name))
    output.note(`\`groups\` in that file still gives a later token of this name: ${groups.join(", ")}.`);
}

async function writeSecret(file: string, token: string): Promise<void> {
  const handle = await open(file, "wx", 0o600).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
    throw new CliError(`${shownName(file)} exists. Name a new file. Nothing was changed.`, EXIT.conflict);
  });
  try {
    await handle.writeFile(`${token}\n`);
    await handle.sync();
  } catch (error) {
    await rm(file);
    throw error;
  } finally {
    await handle.close();
  }
}

/** A token's id: a prefix of its hash, which reveals nothing about the token. */
const idOf = ({ sha256 }: TokenEntry): string => sha256.slice(0, ID_CHARS);

const groupsListing = (name: string, { groups }: IdentityFile): string[] =>
  groups.filter(({ identities }) => identities.includes(`token:${name}`)).map((group) => group.name);

function documentOf(entry: TokenEntry, content: IdentityFile, now: Date) {
  const { name, expires } = entry;
  return {
    name,
    id: idOf(entry),
    groups: [...new Set([...entry.groups, ...groupsListing(name, content)])],
    expireTime: expires === undefined ? null : new Date(expires).toISOString().replace(".000Z", "Z"),
    expired: expires !== undefined && expires <= now.getTime(),
  };
}
