import { spawnSync } from "node:child_process";
import { userInfo } from "node:os";
import { StartError } from "../start-error.js";

const NAME = /^[a-z_][\w.-]{0,30}$/i;
const COMMAND_MS_MAX = 60_000;

const run = (program: string, ...words: string[]) =>
  spawnSync(program, words, {
    encoding: "utf8",
    timeout: COMMAND_MS_MAX,
    env: { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin:/usr/bin:/bin` },
  });

/** The user that runs the replicas and their Redis. */
export class Account {
  private constructor(
    readonly name: string,
    readonly uid: number,
    readonly gid: number,
    readonly isNew: boolean,
  ) {}

  /** Finds the user. When run as root, creates a missing user. Throws StartError. */
  static of(wanted: string | undefined): Account {
    const me = userInfo();
    const name = wanted ?? (me.uid === 0 ? "safefile" : me.username);
    if (name === me.username) return new Account(name, me.uid, me.gid, false);
    if (!NAME.test(name)) throw new StartError(`--user ${JSON.stringify(name)} is no name of a user.`);
    if (me.uid !== 0) throw new StartError(`Only root can write a set-up for the user ${name}.`);
    const isNew = run("id", name).status !== 0;
    if (isNew) {
      const options = ["--system", "--user-group", "--no-create-home", "--shell", "/usr/sbin/nologin"];
      const { status, stderr, error } = run("useradd", ...options, name);
      if (status !== 0)
        throw new StartError(`The user ${name} cannot be made: ${error?.message ?? stderr.trim()}. Make it yourself.`);
    }
    const [uid, gid] = ["-u", "-g"].map((flag) => Number.parseInt(run("id", flag, name).stdout, 10));
    return new Account(name, uid!, gid!, isNew);
  }

  /**
   * Whether this user has the permission on `file`. It runs `test` as the user, with the groups that systemd would give
   * it, so ACLs are taken into account.
   */
  may(right: "read" | "write" | "execute", file: string): boolean {
    const other = ["setpriv", `--reuid=${this.uid}`, `--regid=${this.gid}`, "--init-groups"];
    const [program, ...words] = [...(this.uid === process.geteuid?.() ? [] : other), "test"];
    const { status, error } = run(program!, ...words, { read: "-r", write: "-w", execute: "-x" }[right], file);
    if (error) throw new StartError(`The rights of the user ${this.name} cannot be checked: ${error.message}`);
    return status === 0;
  }
}
