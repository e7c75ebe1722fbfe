import assert from "node:assert/strict";
import { closeSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { Driver } from "../../test/conformance/driver.js";
import type { Language } from "../../test/conformance/languages.js";
import type { Cleanup } from "../../test/support/cleanup.js";
import { run } from "../contenders/job.js";
import { S3_ROOT } from "../generator.js";
import { LeftOutError } from "../peers.js";
import { processorUs } from "../processor-time.js";
import { Server } from "../servers.js";

/** The arguments of the verb `time` in test/conformance/PROTOCOL.md. */
export interface Calls {
  readonly call: "write" | "upload" | "read" | "download" | "list";
  readonly path: string;
  readonly times: number;
  readonly files?: readonly string[];
}

export interface Timed {
  readonly ms: readonly number[];
  /** The bytes or entries of all calls. */
  readonly received: number;
  /** Of the library's process, for all calls. */
  readonly processorUs?: number;
}

/** Makes calls one after the other, and times each. */
export type Timer = (calls: Calls) => Promise<Timed>;

/**
 * A library, in its conformance driver. `more` are further arguments of each call. Throws LeftOutError if its toolchain
 * is missing.
 */
export async function libraryTimer(cleanup: Cleanup, language: Language, address: string, more = {}): Promise<Timer> {
  if (language.missing) throw new LeftOutError(language.missing);
  const env = { SAFEFILE_DRIVER_OPTIMIZED: "1" };
  const [program, ...words] = language.build ?? [];
  if (program) await run({ command: [program, ...words], env });
  const driver = new Driver(language.driver, language.cwd, cleanup, env);
  const tell = async (verb: string, args: object): Promise<unknown> => {
    const { value, error } = await driver.tell({ verb, client: "bench", args });
    assert(value, `${language.name}: ${JSON.stringify(error)}`);
    return value;
  };
  await tell("open", { addresses: [address] });
  return async (calls) => {
    const startUs = processorUs(driver.pid);
    return {
      ...((await tell("time", { ...calls, ...more })) as Timed),
      processorUs: processorUs(driver.pid) - startUs,
    };
  };
}

/** One PUT or GET by curl, which digests nothing. Throws LeftOutError if MinIO, Go or curl is missing. */
export async function minioTimer(cleanup: Cleanup, directory: string): Promise<Timer> {
  await run({ command: ["curl", "--aws-sigv4", "aws", "--version"] }).catch(() => {
    throw new LeftOutError("curl with --aws-sigv4 is not installed");
  });
  const { started } = await Server.start(cleanup, "MinIO", directory);
  const signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", `${S3_ROOT.user}:${S3_ROOT.password}`];
  return async ({ path: name, files = [] }) => {
    let said = "";
    await run({
      command: [
        ...(["curl", "--fail", "--silent", "--show-error", "--noproxy", "*", "--output", "/dev/null"] as const),
        ...[...signed, "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"],
        ...files.flatMap((file) => ["--upload-file", file]),
        ...["--write-out", "%{time_total} %{size_download}", `http://${started.addresses[0]}/bench/${name}`],
      ],
      onOutput: (text) => {
        said += text;
      },
    });
    const [seconds = Number.NaN, received = Number.NaN] = said.split(" ").map(Number);
    return { ms: [seconds * 1_000], received };
  };
}

function flush(name: string): void {
  const descriptor = openSync(name, "r");
  fsyncSync(descriptor);
  closeSync(descriptor);
}

/** Writes by a temporary file, a flush, a rename and a flush of the directory. */
export const handTimer =
  (directory: string): Timer =>
  async ({ path: name, files = [] }) => {
    const target = path.join(directory, path.basename(name));
    const ms = files.map((file) => {
      const data = readFileSync(file);
      const startMs = performance.now();
      writeFileSync(`${target}.new`, data, { flush: true });
      renameSync(`${target}.new`, target);
      flush(directory);
      return performance.now() - startMs;
    });
    return { ms, received: 0 };
  };
