/** `safefile-server init DIR` */
import { randomBytes } from "node:crypto";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, statSync, symlinkSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import path from "node:path";
import { shellWord } from "../../model/paths/shown-name.js";
import { StartError } from "../start-error.js";
import { Account } from "./account.js";
import { portWarnings } from "./addresses.js";
import { type AwsEnvironment, awsEnvironment } from "./aws-environment.js";
import { hostWarnings, newAuthority, newKey, newServerCertificate } from "./certificates.js";
import { NewFiles } from "./new-files.js";
import { type InitFlags, planSetup, type SetupPlan } from "./plan.js";
import * as texts from "./texts.js";
import { HIDDEN, READ_ONLY, unitsOf } from "./units.js";

const SECRET_BYTES = 32;
const newSecret = (): string => randomBytes(SECRET_BYTES).toString("hex");

/**
 * Writes a set-up: the settings, certificates and systemd units for production. After an error it removes the files
 * that it has written. It starts no service.
 */
export async function init(directory: string, flags: InitFlags): Promise<string[]> {
  const plan = planSetup(directory, flags);
  const { layout, volume, mirrorDirectory, mirrorUrl, replicas, redis, server, command } = plan;
  const account = Account.of(flags.user);
  const said = account.isNew ? [`Made the user ${account.name}.`] : [];
  const aws = awsEnvironment(plan, account, process.env);
  const files = new NewFiles();
  try {
    for (const program of [...server, ...command, ...(redis ? [redis.program] : [])]) checkReadable(account, program);
    write(plan, account, aws, files);
    checkReadable(account, layout.at("settings"));
    said.push(...prepare(volume, 0o755, account, files));
    if (plan.history !== undefined) said.push(...prepare(plan.history, 0o700, account, files));
    if (mirrorDirectory !== undefined) said.push(...prepare(mirrorDirectory, 0o700, account, files));
    files.flush();
  } catch (error) {
    files.undo();
    const user = account.isNew ? ` The new user ${account.name} stays.` : "";
    throw new StartError(`${(error as Error).message}\nNo set-up was written.${user}`);
  }
  const profile = linkProfile(plan);
  const ports = [...replicas.flatMap(Object.values), ...(redis ? [`127.0.0.1:${redis.port}`] : [])];
  const safefile = [...profile.words, ...command.map(shellWord)].join(" ");
  return [
    ...said,
    `Wrote ${layout.directory} for the volume ${volume}, with replicas at ${replicas.map(({ listen }) => listen).join(", ")}.`,
    `Their certificate is for ${[...new Set(plan.hosts)].join(", ")}.`,
    profile.said,
    ...aws.said,
    ...warnings(plan),
    ...hostWarnings(plan.hosts),
    ...(await portWarnings(ports)),
    "",
    "Start it as root, and have it capture what other programs write:",
    "",
    `  systemctl enable --now ${shellWord(layout.at("units"))}/*`,
    `  ${safefile} capture --every 10min --keep-last 12 --keep-hourly 24 --keep-daily 14 --keep-weekly 8 --keep-monthly 12`,
    ...(mirrorUrl === undefined ? [] : ["", `\`${safefile} mirror wait\` then shows that the mirror works.`]),
  ];
}

function write(plan: SetupPlan, { name, gid }: Account, aws: AwsEnvironment, files: NewFiles): void {
  const { layout, redis } = plan;
  // With these modes, the replicas' user can modify no file of the set-up, and can read neither the CA key nor the
  // administrator's token.
  const forOwner = { mode: 0o600 };
  const forReplicas = { mode: 0o640, gid };
  const forAll = { mode: 0o644 };
  if (existsSync(layout.directory)) chmodSync(layout.directory, 0o755);
  else files.directory(layout.directory, { mode: 0o755 });

  files.file(layout.at("authorityKey"), newKey(), forOwner);
  const authority = newAuthority(layout);
  files.file(layout.at("authority"), authority, forAll);
  files.file(layout.at("key"), newKey(), forReplicas);
  files.file(layout.at("certificate"), newServerCertificate(layout, plan.hosts), forAll);

  const token = newSecret();
  files.file(layout.at("identities"), texts.identitiesText(token), forReplicas);
  files.file(layout.at("policies"), texts.POLICIES, forReplicas);
  for (const each of ["admin", "profiles"] as const) files.directory(layout.at(each), { mode: 0o700 });
  files.file(layout.at("adminToken"), `${token}\n`, forOwner);
  files.file(layout.at("adminAuthority"), authority, forOwner);
  files.file(layout.at("profile"), texts.profileText(plan), forOwner);

  if (redis) {
    const password = newSecret();
    files.file(layout.at("redisPassword"), `${password}\n`, forReplicas);
    files.file(layout.at("redisSettings"), texts.redisText(redis.port, password), forReplicas);
  }
  // The replicas' user needs no access to this file: systemd reads it before switching to that user.
  files.file(layout.at("environment"), texts.environmentText(aws.variables), forOwner);
  files.directory(layout.at("units"), { mode: 0o755 });
  for (const [part, text] of unitsOf(plan, name, userInfo().username)) files.file(layout.unit(part), text, forAll);
  // Write the settings last. If `init` is killed earlier, no replica can start from the incomplete set-up.
  files.file(layout.at("settings"), texts.settingsText(plan), forReplicas);
}

