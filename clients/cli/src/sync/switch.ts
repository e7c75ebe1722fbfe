import * as library from "@safefile/client";
import { type CommandContext, filePath } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shellWord } from "../names.js";
import { timeText } from "../shown.js";
import { explained, type TransferFlags } from "./transfer.js";

export interface SwitchFlags extends Pick<TransferFlags, "label" | "lockId"> {
  readonly back?: boolean;
  readonly to?: number;
}

/** `releases PATH` */
export async function releases(context: CommandContext, typed: string, flags: SwitchFlags): Promise<void> {
  const path = filePath(typed);
  const { client, output, signal } = context;
  const fail = (error: unknown) => Promise.reject(withProposal(error, context, path));
  if (!flags.back && flags.to === undefined)
    return await list(context, await library.releases(client, path, { signal }).catch(fail));
  const options = { ...flags, labels: flags.label, signal };
  const { release, previous = null } = await library.switchRelease(client, path, options).catch(fail);
  const line = `${path} is release ${release}${release === previous ? " already" : ""}`;
  await output.result({ path, release, previous }, line);
}

function withProposal(error: unknown, context: CommandContext, path: string): unknown {
  if (!(error instanceof library.SyncError)) return explained(error, context);
  const { output } = context;
  const { problem, finding, facts } = error;
  if (problem === "no-releases")
    return new CliError(`${finding} \`safefile deploy\` makes them.`, EXIT.notFound, {
      details: [`${output.proposal`restore ${path} --as-of TIME`} brings any other directory back.`],
    });
  if (problem === "no-such-release")
    return new CliError(`${finding} Nothing was changed; see ${output.proposal`releases ${path}`}.`, EXIT.notFound);
  if (problem !== "switch-unknown") return error;
  const again = output.proposal`releases ${path} --to ${facts.release!}`;
  return new CliError(`${finding} Repeat it with ${again}.`, EXIT.unknown);
}

async function list({ output }: CommandContext, all: readonly library.Release[]): Promise<void> {
  for (const { release, path, current, identity, labels, switchTime: time } of all) {
    const switchTime = timeText(time);
    const columns = [
      `${String(release).padEnd(6)} ${(switchTime ?? "never served").padEnd(24)}`,
      path,
      current && "current",
      identity && `by ${shellWord(identity)}`,
      ...Object.entries(labels).map(([key, value]) => `${shellWord(key)}=${shellWord(value)}`),
    ];
    await output.item({ release, path, switchTime, current, identity, labels }, columns.filter(Boolean).join("  "));
  }
}
