import { type NamedFiles, type ReadNamed, type Reloaded, unlessUnusable } from "../config/named-files.js";
import { authoritiesStillIn, type KeyPair, readAuthorities, readPair, type SettingFile } from "../config/pem.js";
import type { DependencyReport } from "../model/dependency-report.js";
import { Callers, type Front } from "./callers.js";
import { ClientAuthorities } from "./client-authorities.js";
import { Identities } from "./identities.js";
import { KeyServers } from "./key-servers.js";
import { openPolicies, type PolicySettings } from "./policy-file.js";
import type { Policies } from "./policy-set.js";

export interface AccessSettings extends PolicySettings {
  readonly tlsCertFile?: string | undefined;
  readonly tlsKeyFile?: string | undefined;
  readonly tlsClientCaFile?: string | undefined;
  readonly identityFile?: string | undefined;
  readonly front: Front;
}

/** The server's certificate and key. `ca` has the CAs that are trusted to sign client certificates. */
export interface TlsFiles extends KeyPair {
  readonly ca: Buffer | undefined;
}

export interface Access {
  /** Undefined when the server speaks plain text. */
  readonly tls: Reloaded<TlsFiles> | undefined;
  /** Undefined when the server authenticates nobody, so that all callers are anonymous. */
  readonly callers: Callers | undefined;
  /** Undefined when every caller may do everything. */
  readonly policies: Policies | undefined;
  /** Retries the downloads of JWT issuers' keys that have failed. */
  checkIssuers(): Promise<void>;
}

/**
 * While a file has a mistake, the server's pair and the authorities are renewed separately. So no mistake keeps a removed
 * authority in force.
 */
async function openTls(settings: AccessSettings, files: NamedFiles): Promise<Reloaded<TlsFiles> | undefined> {
  const { tlsCertFile, tlsKeyFile = "", tlsClientCaFile } = settings;
  if (tlsCertFile === undefined) return undefined;
  const caFile: SettingFile | undefined = tlsClientCaFile ? ["tlsClientCaFile", tlsClientCaFile] : undefined;
  const pairOf = (read: ReadNamed, inUse: KeyPair | undefined) =>
    readPair(read, ["tlsCertFile", tlsCertFile], ["tlsKeyFile", tlsKeyFile], inUse);
  return await files.open<TlsFiles>(
    "tlsCertFile",
    async (read, inUse) => ({ ...(await pairOf(read, inUse)), ca: caFile && (await readAuthorities(read, caFile)) }),
    async (read, lastValid, inUse) => {
      const pair = (await pairOf(read, inUse).catch(unlessUnusable)) ?? inUse;
      if (!caFile || !lastValid.ca) return { ...pair, ca: undefined };
      const ca = await readAuthorities(read, caFile).catch(unlessUnusable);
      return { ...pair, ca: ca ?? (await authoritiesStillIn(read, caFile, lastValid.ca)) };
    },
  );
}

/** Loads the TLS files, the identity file and the policy file. Throws NamedFileError. */
export async function openAccess(
  settings: AccessSettings,
  files: NamedFiles,
  report: DependencyReport,
): Promise<Access> {
  const { tlsClientCaFile, identityFile, front } = settings;
  const tls = await openTls(settings, files);
  const servers = new KeyServers(report);
  const identities =
    identityFile === undefined
      ? undefined
      : await files.open(
          "identityFile",
          (read) => Identities.read(identityFile, read, servers),
          (read, lastValid) => lastValid.confirmedBy(identityFile, read, servers),
        );
  const isNaming = tlsClientCaFile !== undefined || identities !== undefined || front === "xfcc";
  const authorities = tls?.value.ca && new ClientAuthorities(tls.value.ca);
  if (tls && authorities) tls.renewed.subscribe(({ ca }) => ca && authorities.replace(ca));
  const callers = isNaming ? new Callers(front, () => identities?.value, authorities) : undefined;
  const checkIssuers = () => servers.poll(identities?.value.keyUrls ?? []);
  return { tls, callers, policies: await openPolicies(settings, files), checkIssuers };
}
