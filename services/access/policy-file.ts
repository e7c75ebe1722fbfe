import { NamedFileError, type NamedFiles, unlessUnusable } from "../config/named-files.js";
import type { Rules } from "./policy-rules.js";
import type { Policies } from "./policy-set.js";

export interface PolicySettings {
  readonly policyFile?: string | undefined;
  readonly volumeName: string;
}

/**
 * Reads the policies of a replica; undefined when it has none. The returned object is updated in place when the file
 * changes. Throws NamedFileError.
 */
export async function openPolicies(settings: PolicySettings, files: NamedFiles): Promise<Policies | undefined> {
  const { policyFile, volumeName } = settings;
  if (policyFile === undefined) return undefined;
  // Import lazily, so that a replica without policies does not load the Cedar policy engine.
  const { Policies } = await import("./policy-set.js");
  const { confirmedRules } = await import("./confirmed-rules.js");
  const rules = await files.open(
    "policyFile",
    async (read) => rulesOf(policyFile, await read("policyFile", policyFile), volumeName),
    async (read, lastValid, inUse) => {
      const bytes = await read("policyFile", policyFile).catch(unlessUnusable);
      // An empty file is still being written, as by a shell's `>`.
      return bytes?.length === 0 ? inUse : confirmedRules(lastValid, String(bytes ?? ""), volumeName);
    },
  );
  const policies = new Policies(rules.value);
  rules.renewed.subscribe((renewed) => policies.replace(renewed));
  return policies;
}

async function rulesOf(file: string, bytes: Buffer, volume: string): Promise<Rules> {
  const { PolicyError, readPolicyRules } = await import("./policy-rules.js");
  try {
    return readPolicyRules(bytes.toString(), volume);
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    throw new NamedFileError("policyFile", `${file}: ${error.problems.join("; ")}`, error);
  }
}
