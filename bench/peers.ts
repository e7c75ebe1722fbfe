import { access, constants, readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";

/** The path of a program that `make bench CASE=peers` has installed. */
const built = (file: string): string => fileURLToPath(new URL(`../../.tools/peers/${file}`, import.meta.url));

/** A program to compare with is not installed. The message gives the reason. */
export class LeftOutError extends Error {}

/** The path of a program or package. Throws LeftOutError if it is not installed. */
export async function peer(name: "etcd" | "minio" | "restic" | "weed"): Promise<string> {
  if (name === "restic" && process.env.SAFEFILE_BENCH_RESTIC) return process.env.SAFEFILE_BENCH_RESTIC;
  const found = built(name);
  const isThere = await access(found, constants.X_OK).then(
    () => true,
    () => false,
  );
  if (isThere) return found;
  const reason = await readFile(built(`${name}.reason`), "utf8").catch(() => "not installed: make bench CASE=peers");
  throw new LeftOutError(reason.trim());
}
