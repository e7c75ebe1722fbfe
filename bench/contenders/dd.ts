import { mkdir } from "node:fs/promises";
import path from "node:path";
import type { Contender, Environment } from "../contender.js";
import { run } from "./job.js";

/** Writes zeros with `dd conv=fsync`, which shows the speed of the disk. */
export async function dd({ directory }: Environment): Promise<Contender> {
  return {
    upload: async (file, sizeBytes) => {
      const name = path.join(directory, file);
      await mkdir(path.dirname(name), { recursive: true });
      const size = [`count=${sizeBytes}`, "iflag=count_bytes,fullblock"];
      await run({ command: ["dd", "if=/dev/zero", `of=${name}`, "bs=1M", ...size, "conv=fsync"] });
    },
    prepare: async () => undefined,
  };
}
