import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Cleanup } from "../support/cleanup.js";

const ROWS = 200;
export const SCHEMA = "create table if not exists t(text); create index if not exists by_text on t(text);";
export const INSERT = `insert into t select hex(randomblob(60)) from generate_series(1, ${ROWS});`;

/** The command sqlite3, which keeps a database open. */
export class Sqlite {
  static readonly whyNot = spawnSync("which", ["sqlite3"]).status !== 0 && "not installed: sqlite3";
  private readonly child;
  private readonly lines;

  private constructor(
    private readonly file: string,
    private readonly command: readonly string[],
  ) {
    this.child = spawn(command[0]!, [...command.slice(1), file], { stdio: ["pipe", "pipe", "inherit"] });
    this.lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
  }

  /** `under` is the beginning of the command, such as `asUser`. */
  static async open(cleanup: Cleanup, file: string, mode: "wal" | "delete", under: readonly string[] = []) {
    const sqlite = new Sqlite(file, [...under, "sqlite3", "-init", "/dev/null"]);
    cleanup.defer(() => void sqlite.child.kill());
    await sqlite.run(`pragma journal_mode=${mode}; ${SCHEMA}`);
    return sqlite;
  }

  async run(sql: string): Promise<void> {
    this.child.stdin.write(`${sql}\n.print done\n`);
    for (let line = await this.lines.next(); line.value !== "done"; line = await this.lines.next())
      if (line.done) throw new Error("sqlite3 has ended");
  }

  /** Adds rows, and writes them to the database file itself. */
  insert(): Promise<void> {
    return this.run(`${INSERT} pragma wal_checkpoint(truncate);`);
  }

  /** Ends the program, and says what the next one finds. */
  async end(): Promise<{ integrity: string; inserts: number }> {
    this.child.stdin.end();
    await once(this.child, "exit");
    const ask = (sql: string) =>
      String(execFileSync(this.command[0]!, [...this.command.slice(1), this.file, sql])).trim();
    return { integrity: ask("pragma integrity_check"), inserts: Number(ask("select count(*) from t")) / ROWS };
  }
}
