/** The settings for listen addresses, TLS, authentication, the audit trail and per-caller limits. */
import { z } from "zod";
import { addressProblem, isLocal } from "./address.js";
import { DAY_MS, file, flag, list, number } from "./fields.js";

const address = z.string().superRefine((value, context) => {
  const message = addressProblem(value);
  if (message) context.addIssue({ code: "custom", message });
});

export const accessSettings = {
  listen: list
    .pipe(z.array(address).min(1, "must name an address"))
    .default(["127.0.0.1:7420"])
    .describe(
      "Where the gRPC server listens: one address or a list, as `host:port` or `unix:/run/safefile/api.sock`. Port 0 takes any free port. On loopback, a caller without credentials must be the replica's own user or root. An address that other hosts can reach also needs `tlsCertFile`, `policyFile`, and `tlsClientCaFile` or `identityFile`; or a `front`.",
    ),
  tlsCertFile: file(
    "The server's certificate in PEM, followed by those between it and its authority. With it, every address but Unix sockets speaks TLS. The files of TLS, identities and policies are read again within 10 s of a change, and [a mistake in one](security.md#replace-and-revoke-credentials) opens an incident.",
  ),
  tlsKeyFile: file("The private key of `tlsCertFile` in PEM, without a passphrase."),
  tlsClientCaFile: file(
    "The authorities, in PEM, whose client certificates name a caller. Each may vouch for every name.",
  ),
  identityFile: file(
    "A YAML file with issuers of tokens, hashed tokens, and groups: [its fields](reference/identities.md#the-identity-file).",
  ),
  policyFile: file(
    "A file of [policies](security.md#policies) that say who may do what. Without it, every caller may do everything.",
  ),
  front: z
    .enum(["none", "trusted", "xfcc"])
    .default("none")
    .describe(
      "What stands in front of the server. `trusted`: something that lets in only callers it has authenticated, so the replica admits whoever reaches it. `xfcc`: it also names each caller in the header `x-forwarded-client-cert`, as Envoy and Istio do. Outside a pod of Kubernetes, that proxy must call at a Unix socket, or run as the replica's user or root.",
    ),
  healthListen: address
    .optional()
    .describe("An address that answers health checks in plain text, and nothing else: for probes that speak no TLS."),
  consoleListen: address
    .refine((value) => !value.startsWith("unix:"), "must be host:port, since browsers cannot open a Unix socket")
    .optional()
    .describe(
      "Where the replica serves the [web console](monitoring.md#the-web-console), as `host:port`. Without it there is no console. TLS, callers and policies are those of `listen`, and so are the rules for an address that other hosts can reach.",
    ),
  consoleHosts: list
    .pipe(z.array(z.string().regex(/^[\w-]+(\.[\w-]+)*$/, "must be host names, without scheme, port or wildcard")))
    .optional()
    .describe(
      "Further host names by which browsers reach the console, such as that of a proxy. IP addresses, `localhost`, the host of `consoleListen` and the names in `tlsCertFile` always work.",
    ),
  connectionAgeMsMax: number(
    600_000,
    1_000,
    24 * 3_600_000,
    "With TLS, connections and watches are renewed after this time, so that no client stays on an old credential. Calls under way may finish.",
  ),

  audit: z
    .enum(["auto", "on", "off"])
    .default("auto")
    .describe(
      "Whether the replica records calls in the [audit trail](security.md#the-audit-trail). `auto` records when it has a `policyFile` or knows callers by name.",
    ),
  auditReads: flag("Whether the trail also has reads that were allowed. With `audit: auto`, this turns the trail on."),
  auditKeepMs: number(90 * DAY_MS, 1_000, Number.MAX_SAFE_INTEGER, "How long entries of the trail are kept."),
  auditBytesMax: number(
    10 * 2 ** 30,
    64 * 1024,
    Number.MAX_SAFE_INTEGER,
    "The size of the whole trail. Beyond it the oldest entries are removed, however young they are.",
  ),
  auditSealMs: number(
    60_000,
    100,
    300_000,
    "How often a replica records the hashes of the other chains, logs an anchor, and applies retention.",
  ),

  callerCallsPerSecondMax: number(
    0,
    0,
    1_000_000,
    "Calls a second of [one caller](security.md#limit-each-caller) at one replica. 0 is no limit.",
  ),
  callerBytesPerSecondMax: number(
    0,
    0,
    Number.MAX_SAFE_INTEGER,
    "Bytes of content a second that one caller sends to and receives from one replica. 0 is no limit.",
  ),
  callerStreamsMax: number(
    0,
    0,
    100_000,
    "Open transfers of one caller at one replica. It may have as many watches besides. 0 is no limit.",
  ),
  callerLocksMax: number(0, 0, 1_000_000, "Locks of one caller on the volume. 0 is no limit."),
};

type AccessSettings = z.infer<z.ZodObject<typeof accessSettings>>;

/**
 * Finds settings that are valid alone but conflict with each other. Returns pairs of the setting to correct and a
 * message.
 */
export function accessProblems(settings: AccessSettings): [keyof AccessSettings, string][] {
  const { tlsCertFile, tlsKeyFile, tlsClientCaFile, front } = settings;
  const problems: [keyof AccessSettings, string][] = [];
  if (tlsCertFile && !tlsKeyFile) problems.push(["tlsKeyFile", "is missing: it has the key of tlsCertFile"]);
  if (!tlsCertFile && tlsKeyFile) problems.push(["tlsCertFile", "is missing: it has the certificate of tlsKeyFile"]);
  if (!tlsCertFile && tlsClientCaFile)
    problems.push(["tlsCertFile", "is missing: without TLS, tlsClientCaFile has no effect"]);
  if (front !== "none" && tlsClientCaFile)
    problems.push(["tlsClientCaFile", `does not go with front: ${front}, since all certificates would name the front`]);
  if (settings.auditReads && settings.audit === "off") problems.push(["auditReads", "has no effect with audit: off"]);
  for (const key of ["listen", "consoleListen"] as const) {
    const problem = exposureProblem([settings[key] ?? []].flat(), settings);
    if (problem) problems.push([key, problem]);
  }
  return problems;
}

/** Returns a message if other hosts can reach one of `addresses` without TLS, authentication and policies in place. */
function exposureProblem(addresses: readonly string[], settings: AccessSettings): string | undefined {
  const { tlsCertFile, tlsClientCaFile, identityFile, policyFile, front } = settings;
  const open = addresses.filter((each) => !isLocal(each));
  if (open.length === 0 || front === "trusted") return undefined;
  if (front === "xfcc")
    return "must be loopback addresses or Unix sockets with front: xfcc, since other hosts could send the header themselves";
  const needed = { tlsCertFile, policyFile, "tlsClientCaFile or identityFile": tlsClientCaFile ?? identityFile };
  const missing = Object.entries(needed).flatMap(([name, value]) => (value ? [] : name));
  if (missing.length === 0) return undefined;
  return `other hosts can reach ${open.join(" and ")}, which also needs ${missing.join(", ")}`;
}
