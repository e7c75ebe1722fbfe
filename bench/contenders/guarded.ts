/** Safefile as a cluster runs it: mutual TLS, a hundred rules, and the audit trail. */
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { SafefileClient } from "@safefile/client";
import { Authority } from "../../test/support/authority.js";
import type { Environment } from "../contender.js";
import { type Safefile, startSafefile } from "./safefile.js";

const TEAMS = 99;
const GROUP = "spiffe://bench.example/ns/bench";
const RULES = [
  `@id("bench") permit (principal in Safefile::Group::"${GROUP}", action, resource);`,
  ...Array.from(
    { length: TEAMS },
    (_, at) =>
      `permit (principal in Safefile::Group::"team-${at}", action, resource in Safefile::Path::"teams/${at}");`,
  ),
];

export async function startGuarded(environment: Environment): Promise<Safefile> {
  const authority = new Authority(environment.cleanup);
  const server = authority.issueForServer();
  const caller = authority.issue({ names: [`URI:${GROUP}/sa/writer`] });
  const policyFile = path.join(environment.directory, "policies.cedar");
  await writeFile(policyFile, RULES.join("\n"));
  const started = await startSafefile(environment, 1, {
    SAFEFILE_TLS_CERT_FILE: server.cert,
    SAFEFILE_TLS_KEY_FILE: server.key,
    SAFEFILE_TLS_CLIENT_CA_FILE: authority.ca,
    SAFEFILE_POLICY_FILE: policyFile,
    SAFEFILE_AUDIT: "on",
  });
  const tls = { ca: authority.ca, certificate: caller.cert, key: caller.key, serverName: "localhost" };
  const clients = started.replicas.map(({ address }) => new SafefileClient({ address, ...tls }));
  environment.cleanup.defer(() => clients.map((client) => client.close()));
  return { ...started, clients };
}
