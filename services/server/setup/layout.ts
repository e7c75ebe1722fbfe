import path from "node:path";

/**
 * The paths of the files in a set-up, the directory that `safefile-server init` writes. docs/production.md lists them.
 */
export class SetupLayout {
  readonly directory: string;
  /**
   * The prefix of the systemd units' names. It is derived from the directory's name, so that a host can have several
   * set-ups.
   */
  readonly name: string;

  constructor(directory: string) {
    this.directory = path.resolve(directory);
    const last = path.basename(this.directory).replace(/[^A-Za-z0-9]+/g, "-");
    this.name = /^safefile(-|$)/.test(last) ? last : `safefile-${last}`;
  }

  at(file: keyof typeof FILES): string {
    return path.join(this.directory, FILES[file]);
  }

  /** The path of a systemd unit. `part` is the end of its name, such as `1.service` or `renew.timer`. */
  unit(part: string): string {
    return path.join(this.at("units"), `${this.name}-${part}`);
  }
}

const FILES = {
  settings: "safefile.yaml",
  identities: "identities.yaml",
  policies: "policies.cedar",
  authority: "ca.pem",
  authorityKey: "ca.key",
  certificate: "server.pem",
  key: "server.key",
  redisSettings: "redis.conf",
  redisPassword: "redis-password",
  environment: "environment",
  units: "units",
  /**
   * This directory can be used as XDG_CONFIG_HOME, below which the `safefile` command looks for `safefile/config.yaml`.
   */
  admin: "admin",
  profiles: "admin/safefile",
  profile: "admin/safefile/config.yaml",
  adminToken: "admin/safefile/admin.token",
  adminAuthority: "admin/safefile/ca.pem",
} as const;
