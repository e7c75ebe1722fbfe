/** `safefile-server add-replica DIR` */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { isMap, isSeq, parseDocument } from "yaml";
import { addressProblem, hostAndPortOf } from "../../config/address.js";
import { shellWord } from "../../model/paths/shown-name.js";
import { StartError } from "../start-error.js";
import { addressOf, movedBy, portWarnings, type ReplicaAddresses } from "./addresses.js";
import { SetupLayout } from "./layout.js";
import { NewFiles, replaceFile } from "./new-files.js";

const LISTEN = /(?<=^Environment=SAFEFILE_LISTEN=).*/m;
const METRICS = /(?<=^Environment=SAFEFILE_METRICS_LISTEN=).*/m;

/** Writes the systemd unit for one more replica. It copies the last replica's unit, to preserve any manual edits. */
export async function addReplica(directory: string): Promise<string[]> {
  const layout = new SetupLayout(directory);
  const last = lastNumberOf(layout);
  const model = layout.unit(`${last}.service`);
  const unit = layout.unit(`${last + 1}.service`);
  const text = readFileSync(model, "utf8");
  const before = { listen: LISTEN.exec(text)?.[0] ?? "", metrics: METRICS.exec(text)?.[0] ?? "" };
  const next = movedBy(before, 1);
  if ([before, next].flatMap(Object.values).some(addressProblem))
    throw new StartError(
      `${model} lacks one host:port each in SAFEFILE_LISTEN and SAFEFILE_METRICS_LISTEN. Copy it by hand.`,
    );
  const changed = text
    .replace(/(?<=^Description=Safefile replica )\d+$/m, String(last + 1))
    .replace(LISTEN, next.listen)
    .replace(METRICS, next.metrics);
  const files = new NewFiles();
  try {
    files.file(unit, changed, { mode: 0o644 });
    files.flush();
    addToProfiles(layout.at("profile"), before, next);
  } catch (error) {
    files.undo();
    throw new StartError(`No replica was added: ${(error as Error).message}`);
  }
  return [
    `Wrote ${unit}, for a replica at ${next.listen} with metrics at ${next.metrics}.`,
    ...(await portWarnings(Object.values(next))),
    "Start it, then give its address to your clients:",
    "",
    `  systemctl enable --now ${shellWord(unit)}`,
  ];
}

function lastNumberOf(layout: SetupLayout): number {
  const units = layout.at("units");
  const pattern = new RegExp(`^${layout.name}-([1-9]\\d*)\\.service$`);
  const numbers = (existsSync(units) ? readdirSync(units) : []).map((name) => Number(pattern.exec(name)?.[1] ?? 0));
  const last = Math.max(0, ...numbers);
  if (last > 0) return last;
  throw new StartError(
    `${units} has no unit of a replica. Name the directory that \`safefile-server init\` has written.`,
  );
}

/**
 * Updates the client profiles in `file`. Each profile that has the address of the `last` replica gets one more address:
 * the same host name with the port of `next`. Does nothing if `file` is missing, since the administrator may have moved
 * it.
 */
function addToProfiles(file: string, last: ReplicaAddresses, next: ReplicaAddresses): void {
  if (!existsSync(file)) return;
  const document = parseDocument(readFileSync(file, "utf8"));
  if (document.errors.length > 0) throw new StartError(`${file} is no YAML.`);
  const profiles = document.get("profiles");
  for (const { value: profile } of isMap(profiles) ? profiles.items : []) {
    const addresses = isMap(profile) && profile.get("addresses");
    if (!isSeq(addresses)) continue;
    const known = addresses.items.map(String);
    const model = known.map(hostAndPortOf).find(({ port }) => port === hostAndPortOf(last.listen).port);
    const added = model && addressOf(model.host, hostAndPortOf(next.listen).port);
    if (added && !known.includes(added)) addresses.add(added);
  }
  replaceFile(file, document.toString({ lineWidth: 0 }));
}