function checkReadable(account: Account, file: string): void {
  if (account.may("read", file)) return;
  throw new StartError(
    `The user ${account.name} cannot read ${file}. Choose a place that it can reach, or another --user.`,
  );
}

/**
 * Ensures that the replicas' user can write to `directory`, and throws otherwise. A missing directory is created. An
 * existing directory is chowned only if it is empty and owned by root, as a new mount is. Returns the lines to print.
 */
function prepare(directory: string, mode: number, account: Account, files: NewFiles): string[] {
  const { name, uid, gid } = account;
  const mayUse = (): boolean => (["read", "write", "execute"] as const).every((right) => account.may(right, directory));
  const isNewMount = (): boolean =>
    statSync(directory).uid === 0 && readdirSync(directory).every((each) => each === "lost+found");
  const said: string[] = [];
  if (!existsSync(directory)) {
    files.directory(directory, { mode, uid, gid });
    said.push(`Made ${directory}.`);
  } else if (!mayUse() && process.geteuid?.() === 0 && isNewMount()) {
    chownSync(directory, uid, gid);
    said.push(`Gave the empty ${directory} to ${name}.`);
  }
  const own = path.join(directory, ".safefile");
  const closed = mayUse() ? existsSync(own) && !account.may("write", own) && own : directory;
  if (!closed) return said;
  throw new StartError(
    `The user ${name} cannot write ${closed}. Name the owner of its files with --user, or give ${name} the right.`,
  );
}

/** Lets this user's `safefile` command find the administrator's profile, unless the user has profiles already. */
function linkProfile({ layout }: SetupPlan): { readonly said: string; readonly words: readonly string[] } {
  const { XDG_CONFIG_HOME: configured = "" } = process.env;
  const link = path.join(path.isAbsolute(configured) ? configured : path.join(homedir(), ".config"), "safefile");
  try {
    mkdirSync(path.dirname(link), { recursive: true, mode: 0o700 });
    symlinkSync(layout.at("profiles"), link);
    return { said: `Linked ${link} to the administrator's profile.`, words: [] };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const why = code === "EEXIST" ? "exists, and was left as it is" : `cannot be made (${code})`;
    return {
      said: `${link} ${why}. The administrator's profile is ${layout.at("profile")}.`,
      words: [`XDG_CONFIG_HOME=${shellWord(layout.at("admin"))}`],
    };
  }
}

function historyWarnings({ layout, volume, mirrorDirectory }: SetupPlan, history: string): string[] {
  const found: string[] = [];
  for (const [what, other] of Object.entries({ volume, mirror: mirrorDirectory }))
    if (other !== undefined && statSync(other).dev === statSync(history).dev)
      found.push(
        `The history is on the file system of the ${what}, so one broken disk takes both. Is a mount missing?`,
      );
  const move = `safefile-server move-history --config ${shellWord(layout.at("settings"))}`;
  if (existsSync(path.join(volume, ".safefile/history")))
    found.push(`The volume has its history in .safefile. Before you start the replicas, run \`${move}\`.`);
  return found;
}

function warnings(plan: SetupPlan): string[] {
  const { layout, volume, history, mirrorUrl, mirrorDirectory, server } = plan;
  const found: string[] = [];
  if (mirrorUrl === undefined)
    found.push(
      `There is no mirror, so the history is lost with ${history ?? "the volume"}. ` +
        `Set mirrorUrl in ${layout.at("settings")}.`,
    );
  else if (mirrorDirectory !== undefined && statSync(mirrorDirectory).dev === statSync(volume).dev)
    found.push("The mirror is on the file system of the volume, so one broken disk takes both. Is a mount missing?");
  if (history !== undefined) found.push(...historyWarnings(plan, history));
  const written = [volume, history, mirrorDirectory].filter((each) => each !== undefined);
  for (const each of [layout.directory, ...server, ...written].filter((location) => HIDDEN.test(location)))
    found.push(`The units hide ${each} from the replicas. Take PrivateTmp out of them.`);
  for (const each of written.filter((location) => READ_ONLY.test(location)))
    found.push(`The units make ${each} read-only. Add it to them as ReadWritePaths.`);
  return found.map((each) => `Warning: ${each}`);
}
